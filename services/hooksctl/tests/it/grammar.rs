//! The grammar of commands (ADR 40). `src/args/suggestions.rs` checks the commands that texts suggest.

use crate::support::assert_says;
use hooks_testkit::process::run;

#[tokio::test]
async fn removed_spelling_names_the_new_one() {
    for (old, new) in [
        ("audit", "hooksctl audit list"),
        ("audit --action push.", "hooksctl audit list"),
        ("filter try demo", "hooksctl filters"),
        ("help user", "hooksctl users"),
        ("invite create --scope demo", "hooksctl users invites add"),
        ("outbox install", "hooksctl admin install-outbox"),
        ("push rotate-secret shop", "hooksctl push set-secret"),
        ("secrets reencrypt", "hooksctl admin reencrypt"),
        ("signature explain demo", "hooksctl sources explain"),
        (
            "sources renew-secret task",
            "hooksctl sources set-secret --from-provider",
        ),
        ("subscriptions list", "hooksctl push"),
        ("--token user --json token create", "hooksctl tokens add"),
        ("verify --help", "hooksctl admin check-bodies"),
        ("audit list --from=2h", "--since"),
        ("events list demo --from 2h", "--since"),
        ("replay demo --last 2h", "--since"),
        ("filters try demo --last 5", "--limit"),
        ("tail demo --count 1", "--limit"),
        ("push add demo 3000 --since 0", "--after"),
        ("push add demo 3000 -n shop", "--name"),
        ("send demo -n5", "--count"),
    ] {
        let output = run("hooksctl", &old.split(' ').collect::<Vec<_>>(), &[], b"").await;
        assert_says(&output, 2, &[&format!("use `{new}` instead")]);
    }
}

#[tokio::test]
async fn after_asks_for_an_event_number() {
    for args in [
        &["events", "list", "--after", "latest"][..],
        &["tail", "--since", "2h"],
    ] {
        assert_says(
            &run("hooksctl", args, &[], b"").await,
            2,
            &["an event number"],
        );
    }
}

//! The grammar of commands (docs/design/codebase.md#command-grammar).
//! `src/args/tests/suggestions.rs` checks the commands that texts suggest.

use crate::support::relay::{SECRET, assert_says, store_demo, store_in, whole_relay_from, yaml};
use hooks_testkit::process::run;
use hooks_testkit::relay::Relay;

#[tokio::test]
async fn after_asks_for_an_event_number() {
    let args = ["events", "list", "--after", "latest"];
    let output = run("hooksctl", &args, &[], b"").await;
    assert_says(&output, 2, &["an event number"]);
}

#[tokio::test]
async fn words_of_other_tools_lead_to_our_commands() {
    for (word, command) in [("listen", "forward"), ("retry", "deliveries retry")] {
        let output = run("hooksctl", &[word], &[], b"").await;

        assert_says(&output, 2, &[&format!("hooksctl {command}")]);
        assert!(!output.stderr.contains("login"), "{}", output.stderr);
    }
}

#[tokio::test]
async fn names_from_the_pages_and_the_provider_work() {
    let second = "sources:\n  second:\n    verifier: standard_webhooks\n    secret: ";
    let yaml = yaml("").replace("sources:\n", &format!("{second}{SECRET}\n"));
    let relay = whole_relay_from(Relay::builder(&yaml)).await;
    let ctl = async |command: &str| {
        let args: Vec<_> = command.split(' ').collect();
        relay.try_ctl_with(&args, &[]).await
    };

    assert_eq!(
        ctl("subscriptions add demo localhost:9 --name shop")
            .await
            .code(),
        0
    );
    assert!(ctl("subscriptions list").await.stdout.contains("shop"));

    let added = ctl("sources add shopify --json").await;
    assert!(
        added.stdout.contains(r#""verifier":"shopify""#),
        "{}",
        added.stdout
    );
    assert_says(&ctl("sources add shop").await, 2, &["--verifier"]);

    store_demo(&relay, "evt_both", b"{}").await;
    store_in(&relay, "second", "evt_both", b"{}").await;
    store_in(&relay, "second", "evt_one", b"[1]").await;
    assert_eq!(ctl("events show evt_one --body").await.stdout, "[1]");
    assert_says(&ctl("events show evt_both").await, 2, &["demo/1, second/1"]);
    assert_says(
        &ctl("events show evt_none").await,
        3,
        &["no stored event has the id"],
    );
    assert_says(&ctl("events show demo").await, 2, &[]);
    assert_says(&ctl("events show demo/x").await, 2, &[]);
}

#[tokio::test]
async fn url_that_was_copied_with_its_mask_is_refused() {
    for command in [
        ["subscriptions", "add", "demo", "https://example.com/in?***"],
        [
            "subscriptions",
            "update",
            "shop",
            "--url=https://example.com/***",
        ],
    ] {
        let output = run("hooksctl", &command, &[], b"").await;
        assert_says(&output, 2, &["write the whole URL"]);
    }
}

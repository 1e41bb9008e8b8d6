//! Stored filters keep their meaning, and the search index comes to read bodies as this build does.

use super::upgrade::{Upgrade, rows_as_text};
use crate::support::stored_data::send;
use hooks_testkit::relay::{ADMIN, Program};

const NEGATE: &str =
    r#"update subscriptions set filter = '"sender=burst app!=other"' where name = 'debounced'"#;

#[tokio::test]
async fn short_form_of_every_release_is_stored_as_what_it_meant() {
    let in_1_x = &NEGATE.replace("subscriptions", "push_subscriptions");
    for (release, negate) in [
        ("1.2.0", in_1_x.as_str()),
        ("2.0.0", NEGATE),
        ("2.1.0", NEGATE),
    ] {
        let Upgrade { relay, .. } = Upgrade::migrate_edited(release, negate).await;

        let query =
            "select name, filter::text from subscriptions where name in ('debounced', 'down')";
        let filters = relay.db.query(&format!("{query} order by name"), &[]).await;
        let filters: Vec<String> = filters.iter().map(|row| row.get(1)).collect();
        let as_json = r#"{"body": {"app": {"$neq": "other"}, "sender": "burst"}}"#;
        assert_eq!(filters, [as_json, r#""sender=early""#], "{release}");

        let predating =
            "select id from deliveries join subscription_cursors using (subscription_id)
            where deliveries.state = 'pending' and matched_filter_id <> filter_id";
        assert_eq!(
            rows_as_text(&relay.db, predating).await,
            [""; 0],
            "{release}"
        );
    }
}

#[tokio::test]
async fn plan_shows_the_new_meaning_of_an_unchanged_file() {
    let Upgrade { mut relay, .. } = Upgrade::migrate_edited("2.1.0", NEGATE).await;
    relay.start(&[Program::Ingest, Program::Inspector]).await;
    let bursts = "select count(*) from events where provider_id ~ '^burst-'";
    let stored: i64 = relay.db.query_one(bursts, &[]).await.get(0);
    send(&relay, "demo", "burst-new").await;

    let file = relay.config.dir().join("declared.yaml");
    let url = relay.receiver.url("/debounced");
    let entry =
        format!("{{source: demo, url: '{url}', debounce: 1h, where: sender=burst app!=other}}");
    let text = format!(
        "sources: {{demo: {{verifier: github, secret: unused}}}}\npush: {{subscriptions: {{debounced: {entry}}}}}"
    );
    std::fs::write(&file, text).expect("a file");
    let apply = [
        "subscriptions",
        "apply",
        &file.display().to_string(),
        "--dry-run",
    ];
    let plan = relay.try_ctl_with(&apply, &[]).await;

    let text = Vec::from_iter(plan.stderr.split_whitespace()).join(" ");
    assert!(
        text.contains(&format!("differ on {} of the last", stored + 1)),
        "{plan:?}"
    );
    assert!(
        text.contains(r#"`{"body":{"sender":"burst","app":{"$neq":"other"}}}`"#),
        "{plan:?}"
    );
}

#[tokio::test]
async fn index_of_the_previous_release_is_replaced() {
    // The dump's index doesn't have this name, just as that release would have indexed another one.
    let as_form = "update events set body = 'charset=windows-1252&name=J%FCrgen',
            headers = convert_to(E'Content-Type:application/x-www-form-urlencoded\\n', 'UTF8')
        where source = 'archive' and sequence = 970";
    let Upgrade { mut relay, .. } = Upgrade::migrate_edited("2.1.0", as_form).await;
    relay.start(&[Program::Inspector, Program::Subscribe]).await;

    relay
        .db
        .wait_for("select min(format) from search_terms", "4")
        .await;
    for search in ["name=Jürgen", "jürgen", "archive-event1000"] {
        let found = relay
            .hooksctl(ADMIN)
            .json(&["events", "list", "archive", search])
            .await;
        assert_eq!(found.len(), 1, "{search}");
    }
}

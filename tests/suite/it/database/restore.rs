//! No number is used twice after a restore, and nobody takes the gap for events.

use crate::support::restore::OLD;
use crate::support::{store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::{ADMIN, Program, Relay};

const BOTH: &str = concat!(
    "  old: {verifier: generic_api_key, secret: KEY}\n",
    "  new: {verifier: generic_api_key, secret: KEY}\n"
);

/// Puts the log back to the first event of `old`, and does what the guide says.
async fn restore(relay: Relay) -> Relay {
    relay.stop().await;
    let backup = "delete from events where sequence > 1 or source <> 'old';
        delete from event_days where source <> 'old';
        delete from source_heads where source = 'new';
        update source_heads set last_sequence = 1 where source = 'old';
        truncate sequence_gaps, search_terms, search_words;
        update log_state set floor = 0";
    relay
        .db
        .client()
        .await
        .batch_execute(backup)
        .await
        .expect("restored");

    let output = relay
        .try_ctl_on_database(&["admin", "after-restore", "--real"])
        .await
        .expect_success();
    assert!(output.stderr.contains("revoked"), "{}", output.stderr);

    relay.restart(&with_sources(BOTH)).await
}

#[tokio::test]
async fn numbers_keep_rising_when_one_backup_is_restored_twice() {
    let relay = whole_relay(OLD).await;
    assert_eq!(store_event(&relay, "old", &[], b"{}").await, 1);
    relay
        .add_subscription("old", "shop", &["--after", "0"])
        .await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "1",
        )
        .await;
    relay.ctl(&["subscriptions", "pause", "shop"]).await;

    let mut relay = relay.restart(&with_sources(BOTH)).await;
    let mut cursors = [1, store_event(&relay, "new", &[], b"{}").await];

    for _ in 0..2 {
        relay = restore(relay).await;
        for (source, cursor) in ["old", "new"].into_iter().zip(&mut cursors) {
            let sequence = store_event(&relay, source, &[], br#"{"after": "restore"}"#).await;
            assert!(
                sequence > *cursor + 1_000,
                "{source}: {sequence} after {cursor}"
            );

            let mut stream = relay
                .listen(ADMIN, &format!("{source}?since={cursor}&notices=1"))
                .await;
            let messages = stream.collect_until(2, TIMEOUT).await;
            assert_eq!(
                messages[1].json()["sequence"],
                sequence,
                "no notice reports missing events"
            );
            *cursor = sequence;
        }
    }

    let subscriptions = relay.get(ADMIN, "/api/subscriptions").await.json();
    let count = |name: &str| subscriptions["items"][0][name].as_i64().expect("a count");
    assert_eq!(count("behind") + count("open"), 1);

    relay
        .db
        .wait_for(
            "select max(last_sequence) from search_terms where source = 'old'",
            &cursors[0].to_string(),
        )
        .await;
    for (query, expected_count) in [("after%3Drestore", 2), ("after%3Dnothing", 0)] {
        let page = relay
            .get(ADMIN, &format!("/api/events?q={query}"))
            .await
            .json();
        assert_eq!(
            page["items"].as_array().map(Vec::len),
            Some(expected_count),
            "{page}"
        );
    }

    let subscribe = relay.address(Program::Subscribe);
    let count = hooks_testkit::http::get(
        subscribe,
        "/subscribe/old/count",
        &[("Authorization", &format!("Bearer {ADMIN}"))],
    )
    .await;
    assert_eq!(count.json()["count"], 2);

    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "2",
        )
        .await;

    let across_the_gaps = format!("old/1..{}", cursors[0]);
    relay
        .ctl(&["replay", "-y", &across_the_gaps, "--subscription", "shop"])
        .await;
    relay.receiver.wait_for(4, TIMEOUT).await;

    relay.db.execute("select raise_heads(true)", &[]).await;
    let sources = relay.get(ADMIN, "/api/sources").await.json();
    let last_of_old = sources["items"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|source| source["name"] == "old")
        .expect("listed");
    assert_eq!(last_of_old["last_sequence"], cursors[0]);
}

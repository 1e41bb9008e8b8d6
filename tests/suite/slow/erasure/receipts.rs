//! The receipt of an erasure names its events, and no others. `programs/restore.rs` uses one after
//! a real restore.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::SOURCES;
use crate::support::receipts::erase_from;
use crate::support::whole_relay;
use hooks_testkit::events::NewEvent;

#[tokio::test]
async fn long_receipt_is_erased_whole_and_a_damaged_one_not_at_all() {
    let relay = whole_relay(SOURCES).await;
    let bodies = vec!["content"; 1201];
    relay.db.append_bodies(&NewEvent::of("old"), &bodies).await;
    let lines = r#"select string_agg(
            'old/' || sequence
                || to_char(received_at at time zone 'UTC', ' YYYY-MM-DD"T"HH24:MI:SS.US"Z"'),
            e'\r\n')
        from events where sequence <= 1200"#;
    let lines: String = relay.db.query_one(lines, &[]).await.get(0);

    for (receipt, problem) in [
        (format!("{lines}\r\nold/1201"), "line 1201"),
        (String::new(), "names no events"),
    ] {
        let output = erase_from(&relay, &receipt).await;
        assert_eq!(output.code(), 2, "{output:?}");
        assert!(output.stderr.contains(problem), "{output:?}");
    }
    assert_eq!(erased_events(&relay).await, "");

    erase_from(&relay, &format!("\u{feff}{lines}\r\n"))
        .await
        .expect_success();
    let intact = "select string_agg(sequence::text, ' ') from events where erased_at is null";
    relay.db.wait_for(intact, "1201").await;
}

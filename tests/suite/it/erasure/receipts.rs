//! The receipt of an erasure names its events, and no others. `programs/restore.rs` uses one after
//! a real restore.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::{ADDRESS, SOURCES, has_address};
use crate::support::{store_event, whole_relay};
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::Output;
use hooks_testkit::relay::{ADMIN, Relay};

async fn erase_from(relay: &Relay, receipt: &str) -> Output {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, receipt).expect("written");

    let path = file.path().display().to_string();
    relay
        .try_ctl_with(&["events", "erase", "--from-receipt", &path, "-y"], &[])
        .await
}

#[tokio::test]
async fn receipt_has_no_content_and_spares_another_event_with_the_same_number() {
    let relay = whole_relay(SOURCES).await;
    store_event(&relay, "shop", &[], ADDRESS.as_bytes()).await;
    let erase = ["events", "erase", "--containing", ADDRESS, "--yes"];

    let receipt = relay.ctl(&erase).await.stdout;

    assert!(!has_address(&receipt), "{receipt}");
    let line = receipt.lines().last().expect("a line");
    assert!(line.starts_with("shop/1 "), "{receipt}");
    let page = relay.get(ADMIN, "/events/shop/1").await;
    assert!(page.text().contains(line), "{}", page.text());

    let repeated = erase_from(&relay, &receipt).await.expect_success();
    assert!(repeated.stderr.contains("erased 0 events"), "{repeated:?}");

    let other = whole_relay(SOURCES).await;
    store_event(&other, "shop", &[], b"of somebody else").await;
    let output = erase_from(&other, &receipt).await.expect_success();
    assert!(output.stderr.contains("Keeping 1 event"), "{output:?}");
    assert_eq!(erased_events(&other).await, "");
}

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

//! `replay`: sends stored events of any age.

use crate::support::relay::as_listener;
use crate::support::replay::{bodies, with_old_events};

#[tokio::test]
async fn long_range_is_fetched_page_by_page() {
    let (relay, receiver) = with_old_events(120).await;

    let output = as_listener(&relay)
        .run(&[
            "replay",
            "-y",
            "demo/1..120",
            "--to",
            &receiver.url("/hook"),
            "--json",
        ])
        .await;

    let output = output.expect_success();
    assert_eq!(output.stdout.lines().count(), 120);
    let expected: Vec<String> = (1..=120).map(|n| n.to_string()).collect();
    assert_eq!(bodies(&receiver), expected);
    assert!(output.stderr.contains("120 delivered"), "{}", output.stderr);
}

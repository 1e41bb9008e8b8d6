//! What `status` prints. A receiver plays the inspector, so that ages and numbers are exact.

use crate::support::relay::push_relay;
use crate::support::summaries::{assert_screen, play, played, problem};
use serde_json::json;

#[tokio::test]
async fn status_has_one_line_for_each_problem() {
    let relay = push_relay("").await;
    let retrying = "44 are retrying: the receiver responds with 500.";
    let rejected = "86 requests were rejected: bad signature.";
    let mut problems = [
        problem("billing", "error", 180, "5 deliveries were given up."),
        problem("warehouse", "error", 52, "1,212 events are waiting."),
        problem("billing", "warning", 41 * 60, retrying),
        problem("shop-eu", "warning", 120, rejected),
    ];
    problems[3]["subject"]["kind"] = json!("source");
    play(&relay, "/api/problems", &json!({"items": problems}));

    let expected = "
  Name          For  Problem
✕ billing       3 h  5 deliveries were given up.
✕ warehouse  52 min  1,212 events are waiting.
! billing      41 h  44 are retrying: the receiver responds with 500.
! shop-eu       2 h  86 requests were rejected: bad signature.

Advice and findings:  hooksctl subscriptions show billing
                      hooksctl sources show shop-eu";
    for columns in [80, 100] {
        assert_screen(played(&relay, &["status"]), columns, 1, expected).await;
    }

    let mut of_relay = problem("ingest", "error", 180, "Not running.");
    of_relay["subject"]["kind"] = json!("relay");
    let items = [of_relay, problem("billing", "notice", 120, retrying)];
    play(&relay, "/api/problems", &json!({"items": items}));

    let expected = "
     Name     For  Problem
FAIL ingest   3 h  Not running.
-    billing  2 h  44 are retrying: the receiver responds
                   with 500.

ingest: More details. Repair it.

Advice and findings:  hooksctl subscriptions show billing";
    let in_ascii = played(&relay, &["status"]).env("LANG", "C");
    assert_screen(in_ascii, 60, 1, expected).await;
}

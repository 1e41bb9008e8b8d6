//! What `status`, `push list`, `push show` and a bulk retry print. Where a screen needs exact ages
//! or large numbers, a receiver plays the inspector.

use crate::screen;
use crate::support::{add_subscription, as_admin, push_relay, store_demo, wait_for_deliveries};
use hooks_core::Timestamp;
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

const RETRY: [&str; 5] = ["deliveries", "retry", "--source", "demo", "--yes"];

/// Sets what the played inspector responds at a path.
fn play(relay: &Relay, path: &str, body: &Value) {
    let response = Script::status(200).body(body.to_string());
    relay.receiver.respond(path, response);
}

/// A command that talks to the played inspector.
fn played(relay: &Relay, args: &[&str]) -> Launch {
    let launch = as_admin(relay).launch(args);
    launch.env("HOOKS_INSPECTOR", relay.receiver.url(""))
}

/// Asserts the exit code and the unmasked screen, which `expected` has after a line break.
async fn assert_screen(launch: Launch, columns: u16, code: i32, expected: &str) {
    let running = launch.terminal(columns).start();
    let status = running.wait_exit(TIMEOUT).await;

    assert_eq!(format!("\n{}", running.logs().trim_end()), expected);
    assert_eq!(status.code(), Some(code));
}

fn minutes_ago(minutes: i64) -> Timestamp {
    Timestamp(OffsetDateTime::now_utc() - Duration::minutes(minutes))
}

fn problem(name: &str, severity: &str, minutes: i64, message: &str) -> Value {
    json!({
        "kind": "other",
        "subject": {"kind": "subscription", "name": name},
        "severity": severity,
        "since": minutes_ago(minutes),
        "label": "",
        "message": format!("{message} More details."),
        "next_step": {"action": "review", "advice": "Repair it."},
    })
}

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

Advice and findings:  hooksctl push show billing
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

Advice and findings:  hooksctl push show billing";
    let in_ascii = played(&relay, &["status"]).env("LANG", "C");
    assert_screen(in_ascii, 60, 1, expected).await;
}

async fn play_four_subscriptions(relay: &Relay) {
    add_subscription(relay, "model", &relay.receiver.url("/"), &[]).await;
    let list = relay.get(ADMIN, "/api/push-subscriptions").await.json();

    let mut items = Vec::new();
    for (name, source, backlog, url) in [
        (
            "billing",
            "stripe",
            44,
            "billing.example.com/webhooks/stripe",
        ),
        ("ledger", "stripe", 0, "ledger.example.com/in"),
        ("previews", "github", 96, "ci.example.com/hook"),
        ("warehouse", "orders", 1212, "wms.example.com/orders"),
    ] {
        let mut item = list["items"][0].clone();
        item["id"] = json!(format!("sub_{name}"));
        item["name"] = json!(name);
        item["source"] = json!(source);
        item["lag"]["events"] = json!(backlog);
        item["url"] = json!(format!("https://{url}"));
        items.push(item);
    }
    items[0]["failed"] = json!(5);
    items[2]["state"] = json!("paused");
    play(relay, "/api/push-subscriptions", &json!({"items": items}));

    let mut problems = Vec::new();
    for (name, label) in [("billing", "Failures"), ("warehouse", "Lagging")] {
        let mut item = problem(name, "error", 0, "It fails.");
        item["subject"]["subscription_id"] = json!(format!("sub_{name}"));
        item["label"] = json!(label);
        problems.push(item);
    }
    play(relay, "/api/problems", &json!({"items": problems}));
}

#[tokio::test]
async fn push_list_shrinks_its_urls_first() {
    let relay = push_relay("").await;
    play_four_subscriptions(&relay).await;
    let list = || played(&relay, &["push", "list"]);

    let wide = "
Name       Source  Status        Backlog  Given up  URL
billing    stripe  ✕ Failures         44         5  https://billing.example.com/webhooks/stripe
ledger     stripe  ✓ Up to date        0         0  https://ledger.example.com/in
previews   github  - Paused           96         0  https://ci.example.com/hook
warehouse  orders  ✕ Lagging       1,212         0  https://wms.example.com/orders";
    assert_screen(list(), 100, 0, wide).await;

    let narrow = "
Name       Source  Status        Backlog  Given up  URL
billing    stripe  ✕ Failures         44         5  billing.example.com/webhook…
ledger     stripe  ✓ Up to date        0         0  ledger.example.com/in
previews   github  - Paused           96         0  ci.example.com/hook
warehouse  orders  ✕ Lagging       1,212         0  wms.example.com/orders";
    assert_screen(list(), 80, 0, narrow).await;

    let ascii = "
Name       Source  Status           Backlog  Given up  URL
billing    stripe  FAIL Failures         44         5  billing.example.com/we...
ledger     stripe  ok   Up to date        0         0  ledger.example.com/in
previews   github  -    Paused           96         0  ci.example.com/hook
warehouse  orders  FAIL Lagging       1,212         0  wms.example.com/orders";
    assert_screen(list().env("LANG", "C"), 80, 0, ascii).await;
}

/// A relay whose subscription `billing` has one delivery that was given up, and two that retry.
async fn relay_with_failures() -> Relay {
    let relay = push_relay("").await;
    relay.receiver.respond("/", Script::status(500));
    let url = relay.receiver.url("/");
    add_subscription(&relay, "billing", &url, &["--retry", "none"]).await;
    store_demo(&relay, "one", b"{}").await;
    wait_for_deliveries(&relay, "billing", "failed", 1, 1).await;

    relay
        .ctl(&["push", "update", "billing", "--retry", "1h"])
        .await;
    store_demo(&relay, "two", b"{}").await;
    store_demo(&relay, "three", b"{}").await;
    wait_for_deliveries(&relay, "billing", "pending", 2, 1).await;
    relay
}

#[tokio::test]
async fn advice_that_two_problems_share_is_shown_once() {
    let relay = relay_with_failures().await;
    let advice = "fails only under load";

    let problems = relay.get(ADMIN, "/api/problems").await.text();
    assert_eq!(problems.matches(advice).count(), 2, "{problems}");

    let shown = relay.ctl(&["push", "show", "billing"]).await.stdout;
    assert_eq!(shown.matches(advice).count(), 1, "{shown}");
}

#[tokio::test]
async fn bulk_retry_reports_its_results_and_succeeds_despite_failures() {
    let relay = relay_with_failures().await;
    let responses = [200, 500, 500].map(Script::status);
    relay.receiver.respond_in_turn("/", responses);

    let retry = as_admin(&relay).launch(&["deliveries", "retry", "--subscription", "billing"]);
    let running = retry.terminal(screen::COLUMNS).start();
    running
        .wait_log("2 in the backlog and 1 given up, received from", TIMEOUT)
        .await;
    running.wait_log("[y/N]", TIMEOUT).await;
    running.write("y\n");
    assert!(running.wait_exit(TIMEOUT).await.success());

    let expected = "
Retry 3 deliveries to billing? [y/N] y
✓ 1 delivered
↻ 2 failed again, and are retrying
See why:  hooksctl push show billing";
    let shown = screen::shown(&running);
    assert!(shown.ends_with(expected), "{shown}");

    let printed = as_admin(&relay).json(&RETRY).await;
    assert_eq!(printed, [json!({"replayed": 2, "replaced": 0})]);
}

#[tokio::test]
async fn ctrl_c_only_stops_watching_a_bulk_retry() {
    let relay = relay_with_failures().await;
    relay
        .receiver
        .respond_in_turn("/", [Script::status(200), Script::hang(), Script::hang()]);

    let retry = as_admin(&relay).launch(&RETRY);
    let running = retry.terminal(screen::COLUMNS).start();
    running
        .wait_log("Sending 3: 1 delivered, 2 waiting", TIMEOUT)
        .await;
    running.signal(Signal::Int);
    assert!(running.wait_exit(TIMEOUT).await.success());

    let expected = "
✓ 1 delivered
- 2 have no result yet. The relay keeps sending them.
See later:  hooksctl push show billing";
    let shown = screen::shown(&running);
    assert!(shown.ends_with(expected), "{shown}");
}

#[tokio::test]
async fn bulk_retry_claims_only_the_results_that_it_can_read() {
    let relay = push_relay("").await;

    // This is all that an inspector of 1.1.0 responds.
    let mut response = json!({
        "count": 600, "pending": 595, "failed": 5, "excluded": 0, "unchecked": 0, "dry_run": false,
        "oldest": minutes_ago(48 * 60), "newest": minutes_ago(180),
    });
    play(&relay, "/api/deliveries/retry", &response);
    let expected = "
595 in the backlog and 5 given up, received from 2 days ago to 3 h ago.
queued 600";
    assert_screen(played(&relay, &RETRY), 80, 0, expected).await;

    let events = Vec::from_iter(1..=500);
    response["queued"] = json!([{"source": "demo", "subscription": "sub_1", "events": events}]);
    play(&relay, "/api/deliveries/retry", &response);
    let stalled = json!({
        "id": "sub_1", "name": "billing", "state": "active",
        "is_failing": false, "is_backing_off": false, "untried": 31,
        "counts": {
            "delivered": 469, "delivered_on_retry": 0, "retrying": 0, "failed": 0, "cancelled": 0,
            "queued": 31,
        },
    });
    play(&relay, "/api/events/replay-results", &stalled);

    let expected = "
595 in the backlog and 5 given up, received from 2 days ago to 3 h ago.
Queued 600. These are the results of the first 500:
ok 469 delivered
- 31 have no result yet. The relay keeps sending them.
See later:  hooksctl push show billing";
    assert_screen(played(&relay, &RETRY).env("LANG", "C"), 100, 0, expected).await;
}

//! Requests for retries, cancellations and replays that are repeated, or overtake each other
//! (docs/design/delivery.md#bulk-actions). No worker runs, so the tests write the results of
//! attempts.

use crate::support::push::deliveries;
use crate::support::replay_results::{attempt, start};
use crate::support::test_app::{As, Browser, TestApp};
use serde_json::{Value, json};

const ACTION: &str = "6f1c1f0e-3c0b-4f5e-9d53-0c6a4d1f7a11";
const RETRY: &str = "/api/deliveries/retry";
const CANCEL: &str = "/api/deliveries/cancel";
const REPLAY: &str = "/api/events/replay";
const PENDING: &str = "select count(*) from deliveries where state = 'pending'";
const FAIL_AGAIN: &str = "update deliveries
    set state = 'failed', failure = 'exhausted', completed_at = now(), attempts = attempts + 1
    where state = 'pending'";

async fn post(app: &TestApp, user: &Browser, path: &str, request: &Value) -> Value {
    let response = app.call(As::Browser(user), "POST", path, request.clone());
    response.await.json()
}

/// Makes each step that changes deliveries take this long. A request works for five seconds.
async fn slow_down(app: &TestApp, seconds: u32) {
    let function = format!(
        "create function linger() returns trigger language plpgsql as $$ begin
             if current_user like '%inspector' and pg_trigger_depth() = 1 then
                 perform pg_sleep({seconds});
             end if;
             return null;
         end $$"
    );
    app.db.execute(&function, &[]).await;
    let trigger = "create trigger linger after update on deliveries execute function linger()";
    app.db.execute(trigger, &[]).await;
}

#[tokio::test]
async fn requests_that_overtake_each_other_retry_once_and_report_the_same() {
    let (app, ada, id) = start(2_500).await;
    deliveries(&app, &id, "failed", 2_500).await;

    let request = json!({"all": true, "action_id": ACTION});
    let finish = async || loop {
        let result = post(&app, &ada, RETRY, &request).await;
        if result["remaining"] == 0 {
            return result;
        }
        assert!(result["remaining"].is_i64() || result["error"]["code"] == "busy");
    };
    let (first, second) = tokio::join!(finish(), finish());
    assert_eq!(first["count"], 2_500);
    assert_eq!(first, second);

    app.db.execute(FAIL_AGAIN, &[]).await;
    assert_eq!(finish().await, first);
    app.db.wait_for(PENDING, "0").await;
    let audited = "select sum(affected) from audit where action = 'delivery.retry'";
    app.db.wait_for(audited, "2500").await;
}

#[tokio::test]
async fn long_retry_takes_several_requests_and_keeps_to_its_first_selection() {
    let (app, ada, id) = start(2_010).await;
    deliveries(&app, &id, "failed", 2_010).await;
    let last_is_open =
        "update deliveries set state = 'pending', failure = null, completed_at = null
        where sequence = 2010";
    app.db.execute(last_is_open, &[]).await;
    slow_down(&app, 3).await;

    let form = [("all", "1"), ("state", "failed"), ("action_id", ACTION)];
    let page = app.form(Some(&ada), "/deliveries/retry", &form).await;
    assert!(page.text().contains("name=\"resume\""), "{}", page.text());

    // Meanwhile, the queued deliveries and one outside the selection fail. So does one of the rest,
    // which somebody else has retried.
    app.db.execute("drop function linger cascade", &[]).await;
    app.db.execute(FAIL_AGAIN, &[]).await;
    let tried = "update deliveries set attempts = attempts + 1 where sequence = 2005";
    app.db.execute(tried, &[]).await;

    let form = [("action_id", ACTION), ("resume", "1")];
    let done = app.form(Some(&ada), "/deliveries/retry", &form).await;
    let list = done.header("location").expect("a redirect");
    let outcome = app.get(As::Browser(&ada), list).await.text();
    assert!(outcome.contains("queued 2,008 deliveries"), "{outcome}");

    let again = "select count(*) from deliveries where state = 'pending' and sequence <= 1000";
    app.db.wait_for(again, "0").await;
    let left_alone = "select count(*) from deliveries
        where state = 'failed' and sequence in (2005, 2010)";
    app.db.wait_for(left_alone, "2").await;
}

#[tokio::test]
async fn repeated_cancellation_leaves_later_events_alone() {
    let (app, ada, id) = start(3).await;
    deliveries(&app, &id, "pending", 3).await;

    let request = json!({"subscription": id, "action_id": ACTION});
    let first = post(&app, &ada, CANCEL, &request).await;
    assert_eq!(first["cancelled"], 3);

    let replay = json!({"source": "alpha", "subscriptions": "all"});
    post(&app, &ada, REPLAY, &replay).await;
    assert_eq!(post(&app, &ada, CANCEL, &request).await, first);
    app.db.wait_for(PENDING, "3").await;
}

#[tokio::test]
async fn action_belongs_to_its_caller_and_its_request() {
    let (app, ada, id) = start(1).await;
    deliveries(&app, &id, "failed", 1).await;
    let grace = app.user("admin", "grace@example.com", &[]).await;
    let request = json!({"all": true, "action_id": ACTION});
    post(&app, &ada, RETRY, &request).await;

    let resume = json!({"action_id": ACTION, "resume": true});
    assert_eq!(post(&app, &ada, RETRY, &resume).await["count"], 1);

    let other_request = json!({"source": "beta", "action_id": ACTION});
    let with_condition = json!({"source": "beta", "action_id": ACTION, "resume": true});
    for (user, request, code) in [
        (&grace, resume, "not_found"),
        (&ada, other_request, "idempotency_mismatch"),
        (&ada, with_condition, "invalid"),
        (&ada, json!({"resume": true}), "invalid"),
    ] {
        let response = post(&app, user, RETRY, &request).await;
        assert_eq!(response["error"]["code"], code, "{request}");
    }
}

#[tokio::test]
async fn repeated_cursor_returns_its_batch_without_queueing_it() {
    let (app, ada, _) = start(502).await;
    let mut request = json!({"source": "alpha", "subscriptions": "all"});
    request["cursor"] = post(&app, &ada, REPLAY, &request).await["cursor"].clone();
    attempt(&app, 200).await;

    let second = post(&app, &ada, REPLAY, &request).await;
    assert_eq!(second["subscriptions"][0]["queued"], json!([501, 502]));
    attempt(&app, 200).await;

    assert_eq!(post(&app, &ada, REPLAY, &request).await, second);
    app.db.wait_for(PENDING, "0").await;
}

#[tokio::test]
async fn replay_that_is_reloaded_at_its_start_queues_nothing_again() {
    let (app, ada, id) = start(3).await;
    let path = "/events/replay?source=alpha";
    let plan = app.get(As::Browser(&ada), path).await.text();
    let (_, rest) = plan.split_once("name=\"action_id\" value=\"").expect(&plan);
    let form = [
        ("action_id", &rest[..ACTION.len()]),
        ("first", "1"),
        ("last", "3"),
        ("to", &id),
    ];

    app.form(Some(&ada), path, &form).await;
    attempt(&app, 200).await;

    let page = app.form(Some(&ada), path, &form).await.text();
    assert!(page.contains("All 3 were delivered to shop"), "{page}");
    app.db.wait_for(PENDING, "0").await;
}

#[tokio::test]
async fn batch_that_is_continued_applies_a_filter_that_has_changed() {
    let (app, ada, first) = start(2).await;
    let mut ids = vec![first];
    for name in ["second", "third"] {
        let input = json!({"source": "alpha", "name": name, "url": "http://127.0.0.1:9/"});
        let created = post(&app, &ada, "/api/subscriptions", &input).await;
        ids.push(created["id"].as_str().expect("an id").to_owned());
    }
    slow_down(&app, 3).await;

    let mut request = json!({"source": "alpha", "subscriptions": ids, "action_id": ACTION});
    let unfinished = post(&app, &ada, REPLAY, &request).await;
    assert_eq!(unfinished["subscriptions"], json!([]));
    assert_eq!(unfinished["next_sequence"], 1);

    app.db.execute("drop function linger cascade", &[]).await;
    let path = format!("/api/subscriptions/{}", ids[2]);
    let filter = json!({"where": {"type": "nothing"}});
    let changed = app.call(As::Browser(&ada), "PATCH", &path, filter).await;
    assert_eq!(changed.status, 200, "{}", changed.text());

    request["cursor"] = unfinished["cursor"].clone();
    let batch = post(&app, &ada, REPLAY, &request).await;
    assert_eq!(batch["cursor"], Value::Null);
    assert_eq!(batch["subscriptions"][0]["queued"], json!([1, 2]));
    assert_eq!(batch["subscriptions"][2]["filtered_out"], json!([1, 2]));
    app.db.wait_for(PENDING, "4").await;
}

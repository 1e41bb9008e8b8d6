//! Pages and commands show the numbers and states that the rows have.

use crate::support::attempt_totals::wait_for_total;
use crate::support::pages::{assert_has, page};
use crate::support::receiver_outage::system_events;
use crate::support::{post_with_key, push_relay, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::Value;

const DOOR: &str = "  door: {verifier: generic_api_key, secret: KEY}";

async fn subscription_path(relay: &Relay) -> String {
    relay
        .db
        .query_one("select '/subscriptions/' || id from subscriptions", &[])
        .await
        .get(0)
}

async fn subscription_page(relay: &Relay) -> String {
    page(relay, &subscription_path(relay).await).await
}

async fn output(relay: &Relay, command: &str) -> String {
    relay
        .try_ctl_with(&command.split(' ').collect::<Vec<_>>(), &[])
        .await
        .stdout
}

async fn store(relay: &Relay, events: usize) {
    for _ in 0..events {
        store_event(
            relay,
            "door",
            &[("Content-Type", "application/json")],
            br#"{"kind": "paid"}"#,
        )
        .await;
    }
}

async fn make_due(relay: &Relay) {
    relay
        .db
        .execute(
            "update deliveries set next_attempt_at = now() where state = 'pending'",
            &[],
        )
        .await;
    relay.db.execute("notify hooks, '!push'", &[]).await;
}

async fn send_too_large(relay: &Relay) {
    let response = post_with_key(relay, "door", &[], &[b'x'; 2000]).await;
    assert_eq!(response.status, 413);
}

#[tokio::test]
async fn all_rejected_requests_are_counted_and_only_the_providers_are_a_problem() {
    let sources = "
  door: {verifier: generic_api_key, secret: KEY, body_size_limit: 1KiB, record_rejected: false}
  repo: {verifier: github, secret: KEY}";
    let relay = whole_relay(sources).await;
    store(&relay, 1).await;

    send_too_large(&relay).await;
    for _ in 0..150 {
        assert_eq!(post_with_key(&relay, "repo", &[], b"{}").await.status, 401);
    }
    relay
        .db
        .wait_for("select sum(total) from source_rejections", "151")
        .await;
    relay
        .db
        .wait_for("select count(*) > 0 from rejected_requests", "true")
        .await;

    let one_sample =
        "revoke insert on rejected_requests from hooks_ingest; lock table rejected_requests;
        delete from rejected_requests where id > 1";
    relay
        .db
        .client()
        .await
        .batch_execute(one_sample)
        .await
        .expect("one sample is left");

    relay
        .db
        .wait_for("select count(*) from rejecting_sources", "1")
        .await;
    let rejecting = "Rejecting: too large";
    assert_has(
        &page(&relay, "/").await,
        &[
            "1 thing needs attention",
            "151 rejected",
            "was rejected: too large",
        ],
    );
    assert_has(
        &page(&relay, "/sources").await,
        &[
            "150 rejected, with details for 1",
            "1 rejected, without details",
            rejecting,
        ],
    );
    assert_has(
        &page(&relay, "/sources/repo").await,
        &["150 requests in 24 hours"],
    );

    let results = [
        "150 requests rejected in the last hour, with details for 1.",
        "door: 1 request was rejected: too large.",
    ];
    assert_has(&output(&relay, "doctor").await, &results);
    assert_has(
        &output(&relay, "sources list").await,
        &["repo rejected requests", "door rejecting", "too large"],
    );

    relay
        .db
        .execute(
            "update rejection_minutes set minute = minute - interval '2 hours'",
            &[],
        )
        .await;
    send_too_large(&relay).await;
    send_too_large(&relay).await;
    relay
        .db
        .wait_for("select sum(provider_requests) from source_rejections", "3")
        .await;

    assert_has(
        &output(&relay, "doctor").await,
        &["door: 3 requests were rejected: too large"],
    );
    assert_has(
        &page(&relay, "/sources").await,
        &["3 rejected, without details"],
    );

    store(&relay, 1).await;
    assert_has(&output(&relay, "sources list").await, &["door rejecting"]);
}

#[tokio::test]
async fn filter_without_matches_says_so_and_can_be_tried() {
    let relay = whole_relay(DOOR).await;
    relay
        .add_subscription("door", "shop", &["--where", "kind=payed"])
        .await;

    for total in ["30", "60"] {
        store(&relay, 30).await;
        relay
            .db
            .wait_for("select unmatched from subscription_cursors", total)
            .await;
    }

    let status = "None of the last 60 events matched";
    let command = "hooksctl filters try door --where kind=payed";
    assert_has(
        &subscription_page(&relay).await,
        &[status, "Try the filter"],
    );
    assert_has(
        &page(&relay, "/").await,
        &["No matches", "Nothing needs attention."],
    );
    assert_has(
        &output(&relay, "subscriptions show shop").await,
        &["No matches", "None of the last 60", command],
    );
    assert_has(
        &output(&relay, "doctor").await,
        &["shop: None of the last 60 events matched"],
    );

    let path = format!("{}/try", subscription_path(&relay).await);
    assert_has(
        &relay.call(ADMIN, "POST", &path, Value::Null).await.text(),
        &["None of the newest 60 events would be sent."],
    );

    store_event(
        &relay,
        "door",
        &[("Content-Type", "application/json")],
        br#"{"kind": "payed"}"#,
    )
    .await;
    store(&relay, 2).await;
    relay
        .db
        .wait_for("select unmatched from subscription_cursors", "2")
        .await;

    relay
        .ctl(&["subscriptions", "update", "shop", "--where", "kind=paid"])
        .await;
    relay
        .db
        .wait_for("select unmatched from subscription_cursors", "0")
        .await;
}

#[tokio::test]
async fn outage_shows_the_longest_wait_and_then_that_all_was_delivered() {
    let relay = push_relay(DOOR).await;
    relay.receiver.respond("/shop", Script::status(400));
    relay
        .add_subscription("door", "shop", &["--retry", "1h"])
        .await;

    store(&relay, 3).await;
    relay
        .db
        .wait_for("select count(*) from attempts", "3")
        .await;
    relay
        .db
        .execute(
            "update deliveries set received_at = now() - interval '7 minutes'",
            &[],
        )
        .await;

    wait_for_total(&relay, 3).await;
    assert_has(
        &subscription_page(&relay).await,
        &[
            "0 Waiting",
            "3 Retrying",
            "0 Given up",
            "Successful attempts 0% 3 of 3 failed",
            "Oldest in the backlog 7 min",
        ],
    );
    assert_has(
        &output(&relay, "subscriptions show shop").await,
        &["Longest wait 7 min", "Delivered 0 of the last 3"],
    );
    assert_has(
        &page(&relay, "/").await,
        &["Successful attempts 0% 3 of 3 failed"],
    );

    let restore = "update deliveries d set received_at = e.received_at from events e
        where (e.source, e.sequence) = (d.source, d.sequence)";
    relay.db.execute(restore, &[]).await;
    relay.receiver.respond("/shop", Script::status(200));
    make_due(&relay).await;
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where state = 'delivered'",
            "3",
        )
        .await;

    wait_for_total(&relay, 6).await;
    assert_has(
        &page(&relay, "/").await,
        &["Successful attempts 50% 3 of 6 failed"],
    );
    assert_has(
        &subscription_page(&relay).await,
        &["3 Delivered", "Successful attempts 50% 3 of 6 failed"],
    );
    assert_has(
        &output(&relay, "subscriptions show shop").await,
        &["Delivered 3 of the last 3"],
    );
}

#[tokio::test]
async fn failed_deliveries_are_counted_and_announced_once_an_hour() {
    let relay = whole_relay(DOOR).await;
    relay.receiver.respond("/shop", Script::status(400));
    relay
        .add_subscription("door", "shop", &["--retry", "none"])
        .await;

    store(&relay, 1).await;
    system_events(&relay, "delivery.failed").await;

    let earlier = "update system_notices set announced_at = announced_at - interval '50 minutes',
        counted_at = counted_at - interval '50 minutes'";
    relay.db.execute(earlier, &[]).await;
    store(&relay, 2).await;
    relay
        .db
        .wait_for("select suppressed from system_notices", "2")
        .await;

    for text in [
        subscription_page(&relay).await,
        output(&relay, "subscriptions show shop").await,
    ] {
        assert!(
            text.contains("3 deliveries were given up.") && !text.contains("up to date"),
            "{text}"
        );
    }

    relay.db.execute(earlier, &[]).await;
    // A worker looks for unreported failures when it starts.
    let _worker = relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    assert_eq!(
        system_events(&relay, "delivery.failed delivery.failed").await[1]["count"],
        2
    );

    let expired =
        "insert into deliveries (id, subscription_id, source, sequence, received_at, state, failure,
            completed_at, next_attempt_at)
        select new_delivery_id(), id, source, n, now(), 'failed', 'expired', now(), now()
        from subscriptions, generate_series(4, 1200) n";
    relay.db.execute(expired, &[]).await;

    assert_has(
        &page(&relay, "/").await,
        &["shop 1,000+ deliveries were given up.", "1,000+ given up"],
    );
    assert_has(
        &output(&relay, "doctor").await,
        &["shop: 1,000+ deliveries were given up."],
    );
}

#[tokio::test]
async fn every_try_of_a_failing_script_is_listed_until_the_event_is_erased() {
    let relay = whole_relay(DOOR).await;
    relay.receiver.respond("/shop", Script::status(400));
    let script = ConfigFile::write("function handler(webhook) { throw new Error('no customer'); }");
    let script = script.path().display().to_string();
    relay
        .add_subscription("door", "shop", &["--retry", "1h,1h,1h"])
        .await;

    store(&relay, 1).await;
    relay
        .db
        .wait_for("select attempts from deliveries", "1")
        .await;

    relay
        .ctl(&["subscriptions", "update", "shop", "--transform", &script])
        .await;
    for total in ["1", "2"] {
        make_due(&relay).await;
        relay
            .db
            .wait_for("select unsent_total from deliveries", total)
            .await;
    }

    let path = "/events/door/1?tab=deliveries";
    let delivery_page = page(&relay, path).await;
    let stdout = output(&relay, "deliveries show door/1").await;
    assert_has(
        &delivery_page,
        &[
            "attempt 4 of 4",
            "400 Bad Request",
            "not sent",
            "× 2",
            "Error: no customer",
            "Planned shop, attempt 4",
        ],
    );
    assert_has(
        &stdout,
        &[
            "attempt 4 of 4",
            "400 Bad Request",
            "no customer 3 ",
            "no customer 4 ",
        ],
    );

    make_due(&relay).await;
    relay
        .db
        .wait_for("select state from deliveries", "failed")
        .await;
    assert_has(&page(&relay, path).await, &["Given up after 4 attempts."]);

    relay.ctl(&["events", "erase", "door/1", "--yes"]).await;
    relay
        .db
        .wait_for(
            "select d::text like '%no customer%' from deliveries d",
            "false",
        )
        .await;
}

#[tokio::test]
async fn subscription_of_a_paused_source_is_not_sending() {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY, paused: true}").await;
    relay.add_subscription("door", "shop", &[]).await;

    store(&relay, 2).await;

    let overview = page(&relay, "/").await;
    assert_has(&overview, &["2 events are in the backlog", "Source paused"]);
    assert!(!overview.contains("Sending"), "{overview}");
    for text in [
        subscription_page(&relay).await,
        output(&relay, "subscriptions show shop").await,
    ] {
        assert!(
            text.contains("2 events are in the backlog: its source is paused.")
                && !text.contains("Sending"),
            "{text}"
        );
    }
    assert_has(
        &output(&relay, "doctor").await,
        &["shop: 2 events are in the backlog: its source is paused."],
    );
    assert_has(&output(&relay, "sources list").await, &["door paused"]);
}

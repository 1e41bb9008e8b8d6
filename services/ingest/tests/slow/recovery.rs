//! Events that a provider could not deliver.

use crate::support::provider::github::{GitHub, HOOK, MOVED_HOOK, TOKEN};
use crate::support::provider::stripe::Stripe;
use crate::support::recovery::{
    assert_recovers, minutes_ago, recover, recover_from, start, start_with, wait_for_events,
    wait_for_run,
};
use crate::support::{event_count, hub, ingest_on, ingest_with, launch, start_ingest};
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until, until_done};
use serde_json::json;
use time::Duration;

/// Waits for a periodic run, as if five minutes had passed.
async fn next_run(db: &TestDb) {
    db.execute(
        "update source_heads set last_received_at = last_received_at - interval '5 minutes'",
        &[],
    )
    .await;
    db.execute(
        "update redelivery_requests set requested_at = requested_at - interval '5 minutes'",
        &[],
    )
    .await;

    let due = "update recoveries set ran_at = null, not_before = null,
        checked_until = checked_until - interval '5 minutes'";
    db.execute(due, &[]).await;
    wait_for_run(db).await;
}

#[tokio::test]
async fn thousand_events_of_an_outage_arrive_once() {
    let provider = GitHub::start().await;
    let mut relay = start(&provider, "").await;
    for n in 0..20 {
        provider.send(&format!("before-{n}")).await;
    }
    let ran_before = "update recoveries set checked_until = now() - interval '10 minutes'";
    relay.db.execute(ran_before, &[]).await;

    // Every turn comes at once, as if a second had passed.
    let no_waiting = "create function no_waiting() returns trigger language plpgsql
            as 'begin new.reserved_at = now(); return new; end';
        create trigger no_waiting before update on redelivery_turns
            for each row execute function no_waiting()";
    let client = relay.db.client().await;
    client.batch_execute(no_waiting).await.expect("created");

    relay.ingest().signal(Signal::Term);
    relay.ingest().wait_exit(TIMEOUT).await;
    provider.deliver_to(None);
    for n in 0..1000 {
        provider.list(
            &format!("during-{n}"),
            minutes_ago(2) + Duration::milliseconds(120 * n),
            502,
        );
    }

    // Somebody else requests the same deliveries at the same time.
    provider.send_copies(2);
    relay.start(&[Program::Ingest]).await;
    provider.deliver_to(Some(relay.address(Program::Ingest)));

    // A second process takes turns with the first.
    let _second = launch(&relay.config, &relay.db.url_for("ingest"))
        .start_ready(TIMEOUT)
        .await;

    // Ingest asks at once, but sends only a thousand requests per run, some of them for the list.
    until_done(TIMEOUT, "the end of the first run", async || {
        let requested = provider.requested().len();
        if requested > 980 {
            Ok(())
        } else {
            Err(requested)
        }
    })
    .await;
    assert_eq!(recover(&relay, &["--since", "1h"]).await.code(), 0);

    wait_for_events(&relay, 1020).await;
    let row = relay
        .db
        .query_one(
            "select count(distinct provider_id), (select count(*) from replay_requests)
             from events",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, i64>(0), 1020);
    assert_eq!(row.get::<_, i64>(1), 0);
    assert!(
        provider.requested().values().all(|times| *times == 1),
        "{:?}",
        provider.requested()
    );
    assert!(
        provider
            .requested()
            .keys()
            .all(|guid| guid.starts_with("during-")),
        "{:?}",
        provider.requested()
    );
}

#[tokio::test]
async fn erased_event_is_neither_recovered_nor_stored_again_nor_redelivered() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.send("erased").await;
    relay
        .db
        .execute("select erase_events('{hub}', '{1}')", &[])
        .await;

    assert_recovers(
        &relay,
        &["--since", "2d"],
        "1 sent, 1 in the log, 0 requested again",
    )
    .await;

    // Only a duplicate after ten seconds requests a redelivery.
    relay.db.age_events("hub", "11 seconds").await;
    provider.send("erased").await;

    let counts = "select (select count(*) from events where source = 'hub'),
        (select count(*) from duplicates),
        (select count(*) from replay_requests)";
    let row = relay.db.query_one(counts, &[]).await;
    assert_eq!([0, 1, 2].map(|at| row.get::<_, i64>(at)), [1, 1, 0]);
}

#[tokio::test]
async fn unsigned_request_with_its_id_does_not_suppress_a_delivery() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;

    let forged = vec![("X-GitHub-Delivery".to_owned(), "missing".to_owned())];
    assert_eq!(relay.post_signed("hub", &forged, b"{}").await.status, 401);
    until(TIMEOUT, "the rejection", async || {
        relay
            .db
            .query("select from rejected_requests", &[])
            .await
            .len()
            == 1
    })
    .await;

    provider.list("missing", minutes_ago(0), 502);
    next_run(&relay.db).await;
    wait_for_events(&relay, 1).await;
}

#[tokio::test]
async fn command_fetches_delivered_stripe_events_that_the_log_has_lost_oldest_first() {
    let stripe = Stripe::start().await;
    let relay = start_with(&stripe.source()).await;
    let ids: Vec<String> = (0..250).map(|n| format!("evt_{n}")).collect();
    for (n, id) in (0..).zip(&ids) {
        stripe.fail(id, "invoice.paid", minutes_ago(60) + Duration::seconds(n));
    }
    stripe.mark_delivered();

    let fetched = recover_from(&relay, "pay", &["--since", "2h"]).await;
    assert_eq!(
        fetched.stdout.trim(),
        "250 sent, 0 in the log, 250 fetched",
        "{fetched:?}"
    );

    let stored = relay
        .db
        .query_one(
            "select array_agg(provider_id order by sequence) from events",
            &[],
        )
        .await;
    assert_eq!(stored.get::<_, Vec<String>>(0), ids);
}

#[tokio::test]
async fn event_is_requested_three_times_at_most_and_not_after_its_retention() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "    retention: 2h\n").await;
    provider.list("expired", minutes_ago(121), 502);
    provider.list("hopeless", minutes_ago(60), 502);

    // GitHub accepts the request, but the event never arrives.
    provider.send_copies(0);
    let requested = "2 sent, 0 in the log, 1 requested again, 1 older than the retention";
    assert_recovers(&relay, &["--since", "3h"], requested).await;

    // The last request waits until webhooks arrive again.
    let arriving =
        "update redelivery_requests set requested_at = requested_at - interval '1 minute';
        update source_heads set last_received_at = now()";
    for expected in [2, 3, 3] {
        relay
            .db
            .client()
            .await
            .batch_execute(arriving)
            .await
            .expect("updated");
        next_run(&relay.db).await;
        assert_eq!(provider.requested()["hopeless"], expected);
    }

    recover(&relay, &["--since", "3h"]).await.expect_success();
    assert_eq!(
        provider.requested(),
        [("hopeless".to_owned(), 4)].into(),
        "an operator can ask again"
    );
}

#[tokio::test]
async fn rate_limit_postpones_a_run_and_counts_no_attempt() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("missing", minutes_ago(60), 502);
    let attempts = format!("{HOOK}/deliveries/1/attempts");
    provider
        .api
        .respond(&attempts, Script::status(403).header("Retry-After", "3600"));

    let limited = recover(&relay, &["--since", "2h"]).await;
    assert_eq!(limited.code(), 0, "{limited:?}");
    assert!(
        limited.stderr.contains("no more requests for 3600 s"),
        "{limited:?}"
    );

    let requests = provider.api.requests().len();
    let limited = recover(&relay, &["--since", "2h"]).await;
    assert!(
        limited.stderr.contains("allows no more requests"),
        "{limited:?}"
    );
    assert_eq!(
        provider.api.requests().len(),
        requests,
        "the provider was not asked"
    );

    let row = relay
        .db
        .query_one(
            "select request_count, not arrived from redelivery_requests",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, i32>(0), 0);
    assert!(row.get::<_, bool>(1));

    // The run continues when the limit ends, without waiting for `every`.
    relay
        .db
        .execute("update recoveries set not_before = now()", &[])
        .await;
    provider.api.wait_for(requests + 1, TIMEOUT).await;
}

#[tokio::test]
async fn missing_permission_is_named_without_the_token() {
    let provider = GitHub::start().await;
    let addresses = "public_url: https://console.example\ningest_url: https://tunnel.example\n";
    let relay = start(&provider, addresses).await;
    let deliveries = format!("{HOOK}/deliveries");
    provider.api.respond(
        &deliveries,
        Script::status(403).body("Resource not accessible by token"),
    );

    let denied = recover(&relay, &[]).await;
    assert_eq!(denied.code(), 1, "{denied:?}");
    let problem = "403 Forbidden: the token needs the repository permission";
    assert!(denied.stderr.contains(problem), "{denied:?}");

    let event = relay
        .db
        .query_one(
            "select event_type, convert_from(body, 'UTF8') from events",
            &[],
        )
        .await;
    assert_eq!(event.get::<_, &str>(0), "recovery.failed");
    let body: &str = event.get(1);
    assert!(body.contains(problem));
    assert!(body.contains("https://console.example/"), "{body}");

    for text in [&denied.stderr, &relay.ingest().logs()] {
        assert!(!text.contains(TOKEN), "{text}");
    }
}

/// Otherwise, an event that came another way meanwhile would go to all receivers again.
#[tokio::test]
async fn requested_delivery_of_a_stored_event_is_an_ordinary_duplicate() {
    let relay = start_ingest().await;
    let send = async || {
        relay
            .post_signed("hub", &hub("d-1", b"{}"), b"{}")
            .await
            .text()
    };

    send().await;
    relay.db.age_events("hub", "11 seconds").await;

    let insert = "insert into redelivery_requests values ('hub', 'd-1', '1', now(), 1, now())";
    relay.db.execute(insert, &[]).await;
    assert_eq!(send().await, "already stored as 1\n");

    relay
        .db
        .execute(
            "update redelivery_requests set requested_at = now() - interval '31 minutes'",
            &[],
        )
        .await;
    assert_eq!(send().await, "already stored as 1, delivered again\n");
}

#[tokio::test]
async fn hanging_api_delays_neither_events_nor_the_shutdown() {
    let provider = GitHub::start().await;
    provider
        .api
        .respond(&format!("{HOOK}/deliveries"), Script::hang());
    let relay = ingest_with(&format!("sources:\n{}", provider.source())).await;
    provider.deliver_to(Some(relay.address(Program::Ingest)));
    provider.api.wait_for(1, TIMEOUT).await;

    provider.send("d-1").await;
    assert_eq!(event_count(&relay, "hub").await, 1);

    relay.ingest().signal(Signal::Term);
    assert!(relay.ingest().wait_exit(TIMEOUT).await.success());
}

#[tokio::test]
async fn webhooks_of_organizations_and_apps_are_recovered() {
    let key = include_str!("../../src/recover/test-key.pem");
    for owner in [
        format!("organization: acme, hook: 7, token: {TOKEN}"),
        format!("app: 12, key: {key:?}"),
    ] {
        let provider = GitHub::start().await;
        let repository = format!("repository: acme/shop, hook: 7, token: {TOKEN}");
        let relay = start_with(&provider.source().replace(&repository, &owner)).await;
        provider.deliver_to(Some(relay.address(Program::Ingest)));
        provider.list("missing", minutes_ago(60), 502);

        assert_recovers(&relay, &[], "1 sent, 0 in the log, 1 requested again").await;
        wait_for_events(&relay, 1).await;

        let request = provider.api.requests().pop().expect("a request");
        assert!(!request.path().starts_with(HOOK));
        assert_eq!(request.header("content-length"), Some("0"));
    }
}

/// The proxy in front of ingest is down, while ingest can reach GitHub.
#[tokio::test]
async fn last_request_waits_until_webhooks_arrive_again() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.send_copies(0);
    provider.list("missing", minutes_ago(1), 502);

    for requested in [1, 2, 2, 2] {
        next_run(&relay.db).await;
        assert_eq!(provider.requested()["missing"], requested);
    }

    provider.send_copies(1);
    provider.send("after-the-outage").await;
    next_run(&relay.db).await;
    wait_for_events(&relay, 2).await;
}

#[tokio::test]
async fn delivery_whose_request_always_fails_blocks_no_others() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("broken", minutes_ago(2), 502);
    provider.list("missing", minutes_ago(1), 502);
    provider.api.respond(
        &format!("{HOOK}/deliveries/1/attempts"),
        Script::status(500),
    );

    next_run(&relay.db).await;
    next_run(&relay.db).await;
    assert_eq!(provider.requested().get("missing"), Some(&1));

    // The pause after a failure is not a rate limit.
    let counted = recover(&relay, &["--dry-run"]).await;
    assert!(counted.stdout.starts_with("2 sent"), "{counted:?}");
}

#[tokio::test]
async fn token_that_can_only_read_is_reported_and_uses_up_no_request() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("missing", minutes_ago(1), 502);
    provider.api.respond(
        &format!("{HOOK}/deliveries/1/attempts"),
        Script::status(404),
    );

    let denied = recover(&relay, &[]).await;
    assert!(denied.stderr.contains("(read and write)"), "{denied:?}");
    let row = relay
        .db
        .query_one("select request_count from redelivery_requests", &[])
        .await;
    assert_eq!(row.get::<_, i32>(0), 0);
}

#[tokio::test]
async fn list_continues_at_the_page_that_failed() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    let first = Script::status(200)
        .header("Link", "<http://localhost/?cursor=two>; rel=\"next\"")
        .body("[]");
    provider.api.respond_in_turn(
        &format!("{HOOK}/deliveries"),
        [first, Script::status(502), Script::status(502)],
    );

    next_run(&relay.db).await;
    next_run(&relay.db).await;

    let last_request = provider.api.requests().pop().expect("a request");
    assert!(last_request.target().ends_with("cursor=two"));
}

#[tokio::test]
async fn redelivery_of_an_older_event_is_not_missing() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.send("d-1").await;
    relay.db.age_events("hub", "5 hours").await;

    assert_recovers(&relay, &[], "1 sent, 1 in the log, 0 requested again").await;
}

#[tokio::test]
async fn periodic_run_reports_what_it_does_not_request() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("rejected", minutes_ago(1), 401);

    next_run(&relay.db).await;

    let sql = "select convert_from(body, 'UTF8') from events where event_type = 'recovery.skipped'";
    let event = until(TIMEOUT, "the report", async || {
        relay.db.query(sql, &[]).await.pop()
    })
    .await;
    assert!(event.get::<_, &str>(0).contains("\"rejected\": 1"));
}

/// A refused request adds nothing to GitHub's list, so later runs no longer see the delivery there.
#[tokio::test]
async fn delivery_that_the_provider_refuses_to_repeat_is_reported() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("refused", minutes_ago(1), 502);
    provider.api.respond(
        &format!("{HOOK}/deliveries/1/attempts"),
        Script::status(422),
    );

    next_run(&relay.db).await;
    let forget_list = Script::status(200).body("[]");
    provider
        .api
        .respond(&format!("{HOOK}/deliveries"), forget_list);
    next_run(&relay.db).await;
    provider.send("lets-the-last-request-go").await;
    next_run(&relay.db).await;

    let reports = "select count(*) from events
        where event_type = 'recovery.skipped' and convert_from(body, 'UTF8') like '%\"abandoned\": 1%'";
    let requests = "select request_count from redelivery_requests";
    relay.db.wait_for(requests, "3").await;
    relay.db.wait_for(reports, "0").await;

    next_run(&relay.db).await;
    relay.db.wait_for(reports, "1").await;
}

/// A transaction pooler would take and release the lock in different sessions.
#[tokio::test]
async fn recovery_uses_the_direct_connection() {
    let provider = GitHub::start().await;
    let db = TestDb::create().await;
    let yaml = format!(
        "listen_database_url: '{}'\nsources:\n{}",
        db.url(),
        provider.source()
    );
    let url = db.url_for("ingest");

    let relay = ingest_on(db, &url, &yaml).await;
    wait_for_run(&relay.db).await;

    let sql = "select usename = session_user from pg_stat_activity
        where datname = current_database() and application_name = 'hooks-ingest recover'";
    assert!(relay.db.query_one(sql, &[]).await.get::<_, bool>(0));
}

#[tokio::test]
async fn missed_stripe_events_arrive_once_while_stripe_retries() {
    let stripe = Stripe::start().await;
    let relay = start_with(&stripe.source()).await;
    // Stripe lists 100 events on a page.
    let events = hooks_testkit::small_or_full(250, 1000);
    for n in 0..events {
        stripe.fail(&format!("evt_{n}"), "invoice.paid", minutes_ago(2));
    }

    relay
        .db
        .execute(
            "update recoveries set ran_at = null, checked_until = now() - interval '1 hour'",
            &[],
        )
        .await;
    until(TIMEOUT, "the first fetched event", async || {
        event_count(&relay, "pay").await > 0
    })
    .await;
    stripe.retry(relay.address(Program::Ingest)).await;
    wait_for_run(&relay.db).await;

    let row = relay
        .db
        .query_one(
            "select count(*), count(distinct provider_id) from events",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, i64>(0), events);
    assert_eq!(row.get::<_, i64>(1), events);
}

fn endpoint(host: &str) -> serde_json::Value {
    json!({"id": host, "url": format!("https://{host}/ingest/pay"), "enabled_events": []})
}

#[tokio::test]
async fn two_stripe_endpoints_with_the_same_path_need_an_id() {
    let stripe = Stripe::start().await;
    let list = json!({"data": [endpoint("staging"), endpoint("production")], "has_more": false});
    stripe.api.respond(
        "/v1/webhook_endpoints",
        Script::status(200).body(list.to_string()),
    );

    let output = recover_from(&start_with(&stripe.source()).await, "pay", &[]).await;

    assert!(
        output.stderr.contains("has 2 webhook endpoints"),
        "{output:?}"
    );
}

#[tokio::test]
async fn events_of_the_platform_are_not_stored_for_a_connect_endpoint() {
    let stripe = Stripe::start().await;
    let mut connect = endpoint("we_connect");
    connect["application"] = "ca_1".into();
    connect["enabled_events"] = json!(["*"]);
    let list = json!({"data": [connect], "has_more": false});
    stripe.api.respond(
        "/v1/webhook_endpoints",
        Script::status(200).body(list.to_string()),
    );
    stripe.fail("evt_of_the_platform", "invoice.paid", minutes_ago(2));
    let relay = start_with(&stripe.source()).await;

    next_run(&relay.db).await;
    let output = recover_from(&relay, "pay", &[]).await;

    assert_eq!(output.code(), 1, "{output:?}");
    assert!(output.stderr.contains("Connect application"), "{output:?}");
    assert_eq!(event_count(&relay, "pay").await, 0);
    let alerts = "select count(*) from events where event_type = 'recovery.failed'";
    relay.db.wait_for(alerts, "1").await;
}

#[tokio::test]
async fn stripe_gets_two_reads_an_hour() {
    let stripe = Stripe::start().await;
    let github = GitHub::start().await;
    let relay = ingest_with(&format!("sources:\n{}{}", stripe.source(), github.source())).await;
    let checked = "select count(*) from recoveries where ran_at > now() - interval '30 minutes'";
    relay.db.wait_for(checked, "2").await;

    // GitHub's checks show that ingest has looked for due sources since.
    let earlier = "update recoveries set ran_at = now() - interval '55 minutes'";
    for _ in 0..2 {
        relay.db.execute(earlier, &[]).await;
        relay.db.wait_for(checked, "1").await;
    }
    assert_eq!(stripe.api.requests().len(), 2);

    let due = "update recoveries set ran_at = now() - interval '1 hour'";
    relay.db.execute(due, &[]).await;
    relay.db.wait_for(checked, "2").await;
    assert_eq!(stripe.api.requests().len(), 4);
}

#[tokio::test]
async fn automatic_check_reports_events_in_another_api_version_once() {
    let stripe = Stripe::start().await;
    let relay = start_with(&stripe.source()).await;
    stripe.fail("evt_old", "invoice.paid", minutes_ago(2));
    stripe.use_older_version();
    stripe.fail("evt_new", "invoice.paid", minutes_ago(2));

    next_run(&relay.db).await;
    next_run(&relay.db).await;

    let sql = "select convert_from(body, 'UTF8') from events
        where event_type = 'recovery.other_version'";
    let alert: String = relay.db.query_one(sql, &[]).await.get(0);
    let text = "1 event that Stripe returns in another API version";
    assert!(alert.contains(text), "{alert}");
    assert_eq!(event_count(&relay, "pay").await, 2);
}

#[tokio::test]
async fn sources_and_processes_take_turns_with_a_second_between_redeliveries() {
    let provider = GitHub::start().await;
    provider.send_copies(0);
    let other = provider.source().replace("hub:", "other:");
    let relay = ingest_with(&format!("sources:\n{}{other}", provider.source())).await;
    let _second = launch(&relay.config, &relay.db.url_for("ingest"))
        .start_ready(TIMEOUT)
        .await;
    let checked = "select count(*) from recoveries where ran_at is not null";
    relay.db.wait_for(checked, "2").await;
    for n in 0..3 {
        provider.list(&format!("missing-{n}"), minutes_ago(60), 502);
    }

    let began = std::time::Instant::now();
    let (first, second) = tokio::join!(recover(&relay, &[]), recover_from(&relay, "other", &[]));

    for output in [first, second] {
        assert!(output.stdout.contains("3 requested again"), "{output:?}");
    }
    // A slow machine can only make this longer.
    assert!(began.elapsed().as_secs() >= 5, "{:?}", began.elapsed());
}

#[tokio::test]
async fn long_run_makes_way_for_an_operator_and_continues() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    for n in 0..300 {
        provider.list(&format!("missing-{n}"), minutes_ago(1), 502);
    }
    let due = "update recoveries set ran_at = null, checked_until = now() - interval '1 hour'";
    relay.db.execute(due, &[]).await;
    let more_than = async |count: usize| {
        let has_more = async || provider.requested().len() > count;
        until(TIMEOUT, "a request for a redelivery", has_more).await;
    };
    more_than(0).await;

    let counted = recover(&relay, &["--dry-run"]).await;

    assert!(counted.stdout.starts_with("300 sent"), "{counted:?}");
    more_than(provider.requested().len()).await;
}

#[tokio::test]
async fn pauses_grow_while_the_rate_limit_lasts() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    let limited = Script::status(403).body("You have exceeded a secondary rate limit");
    provider.api.respond(HOOK, limited.clone());
    provider.api.clear();
    let minutes = "select round(extract(epoch from not_before - ran_at) / 60)::int from recoveries";

    for expected in ["1", "2", "4"] {
        next_run(&relay.db).await;
        relay.db.wait_for(minutes, expected).await;
    }
    assert_eq!(
        provider.api.requests().len(),
        3,
        "no request follows a limit"
    );

    // After a run without a limit, the pauses begin again.
    provider.api.respond(HOOK, Script::status(200).body("{}"));
    next_run(&relay.db).await;
    provider.api.respond(HOOK, limited);
    next_run(&relay.db).await;
    relay.db.wait_for(minutes, "1").await;
}

#[tokio::test]
async fn renamed_repository_is_recovered() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    provider.list("missing", minutes_ago(60), 502);
    provider.move_to(provider.api.url(""));

    assert_recovers(&relay, &[], "1 sent, 0 in the log, 1 requested again").await;

    wait_for_events(&relay, 1).await;
    let request = provider.api.requests().pop().expect("a request");
    assert!(request.path().starts_with(MOVED_HOOK));
    assert_eq!(provider.requested()["missing"], 1, "it went straight there");
}

#[tokio::test]
async fn redirect_is_not_followed_to_another_origin_or_in_a_circle() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    let elsewhere = Receiver::start().await;
    provider.move_to(elsewhere.url(""));

    let output = recover(&relay, &[]).await;
    assert!(output.stderr.contains("redirects to"), "{output:?}");
    assert_eq!(elsewhere.connections(), 0);

    let deliveries = format!("{HOOK}/deliveries");
    let circle = Script::status(301).header("Location", &deliveries);
    provider.api.respond(&deliveries, circle);
    let output = recover(&relay, &[]).await;
    assert!(output.stderr.contains("more than 5 times"), "{output:?}");
}

#[tokio::test]
async fn delivery_is_missing_although_another_webhook_has_sent_its_event() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    for (guid, status) in [("failed", 502), ("sent-to-an-earlier-url", 200)] {
        relay
            .post_signed("hub/other", &hub(guid, b"{}"), b"{}")
            .await;
        provider.list(guid, minutes_ago(1), status);
    }

    let requested = "2 sent, 1 in the log, 1 requested again";
    assert_recovers(&relay, &["--since", "1h"], requested).await;

    wait_for_events(&relay, 3).await;
}

#[tokio::test]
async fn stripe_events_in_another_api_version_are_fetched_with_a_warning() {
    let stripe = Stripe::start().await;
    let relay = start_with(&stripe.source()).await;
    stripe.fail("evt_old", "invoice.paid", minutes_ago(60));
    stripe.use_older_version();
    stripe.fail("evt_new", "invoice.paid", minutes_ago(50));

    let output = recover_from(&relay, "pay", &["--since", "2h"]).await;

    assert!(output.stdout.contains("2 fetched"), "{output:?}");
    let warning = "1 of the missing events in another API version";
    assert!(output.stderr.contains(warning), "{output:?}");
}

//! Tests the list of problems in states that are hard to hold with running services.

use crate::support::overview::subscribe_all;
use crate::support::problems::{problems, with_subscriptions};
use crate::support::test_app::{As, Stored, TestApp};
use std::time::Instant;

/// Gives `alpha-1` a delivery that has failed with 500, and waits for its retry.
const STUCK: &str = "with delivery as (
        insert into deliveries (id, subscription_id, source, sequence, received_at, state,
            attempts, cycle_attempts, next_attempt_at)
        values ('dlv_1', 'sub_alpha1', 'alpha', 1, now(), 'pending', 1, 1, now() + '1 hour'))
    insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
        status, url, worker, late)
    values ('dlv_1', 1, gen_random_uuid(), now() - interval '29 minutes', 5, 'http_error',
        500, '', 'w', false)";

#[tokio::test]
async fn stuck_delivery_is_a_problem_until_it_succeeds() {
    let (app, member) = with_subscriptions(1).await;
    let retried = "update deliveries set cycle_attempts = 0, next_attempt_at = now()";
    let in_flight = "update deliveries set state = 'processing', claim_token = gen_random_uuid(),
        claim_expires_at = now() + '1 hour'";

    for sql in [STUCK, retried, in_flight] {
        app.db.execute(sql, &[]).await;
        assert_eq!(
            problems(&app, &member, "").await,
            "alpha-1 retrying warning"
        );
        for path in [
            "/",
            "/subscriptions",
            "/subscriptions/sub_alpha1",
            "/sources/alpha",
        ] {
            let page = app.get(As::Browser(&member), path).await.text();
            assert!(page.contains("alpha/1 has been failing"), "{path}: {page}");
        }
    }

    // Now it is the replay of an event that has arrived before.
    app.db
        .execute("update attempts set outcome = 'succeeded'", &[])
        .await;
    assert_eq!(problems(&app, &member, "").await, "");
}

#[tokio::test]
async fn server_errors_count_as_overload_only_if_other_events_wait() {
    let (app, member) = with_subscriptions(1).await;
    let shrink = "update subscription_cursors
        set cursor = 1, window_size = 1, window_reason = 'server_errors' where source = 'alpha'";
    app.db.execute(STUCK, &[]).await;
    app.db.execute(shrink, &[]).await;
    assert_eq!(
        problems(&app, &member, "").await,
        "alpha-1 retrying warning"
    );

    let events = [Stored::with_body(b"{}"), Stored::with_body(b"{}")];
    app.store("alpha", "1 second", &events).await;

    let listed = problems(&app, &member, "").await;
    assert!(listed.contains("alpha-1 backing_off"), "{listed}");
}

#[tokio::test]
async fn problems_come_first_at_any_size() {
    let total: i32 = hooks_testkit::size("HOOKS_TEST_SUBSCRIPTIONS", 200);
    let (app, member) = with_subscriptions(total / 2).await;
    let ada = app.sign_in("ada@example.com").await;
    for sql in [
        "update subscription_cursors set state = 'disabled' where subscription_id = 'sub_alpha99'",
        "analyze subscriptions, subscription_cursors",
    ] {
        app.db.execute(sql, &[]).await;
    }

    for caller in [&ada, &member] {
        for path in ["/", "/subscriptions", "/sources/alpha"] {
            let started = Instant::now();
            let page = app.get(As::Browser(caller), path).await.text();
            println!("{path}: {:?}", started.elapsed());
            let mark = if path == "/" { "problem" } else { "badge" };
            assert!(
                page.contains(&format!("data-{mark}=\"disabled\"")),
                "{page}"
            );
        }
    }

    let second = app
        .get(As::Browser(&member), "/subscriptions?page=2")
        .await
        .text();
    // The random token could contain any short word.
    let second = second.replace(&member.csrf, "");
    assert!(
        second.contains("51 to 100 of")
            && !second.contains(">alpha-99<")
            && !second.contains("beta"),
        "{second}"
    );
}

#[tokio::test]
async fn paused_source_alerts_once_at_any_size() {
    let total: i32 = hooks_testkit::size("HOOKS_TEST_SUBSCRIPTIONS", 200);
    let (app, _) = with_subscriptions(0).await;
    print_evaluation_time(&app, "idle").await;

    subscribe_all(&app, "values ('alpha')", total, "active").await;
    app.db
        .execute("analyze subscriptions, subscription_cursors", &[])
        .await;
    print_evaluation_time(&app, &format!("{total} subscriptions")).await;

    for sql in [
        "select ensure_events_partition((now() at time zone 'UTC')::date)",
        "insert into sources (name, paused) values ('alpha', true)
         on conflict (name) do update set paused = true",
        "update subscription_cursors set cursor = 0",
    ] {
        app.db.execute(sql, &[]).await;
    }
    print_evaluation_time(&app, "all of them with a backlog").await;

    let alerts = "select count(*) from events
        where source = 'hooks.system' and encode(body, 'escape') like '%Source alpha%is paused%'";
    app.db.wait_for_alerts(alerts, "1").await;
}

async fn print_evaluation_time(app: &TestApp, situation: &str) {
    app.db.evaluate_alerts(1).await;
    let sql = "select (evaluated_at - started_at)::text from alert_evaluation";
    let time: String = app.db.query_one(sql, &[]).await.get(0);
    println!("an evaluation, {situation}: {time}");
}

//! The plots count every attempt once (docs/design/search-and-reports.md#attempt-totals).

use crate::support::attempt_totals::wait_for_total;
use crate::support::{PUSHING, shop_relay};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::sync::atomic::{AtomicUsize, Ordering};

async fn store(relay: &Relay, events: i64) {
    relay.db.append_copies(&NewEvent::of("shop"), events).await;
    relay.db.execute("notify hooks, 'shop'", &[]).await;
}

/// Waits until at least `count` deliveries have ended. Each thousand has its own time limit.
async fn wait_for_finished(relay: &Relay, count: i64) {
    let sql = "select count(completed_at) from deliveries";
    for step in (0..count).step_by(1_000).chain([count]) {
        until(TIMEOUT, "deliveries to end", async || {
            relay.db.query_one(sql, &[]).await.get::<_, i64>(0) >= step
        })
        .await;
    }
}

async fn stop(worker: &Service) {
    worker.signal(Signal::Term);
    assert!(worker.wait_exit(TIMEOUT).await.success());
    assert!(!worker.logs().contains("deadlock"), "{}", worker.logs());
}

/// Asserts that the overview and each subscription plot the stored attempts, in every period.
async fn assert_plots_equal_attempts(relay: &Relay) {
    let sql = "select coalesce('/subscriptions/' || subscription_id, '/'),
            format('Attempts: %s succeeded %s failed',
                count(*) filter (where outcome = 'succeeded'),
                count(*) filter (where outcome <> 'succeeded'))
        from attempts join deliveries on id = delivery_id
        group by rollup (subscription_id)";

    for row in relay.db.query(sql, &[]).await {
        let path: &str = row.get(0);
        let expected: &str = row.get(1);
        for span in ["hour", "day", "week"] {
            let page = relay.get(ADMIN, &format!("{path}?span={span}")).await;
            let text = page.text().replace(',', "");
            assert!(text.contains(expected), "{expected}: {text}");
        }
    }
}

#[tokio::test]
async fn totals_equal_the_attempts_at_any_size() {
    let deliveries: i64 = hooks_testkit::size("HOOKS_TEST_DELIVERIES", 640);
    // Four subscriptions get the events, half before a worker restarts and half after.
    let events_per_half = deliveries / 8;
    let relay = shop_relay().start(&PUSHING).await;
    let requests = AtomicUsize::new(0);
    relay.receiver.respond_elsewhere_with(move |_| {
        let fails = requests.fetch_add(1, Ordering::Relaxed) % 50 == 49;
        Script::status(if fails { 400 } else { 200 })
    });
    for name in ["a", "b", "c", "d"] {
        relay
            .add_subscription("shop", name, &["--retry", "1s"])
            .await;
    }

    let launch = async || relay.launch(Program::PushWorker).start_ready(TIMEOUT).await;
    let second = launch().await;
    let third = launch().await;

    store(&relay, events_per_half).await;
    wait_for_finished(&relay, events_per_half).await;
    stop(relay.worker()).await;
    let restarted = launch().await;
    store(&relay, events_per_half).await;
    wait_for_finished(&relay, events_per_half * 8).await;

    tokio::join!(stop(&second), stop(&third), stop(&restarted));
    assert_plots_equal_attempts(&relay).await;
}

#[tokio::test]
async fn batch_with_an_unknown_outcome_counts_once() {
    let db = TestDb::create().await;
    let proxy = Proxy::to(db.cluster().address()).await;
    let relay = shop_relay()
        .database_via(db, |url| proxy.url(url))
        .start(&PUSHING)
        .await;
    relay.add_subscription("shop", "app", &[]).await;

    for cut in [Cut::Before, Cut::AfterResponse] {
        let trip = proxy.cut_when(At::statement("store::ADD_TOTALS"), cut);
        store(&relay, 1).await;
        trip.wait(TIMEOUT).await;
    }
    store(&relay, 5).await;
    wait_for_finished(&relay, 7).await;

    stop(relay.worker()).await;
    assert_plots_equal_attempts(&relay).await;
}

#[tokio::test]
async fn locked_totals_delay_no_delivery() {
    let relay = shop_relay().start(&PUSHING).await;
    relay.add_subscription("shop", "app", &[]).await;
    let blocker = relay.db.client().await;
    blocker
        .batch_execute("begin; lock attempt_totals")
        .await
        .expect("a lock");

    store(&relay, 1).await;
    let is_waiting = "select count(*) > 0 from pg_stat_activity
        where datname = current_database() and wait_event_type = 'Lock'
            and query like '/* store::ADD_TOTALS */%'";
    relay.db.wait_for(is_waiting, "true").await;
    store(&relay, 2).await;
    wait_for_finished(&relay, 3).await;

    blocker.batch_execute("commit").await.expect("a commit");
    wait_for_total(&relay, 3).await;
}

#[tokio::test]
async fn bar_leads_to_its_event_behind_thousands_of_newer_deliveries() {
    let relay = shop_relay().start(&PUSHING).await;
    relay.add_subscription("shop", "app", &[]).await;
    store(&relay, 1).await;
    wait_for_finished(&relay, 1).await;
    stop(relay.worker()).await;

    let sql = "select '/subscriptions/' || subscription_id from deliveries";
    let row = relay.db.query_one(sql, &[]).await;
    let newer = "insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, completed_at)
        select 'dlv_z' || n, subscription_id, source, sequence + n, now(), state, now()
        from deliveries, generate_series(1, 3000) n";
    relay.db.execute(newer, &[]).await;

    for path in ["/", row.get(0)] {
        let page = relay.get(ADMIN, path).await.text();
        let (_, slots) = page.split_once("class=\"slots\"").expect("a plot");
        let link = slots.split('"').nth(1).expect("a link");

        let list = relay.get(ADMIN, &link.replace("&amp;", "&")).await.text();
        assert!(list.contains("id=\"event-shop-1\""), "{link}: {list}");
    }
}

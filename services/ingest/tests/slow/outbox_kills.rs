//! The outbox loses and repeats nothing while ingest or the application is killed, or while its
//! partitions take turns.

use crate::support::launch;
use crate::support::outbox::{application, may_publish, start, wait_empty, yaml};
use futures_util::future::join_all;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::{TIMEOUT, until};
use rand::Rng;

/// How often the application is killed. `.ci/run full_size` sets `HOOKS_TEST_KILLS` to 200.
const KILLS: usize = 24;

/// The process that moves events is killed again and again, and another one continues. Each time,
/// the partitions take turns.
#[tokio::test]
async fn events_are_moved_once_and_in_order_while_ingest_is_killed() {
    let relay_db = TestDb::create().await;
    let app = application(&relay_db).await;
    let config = ConfigFile::write(&yaml(&app));
    let url = relay_db.url_for("ingest");
    let mut moving = launch(&config, &url).start_ready(TIMEOUT).await;
    may_publish(&app, 1).await;

    let client = app.client().await;
    let count = async || {
        relay_db
            .query_one("select count(*) from events", &[])
            .await
            .get::<_, i64>(0)
    };

    let mut published = 0;
    for _ in 0..4 {
        let next = launch(&config, &url).start_ready(TIMEOUT).await;
        let sql = "select count(hooks.publish('shop', 'a', to_jsonb(n)))
            from generate_series($1::bigint, $1 + 2999) n";
        client
            .query_one(sql, &[&published])
            .await
            .expect("published");
        published += 3000;
        until(TIMEOUT, "some events", async || {
            count().await > published - 3000
        })
        .await;

        moving.signal(Signal::Kill);
        moving.wait_exit(TIMEOUT).await;
        moving = next;
    }

    wait_empty(&app).await;
    assert_eq!(count().await, published);
    let in_order = "select bool_and(convert_from(body, 'UTF8')::bigint = sequence - 1) from events";
    assert!(relay_db.query_one(in_order, &[]).await.get::<_, bool>(0));
}

/// An old snapshot keeps deleted rows alive, but not their partition.
#[tokio::test]
async fn partitions_take_turns_without_losing_events() {
    let relay_db = TestDb::create().await;
    let sizes = "select pg_table_size('hooks.outbox_1'), pg_table_size('hooks.outbox_2')";
    let app = application(&relay_db).await;
    app.execute(
        "insert into hooks.publish_sources values ('shop', 'public', 1000)",
        &[],
    )
    .await;

    let client = app.client().await;
    let turn = async || {
        client
            .query_one("select hooks.take_turn()", &[])
            .await
            .map(|row| row.get::<_, bool>(0))
    };

    let old = app.client().await;
    old.batch_execute("begin isolation level repeatable read; select 1 from orders")
        .await
        .expect("a snapshot");
    let empty: i64 = app.query_one(sizes, &[]).await.get(0);

    let fill = "select count(hooks.publish('shop', 'a', '1')) from generate_series(1, 1000)";
    client.query_one(fill, &[]).await.expect("published");
    assert!(turn().await.expect("the second partition is empty"));
    assert!(!turn().await.expect("the first partition has events"));

    app.execute("delete from hooks.outbox", &[]).await;
    client
        .batch_execute("vacuum hooks.outbox")
        .await
        .expect("vacuum");
    assert!(
        app.query_one(sizes, &[]).await.get::<_, i64>(0) > empty,
        "the old snapshot keeps the rows"
    );

    // A transaction that has published to the partition, and is still open, keeps it.
    let open = app.client().await;
    open.batch_execute(
        "begin; insert into hooks.outbox
            (turn, event_id, source, event_type, content_type, headers, body)
        values (1, 'late', 'shop', 'a', 'a', '{}', '')",
    )
    .await
    .expect("published");
    let code = turn()
        .await
        .expect_err("in use")
        .code()
        .map(|code| code.code().to_owned());
    assert_eq!(code.as_deref(), Some("55P03"));

    open.batch_execute("commit").await.expect("commit");
    assert!(!turn().await.expect("the late event is seen"));

    app.execute("delete from hooks.outbox", &[]).await;
    assert!(turn().await.expect("empty again"));
    assert_eq!(app.query_one(sizes, &[]).await.get::<_, i64>(0), empty);
}

/// Starts the application, and kills it after a random number of orders.
async fn run_and_kill(shop: &Launch) {
    let orders = rand::rng().random_range(0..8);
    let victim = shop.start();
    until(TIMEOUT, "orders", async || {
        victim.logs().lines().count() >= orders
    })
    .await;

    victim.signal(Signal::Kill);
    victim.wait_exit(TIMEOUT).await;
}

/// `examples/shop.rs` is killed at any point of its transactions, mostly between two statements.
#[tokio::test]
async fn killed_application_leaves_exactly_one_event_per_order_at_any_size() {
    let (relay, app) = start().await;
    let kills = hooks_testkit::size("HOOKS_TEST_KILLS", KILLS);
    let shop = Launch::binary("shop")
        .arg("1000000")
        .env("DATABASE_URL", app.url());

    for begun in (0..kills).step_by(8) {
        join_all((begun..kills.min(begun + 8)).map(|_| run_and_kill(&shop))).await;
    }

    let sessions = "select count(*) from pg_stat_activity
         where datname = current_database() and query like '%orders%'
        and pid <> pg_backend_pid()";
    until(TIMEOUT, "the victims' sessions to end", async || {
        app.query_one(sessions, &[]).await.get::<_, i64>(0) == 0
    })
    .await;
    wait_empty(&app).await;

    let orders: Vec<i64> = app
        .query("select id from orders order by id", &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect();
    let sql = "select (convert_from(body, 'UTF8')::jsonb ->> 'id')::bigint from events
        where source = 'shop' order by 1";
    let events: Vec<i64> = relay
        .db
        .query(sql, &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect();
    let begun: i64 = app
        .query_one("select last_value from orders_id_seq", &[])
        .await
        .get(0);

    println!(
        "{kills} kills: {begun} orders begun, {} committed, {} events",
        orders.len(),
        events.len()
    );
    assert!(
        orders == events,
        "{} orders, {} events",
        orders.len(),
        events.len()
    );
    assert!(
        (orders.len() as i64) < begun,
        "no application was killed within a transaction"
    );
}

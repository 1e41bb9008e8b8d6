//! If the database hangs, is down or is read-only, ingest responds with 503 in time and recovers
//! without a restart.

use crate::support::outages::{
    DEADLINE, assert_unavailable, impatient_ingest_on, resend, send, wait_for_outage,
    wait_for_readyz,
};
use crate::support::{SOURCES, event_count, hub, ingest_on, post, store_plain};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_ingest::dependencies::Dependencies;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, connect};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::exchange;
use hooks_testkit::pg::{Cluster, ClusterOptions, StopMode};
use hooks_testkit::proxy::{At, Direction, Proxy};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

async fn behind_a_proxy() -> (Relay, Proxy) {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    (impatient_ingest_on(db, &through).await, proxy)
}

#[tokio::test]
async fn blackholed_connection_causes_503_and_is_replaced() {
    let (relay, proxy) = behind_a_proxy().await;
    resend(&relay, "before").await;

    proxy.blackhole().await;
    assert_unavailable(&relay, "during").await;
    assert_unavailable(&relay, "during, later").await;
    wait_for_outage(&relay, "database: ").await;

    // The old connections stay dead, as after a failover to another server.
    proxy.cut().await;
    proxy.pass().await;
    resend(&relay, "during").await;
    resend(&relay, "during, later").await;
    relay.ingest().wait_ready(TIMEOUT).await;
    assert_eq!(event_count(&relay, "plain").await, 3);
}

/// The connection hangs at each statement that a writer sends.
#[tokio::test]
async fn writer_recovers_from_a_hang_in_any_statement() {
    for (statement, holds_locks) in [
        ("begin", false),
        ("store::LOCK_HEADS", false),
        ("store::APPEND", true),
        ("commit", true),
        ("store::DIAGNOSE", false),
        ("store::RAISE_HEADS", false),
    ] {
        let (relay, proxy) = behind_a_proxy().await;
        // Makes append return no rows, so that the writer looks for the cause and repairs it.
        relay
            .db
            .execute("update log_state set timeline = 'another'", &[])
            .await;

        let trip = proxy.pause_when(At::statement(statement), Gate::closed());
        let response = send(&relay, "d").await;
        assert!(
            matches!(response.status, 202 | 503),
            "{statement}: {}",
            response.status
        );
        // On a busy machine, the 503 can come before the writer has reached the statement.
        trip.wait(TIMEOUT).await;
        assert_eq!(trip.fired(), 1, "{statement}");

        if holds_locks {
            // The server holds the locks until it notices the dead connection. Cut it to speed that
            // up.
            proxy.cut().await;
        }
        resend(&relay, "d").await;
        assert_eq!(event_count(&relay, "plain").await, 1, "{statement}");
    }
}

#[tokio::test]
async fn stopped_database_causes_503_until_it_is_back() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("ingest");
    let relay = impatient_ingest_on(db, &url).await;

    cluster.stop(StopMode::Fast).await;
    assert_unavailable(&relay, "during").await;
    wait_for_outage(&relay, "database: ").await;

    cluster.start_again().await;
    assert_eq!(resend(&relay, "during").await, 1);
    relay.ingest().wait_ready(TIMEOUT).await;
}

#[tokio::test]
async fn read_only_database_causes_503_without_a_connection_storm() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    let relay = impatient_ingest_on(db, &through).await;
    resend(&relay, "before").await;

    let admin = cluster.superuser_client("postgres").await;
    let set = async |value: &str| {
        let alter = format!("alter system set default_transaction_read_only = {value}");
        admin.batch_execute(&alter).await.expect("alter system");
        admin
            .execute("select pg_reload_conf()", &[])
            .await
            .expect("reload");
    };

    set("on").await;
    wait_for_outage(&relay, "read-only").await;

    let connections = proxy.accepted();
    assert_unavailable(&relay, "during").await;
    assert_unavailable(&relay, "during, later").await;
    let opened = proxy.accepted() - connections;
    assert!(opened < 60, "{opened} connections in {:?}", DEADLINE * 2);

    admin
        .batch_execute("set default_transaction_read_only = off")
        .await
        .expect("set");
    set("off").await;
    resend(&relay, "during, later").await;
    relay.ingest().wait_ready(TIMEOUT).await;
    assert_eq!(
        event_count(&relay, "plain").await,
        3,
        "the held event came first"
    );
}

/// Opening a connection takes far longer than the oldest waiting request has left.
#[tokio::test]
async fn ingest_recovers_under_steady_traffic_although_connecting_is_slow() {
    let (relay, proxy) = behind_a_proxy().await;
    proxy.refuse().await;
    proxy.cut().await;
    proxy.delay_by(Duration::from_millis(40));

    let (responses, mut statuses) = tokio::sync::mpsc::unbounded_channel();
    let address = relay.address(Program::Ingest);
    let mut sent = 0;
    let sending = async {
        loop {
            let request = post("hub", &hub(&sent.to_string(), b"{}"), b"{}");
            let responses = responses.clone();
            tokio::spawn(async move { responses.send(exchange(address, &request).await.status) });
            sent += 1;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };

    let recovering = async {
        for _ in 0..10 {
            assert_eq!(statuses.recv().await, Some(503));
        }
        let before = proxy.accepted();
        proxy.pass().await;
        while statuses.recv().await != Some(200) {}
        proxy.accepted() - before
    };

    let opened = tokio::select! {
        opened = tokio::time::timeout(TIMEOUT, recovering) => opened.expect("an accepted event"),
        () = sending => unreachable!(),
    };

    assert!(
        opened <= 13,
        "{opened} connections, more than max_connections"
    );
    until(TIMEOUT, "every webhook to be stored", async || {
        event_count(&relay, "hub").await == sent
    })
    .await;
}

#[tokio::test]
async fn ingest_is_ready_for_the_first_part_of_an_outage_and_again_after_it() {
    let db = TestDb::create().await;
    let proxy = Proxy::to_database(&db.url_for("ingest")).await;
    let file = ConfigFile::write(&format!(
        "database_url: {}{SOURCES}",
        proxy.url(&db.url_for("ingest"))
    ));
    let config =
        hooks_core::config::load(&file.path(), hooks_core::config::Service::Ingest).expect("valid");
    let dependencies = Dependencies {
        ready_in_outage_for: Duration::from_secs(5),
        ..Dependencies::default()
    };

    proxy.refuse().await;
    let ingest = hooks_ingest::app::build(config, &Addresses::free(), dependencies)
        .await
        .expect("started");
    let admin = ingest.runtime.admin_address;
    wait_for_readyz(admin, 503, "store: the database is unreachable").await;

    proxy.pass().await;
    wait_for_readyz(admin, 200, "ready\n").await;

    proxy.refuse().await;
    proxy.cut().await;
    wait_for_readyz(admin, 200, "ready during an outage").await;
    wait_for_readyz(admin, 503, "store: the database is unreachable").await;

    proxy.pass().await;
    wait_for_readyz(admin, 200, "ready\n").await;

    ingest.stop().await;
}

#[tokio::test]
async fn rejected_login_and_wrong_schema_end_readiness_at_once() {
    let (relay, proxy) = behind_a_proxy().await;
    let admin = relay.ingest().admin().await;
    let name = relay.db.name();

    relay
        .db
        .execute(
            &format!("revoke connect on database {name} from public, hooks_ingest"),
            &[],
        )
        .await;
    proxy.cut().await;
    wait_for_readyz(admin, 503, "store: the database rejects the login").await;

    relay
        .db
        .execute(
            &format!("grant connect on database {name} to hooks_ingest"),
            &[],
        )
        .await;
    wait_for_readyz(admin, 200, "ready\n").await;

    relay
        .db
        .execute(
            "insert into schema_versions (version, oldest_build) values (1000, 1000)",
            &[],
        )
        .await;
    wait_for_readyz(admin, 503, "start a newer build").await;
}

/// PostgreSQL reports a commit as a success if its wait for the standby is cancelled.
#[tokio::test]
async fn commit_without_its_standby_is_neither_acknowledged_nor_sent_again_and_again() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("ingest");
    let relay = ingest_on(db, &url, SOURCES).await;

    let set = async |value: &str| {
        relay
            .db
            .execute(
                &format!("alter system set synchronous_standby_names = '{value}'"),
                &[],
            )
            .await;
        relay.db.execute("select pg_reload_conf()", &[]).await;
    };

    store_plain(&relay, "before").await;
    set("*").await;
    // The heartbeat waits, then a test write does. So the setting is in effect.
    wait_for_outage(&relay, "store: commits wait for a synchronous standby").await;

    let waiting = "from pg_stat_activity
        where application_name = 'hooks-ingest writer' and wait_event = 'SyncRep'";
    let writers = async || -> Vec<i32> {
        relay
            .db
            .query(&format!("select pid {waiting} order by pid"), &[])
            .await
            .iter()
            .map(|row| row.get(0))
            .collect()
    };

    let cancel = async {
        let both = async || {
            let pids = writers().await;
            if pids.len() == 2 { Some(pids) } else { None }
        };
        let before = until(TIMEOUT, "the event's commit to wait", both).await;

        relay
            .db
            .execute(&format!("select pg_cancel_backend(pid) {waiting}"), &[])
            .await;

        let again = async || {
            let pids = writers().await;
            let all_are_new = !pids.is_empty() && pids.iter().all(|pid| !before.contains(pid));
            if all_are_new { Some(pids) } else { None }
        };
        until(TIMEOUT, "the commit to wait again", again).await
    };
    let (response, repeated) = tokio::join!(send(&relay, "during"), cancel);

    assert_eq!(response.status, 503);
    let now = writers().await;
    assert!(
        repeated.iter().all(|pid| now.contains(pid)) && now.len() <= 2,
        "{repeated:?}, then {now:?}"
    );

    set("").await;
    assert_eq!(resend(&relay, "during").await, 2);
}

#[tokio::test]
async fn frozen_server_ends_a_short_statement_and_a_long_one_has_no_limit() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let target = |url: &str| {
        DatabaseTarget::parse(&format!("{url}?connect_timeout=1").into()).expect("a URL")
    };
    let frozen = target(&cluster.url("postgres"));
    let healthy = target(&Cluster::shared().await.url("postgres"));
    let short = connect(&frozen, &ConnectionOptions::service("test"))
        .await
        .expect("connected");
    let long = connect(&healthy, &ConnectionOptions::without_limits("test"))
        .await
        .expect("connected");

    cluster.freeze();
    let (given_up, slept) = tokio::join!(
        short.batch_execute("select 1"),
        long.batch_execute("select pg_sleep(8)")
    );
    assert!(given_up.is_err_and(|error| error.is_closed()) && short.is_broken());
    slept.expect("no limit");

    cluster.thaw();
    let observer = cluster.superuser_client("postgres").await;
    let open = "select from pg_stat_activity where application_name = 'test'";
    until(TIMEOUT, "the session to end", async || {
        observer.query(open, &[]).await.expect("rows").is_empty()
    })
    .await;
    assert!(!cluster.log().contains("cancel"), "{}", cluster.log());
}

/// Sending the body takes longer than a response may, and longer than a transaction may be idle.
#[tokio::test]
async fn large_body_passes_a_slow_network() {
    let (relay, proxy) = behind_a_proxy().await;
    proxy.throttle(Direction::ToServer);
    let body = vec![b'x'; 24 << 20];

    let response = relay.post_signed("hub", &hub("large", &body), &body).await;
    assert_eq!(response.status, 503);
    until(TIMEOUT, "the held event", async || {
        event_count(&relay, "hub").await == 1
    })
    .await;
}

/// Writing the body takes longer than an ordinary statement may.
#[tokio::test]
async fn large_body_passes_a_slow_server() {
    let db = TestDb::create().await;
    let slow = "create function slow() returns trigger
        language plpgsql as 'begin perform pg_sleep(5.1); return new; end';
        create trigger slow before insert on events
            for each row when (new.source = 'hub') execute function slow()";
    db.client()
        .await
        .batch_execute(slow)
        .await
        .expect("a trigger");

    let url = db.url_for("ingest");
    let relay = impatient_ingest_on(db, &url).await;
    let body = vec![b'x'; 8 << 20];

    // The first event of a day has another statement than the second.
    for count in 1..=2 {
        let body = [&body[..], count.to_string().as_bytes()].concat();
        let response = relay
            .post_signed("hub", &hub(&format!("large-{count}"), &body), &body)
            .await;
        assert_eq!(response.status, 503);
        until(TIMEOUT, "the held event", async || {
            event_count(&relay, "hub").await == count
        })
        .await;
    }
}

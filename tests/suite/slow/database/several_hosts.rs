//! Every program reaches the host that works, also if another one drops packets, says nothing or
//! freezes.

use crate::support::several_hosts::with_hosts;
use crate::support::{post_with_key, with_sources};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::get;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::proxy::{DeadHost, Proxy};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::cell::Cell;
use std::time::{Duration, Instant};

const SOURCES: &str = "  shop: {verifier: generic_api_key, secret: KEY}\n";

/// Checks that one event passes through every program.
async fn assert_works(relay: &Relay, body: &str) {
    let sequence = until(TIMEOUT, "ingest to accept", async || {
        let response =
            post_with_key(relay, "shop", &[("Idempotency-Key", body)], body.as_bytes()).await;
        response
            .header("x-hooks-sequence")
            .and_then(|text| text.parse::<i64>().ok())
    })
    .await;

    let delivered = format!(
        "select count(*) from deliveries where state = 'delivered' and sequence = {sequence}"
    );
    relay.db.wait_for(&delivered, "1").await;

    let path = format!("/api/events/shop/{sequence}");
    until(TIMEOUT, "the inspector", async || {
        relay.get(ADMIN, &path).await.status == 200
    })
    .await;

    let subscribe = relay.address(Program::Subscribe);
    let token = [("Authorization", &*format!("Bearer {ADMIN}"))];
    let path = format!("/subscribe/shop/events/{sequence}");
    until(TIMEOUT, "subscribe", async || {
        get(subscribe, &path, &token).await.status == 200
    })
    .await;

    let listening = "select count(distinct usename) from pg_stat_activity
        where datname = current_database() and application_name like '%listen'";
    relay.db.wait_for(listening, "3").await;
}

#[tokio::test]
async fn programs_start_although_the_first_hosts_drop_packets_or_say_nothing() {
    let db = TestDb::create().await;
    let dead = DeadHost::start();
    let silent = Proxy::to(db.cluster().address()).await;
    let slow = Proxy::to(db.cluster().address()).await;
    silent.blackhole().await;
    slow.delay_by(Duration::from_millis(20));

    let route = |url: &str| with_hosts(url, &[dead.addr(), silent.addr(), slow.addr()]);
    let relay = Relay::builder(&with_sources(SOURCES))
        .database_via(db, route)
        .with_admin()
        .start(&Program::ALL)
        .await;
    relay.add_subscription("shop", "app", &[]).await;

    let url = route(&relay.db.url());
    let (doctor, ()) = tokio::join!(
        async {
            relay
                .try_ctl_with(&["doctor"], &[("HOOKS_DATABASE_URL", &url)])
                .await
        },
        assert_works(&relay, "1")
    );

    doctor.expect_success();
}

#[tokio::test]
async fn programs_leave_a_host_that_freezes_under_traffic() {
    let db = TestDb::create().await;
    let first_host = Proxy::to(db.cluster().address()).await;
    let second_host = Proxy::to(db.cluster().address()).await;
    second_host.refuse().await;

    let relay = Relay::builder(&with_sources(SOURCES))
        .database_via(db, |url| {
            with_hosts(url, &[first_host.addr(), second_host.addr()])
        })
        .with_admin()
        .start(&Program::ALL)
        .await;
    relay.add_subscription("shop", "app", &[]).await;
    let mut stream = relay.listen(ADMIN, "shop?since=0").await;

    let sent = Cell::new(0);
    let is_done = Cell::new(false);
    let traffic = async {
        while !is_done.get() {
            sent.set(sent.get() + 1);
            let body = format!("traffic {}", sent.get());
            post_with_key(
                &relay,
                "shop",
                &[("Idempotency-Key", &body)],
                body.as_bytes(),
            )
            .await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let failover = async {
        assert_works(&relay, "before").await;

        first_host.blackhole().await;
        second_host.pass().await;
        let frozen_at = Instant::now();
        post_with_key(&relay, "shop", &[("Idempotency-Key", "after")], b"after").await;
        println!(
            "ingest responded {:.1?} after its host froze",
            frozen_at.elapsed()
        );

        // A real server ends its sessions, and their locks, when another one takes over.
        let end_sessions = "select pg_terminate_backend(pid) from pg_stat_activity
            where datname = current_database() and state like 'idle in transaction%'";
        relay.db.execute(end_sessions, &[]).await;
        assert_works(&relay, "after").await;
        is_done.set(true);
    };
    tokio::join!(traffic, failover);

    let event_count = sent.get() + 2;
    relay
        .db
        .wait_for(
            "select count(*) from events where source = 'shop'",
            &event_count.to_string(),
        )
        .await;
    stream.collect_until(event_count, TIMEOUT).await;
    relay
        .subscribe()
        .wait_log("lost the LISTEN connection", TIMEOUT)
        .await;
}

#[tokio::test]
async fn reads_move_to_another_standby_if_theirs_freezes() {
    let primary = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&primary).await;
    let standby = primary.standby().await;
    let first_host = Proxy::to(standby.address()).await;
    let second_host = Proxy::to(standby.address()).await;

    let config = hooks_testkit::config::ConfigFile::write("sources: {}");
    let url = db.url_for("subscribe");
    let subscribe = Program::Subscribe
        .launch_on(&config, &url)
        .env(
            "HOOKS_SUBSCRIBE_READ_DATABASE_URL",
            with_hosts(
                &url,
                &[primary.address(), first_host.addr(), second_host.addr()],
            ),
        )
        .start_ready(TIMEOUT)
        .await;
    until(TIMEOUT, "a connection to the standby", async || {
        first_host.connections() > 0
    })
    .await;

    first_host.blackhole().await;

    subscribe
        .wait_log("events are read from the primary", TIMEOUT)
        .await;
    until(TIMEOUT, "a connection to the other standby", async || {
        second_host.connections() > 0
    })
    .await;
    subscribe
        .wait_log("events are read from the standby again", TIMEOUT)
        .await;
}

//! Programs move to another host of the database, or say why none works.

use crate::support::several_hosts::with_hosts;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::run;
use hooks_testkit::proxy::{DeadHost, Proxy};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};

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

#[tokio::test]
async fn error_names_each_host_with_its_reason() {
    let db = TestDb::create().await;
    let dead = DeadHost::start();
    let refusing = Proxy::to(db.cluster().address()).await;
    refusing.refuse().await;
    let url = with_hosts(&db.url(), &[dead.addr(), refusing.addr()]);

    let output = run(
        "hooksctl",
        &["migrate"],
        &[("HOOKS_DATABASE_URL", &url)],
        b"",
    )
    .await;

    let stderr = output
        .stderr
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    assert!(
        stderr.contains(&format!("{}: no response within 2 s", dead.addr())),
        "{stderr}"
    );
    assert!(
        stderr.contains(&format!(
            "{}: error connecting to server: Connection refused",
            refusing.addr()
        )),
        "{stderr}"
    );
}

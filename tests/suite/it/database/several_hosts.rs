//! Programs say why no host of the database works.

use crate::support::several_hosts::with_hosts;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::run;
use hooks_testkit::proxy::{DeadHost, Proxy};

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

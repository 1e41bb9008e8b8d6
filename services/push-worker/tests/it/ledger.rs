//! Conformance: the records stay complete although commits are interrupted.

use crate::support::rig::Rig;
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn interrupted_commits_leave_no_claims_behind() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    rig.many_events(60).await;

    let proxy = Proxy::to_database(&rig.db.url_for("push_worker")).await;
    let mut config = rig.config("concurrency: 4");
    config.common.database_url =
        hooks_core::Secret::from(proxy.url(&rig.db.url_for("push_worker")));

    // Interrupt commits of claims and of results, before and after they reach the server.
    for (nth, cut) in [
        (5, Cut::Before),
        (9, Cut::AfterForwarding),
        (14, Cut::AfterResponse),
        (19, Cut::AfterForwarding),
    ] {
        proxy.cut_when(At::commit().nth(nth), cut);
    }

    let worker = rig.start(config, |dependencies| dependencies).await;
    until(
        TIMEOUT,
        "all delivered, long before any lease ends",
        async || {
            let delivered = rig.count("delivered").await;
            if delivered == 60 {
                Ok(())
            } else {
                Err(delivered)
            }
        },
    )
    .await;
    worker.stop().await;

    let late: i64 = rig
        .db
        .query_one("select count(*) from attempts where late", &[])
        .await
        .get(0);
    assert_eq!(late, 0, "no event was sent twice");
    assert_eq!(receiver.requests().len(), 60, "no event was sent twice");
}

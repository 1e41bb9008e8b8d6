//! If the response to a COMMIT is lost, the writer sends the same batch again until the result is
//! certain.

use crate::support::commits::{CUTS, behind_a_proxy};
use crate::support::{FEEDS, finish_load, start_ingest, wait_for_metric};
use hooks_testkit::TIMEOUT;
use hooks_testkit::load::Load;
use hooks_testkit::proxy::{At, is_commit};
use hooks_testkit::relay::Program;

#[tokio::test]
async fn acknowledged_events_are_stored_when_commits_fail_under_load() {
    let (relay, proxy) = behind_a_proxy("ingest: {writers: 2}").await;
    let trips = CUTS.map(|cut| {
        let sometimes = move |sql: &str| is_commit(sql) && rand::random_ratio(1, 30);
        proxy.cut_when(At::sql(sometimes).always(), cut)
    });

    let load = Load::start(&[relay.address(Program::Ingest)], 16, &FEEDS);
    load.wait_accepted(1000).await;
    for trip in &trips {
        trip.wait(TIMEOUT).await;
    }
    proxy.clear_trips();

    assert!(finish_load(&relay, load).await >= 1000);
}

/// Statements that change the table lock it and then its partitions. Ingest must do so in the same
/// order.
#[tokio::test]
async fn table_can_be_changed_while_events_are_stored() {
    let relay = start_ingest().await;
    let load = Load::start(&[relay.address(Program::Ingest)], 16, &FEEDS);
    load.wait_accepted(100).await;

    for round in 1..=10 {
        relay
            .db
            .execute("alter table events add column extra int", &[])
            .await;
        relay
            .db
            .execute("alter table events drop column extra", &[])
            .await;
        load.wait_accepted(100 + 50 * round).await;
    }

    assert!(finish_load(&relay, load).await >= 600);
    wait_for_metric(&relay, "hooks_ingest_batches_retried_total", 0.0).await;
}

//! If the response to a COMMIT is lost, the writer sends the same batch again until the result is
//! certain.

use crate::support::commits::{CUTS, behind_a_proxy, send_twenty};
use crate::support::{
    FEEDS, event_count, finish_load, hub, start_ingest, store_plain, wait_for_metric,
};
use hooks_testkit::gate::Gate;
use hooks_testkit::http::RawResponse;
use hooks_testkit::load::Load;
use hooks_testkit::proxy::{At, is_commit};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;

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

const WRITER_WAITS: &str = "select 1 from pg_stat_activity where datname = current_database()
    and application_name = 'hooks-ingest writer' and wait_event_type = 'Lock'";

/// The rows that append returns are not an acknowledgement: the commit can still fail.
#[tokio::test]
async fn connection_lost_between_append_and_commit_acknowledges_only_stored_events() {
    let (relay, proxy) = behind_a_proxy("").await;
    let trip = proxy.pause_when(At::statement("commit"), Gate::closed());

    let responses = send_twenty(&relay, "d");
    let cut = async {
        trip.wait(TIMEOUT).await;
        let waits = "select 1 from pg_stat_activity where datname = current_database()
            and application_name = 'hooks-ingest writer' and state = 'idle in transaction'";
        until(TIMEOUT, "append to be answered", async || {
            relay.db.query(waits, &[]).await.len() == 1
        })
        .await;
        proxy.cut().await;
    };
    let (responses, ()) = futures_util::join!(responses, cut);

    assert!(responses.iter().all(|response| response.status == 200));
    let acknowledged: BTreeSet<_> = responses.iter().map(RawResponse::sequence).collect();
    let stored = relay.db.query("select sequence from events", &[]).await;
    assert_eq!(acknowledged, stored.iter().map(|row| row.get(0)).collect());
    assert_eq!(acknowledged.len(), 20);
}

/// The connection is cut at each statement before the commit.
#[tokio::test]
async fn transaction_interrupted_before_commit_is_retried() {
    let (relay, proxy) = behind_a_proxy("").await;

    for (number, statement) in ["begin", "store::LOCK_HEADS", "store::APPEND"]
        .into_iter()
        .enumerate()
    {
        for (at, cut) in CUTS.into_iter().enumerate() {
            // Without its day, the source's next batch takes a transaction.
            relay
                .db
                .execute("delete from event_days where source = 'hub'", &[])
                .await;

            let trip = proxy.cut_when(At::statement(statement), cut);
            let responses = send_twenty(&relay, &format!("{statement}-{cut:?}")).await;

            assert!(
                responses.iter().all(|response| response.status == 200),
                "{statement}, {cut:?}"
            );
            assert_eq!(trip.fired(), 1, "{statement}, {cut:?}");
            assert_eq!(
                event_count(&relay, "hub").await,
                20 * (3 * number + at + 1) as i64,
                "{statement}, {cut:?}"
            );
        }
    }
}

#[tokio::test]
async fn event_is_numbered_after_a_head_that_moves_while_its_statement_waits() {
    let relay = start_ingest().await;
    assert_eq!(store_plain(&relay, "a").await, 1);

    let mut other = relay.db.client().await;
    let moving = other.transaction().await.expect("begin");
    let sql = "update source_heads set last_sequence = 9 where source = 'plain'";
    moving.batch_execute(sql).await.expect("move the head");

    let commit = async {
        until(TIMEOUT, "the statement to wait", async || {
            relay.db.query(WRITER_WAITS, &[]).await.len() == 1
        })
        .await;
        moving.commit().await.expect("commit");
    };

    assert_eq!(futures_util::join!(store_plain(&relay, "b"), commit).0, 10);
    assert_eq!(store_plain(&relay, "c").await, 11);
}

/// Another transaction, which does not hold the head's lock, opens the source's day at the same
/// time.
#[tokio::test]
async fn event_is_stored_if_another_transaction_opens_its_day() {
    let relay = start_ingest().await;
    let mut other = relay.db.client().await;
    let open = other.transaction().await.expect("begin");
    let sql = "insert into event_days (source, day, first_sequence)
        values ('hub', (now() at time zone 'UTC')::date, 1)";
    open.batch_execute(sql).await.expect("open the day");

    let commit = async {
        until(TIMEOUT, "append to wait", async || {
            relay.db.query(WRITER_WAITS, &[]).await.len() == 1
        })
        .await;
        open.commit().await.expect("commit");
    };
    let headers = hub("d", b"1");
    let (response, ()) = futures_util::join!(relay.post_signed("hub", &headers, b"1"), commit);

    assert_eq!(
        (response.status, response.sequence()),
        (200, 1),
        "{}",
        response.text()
    );
}

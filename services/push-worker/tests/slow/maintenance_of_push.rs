//! Tests what maintenance does with backlogs, deliveries and attempts.

use crate::support::again;
use crate::support::maintenance::{count, open, run, store, target};
use crate::support::rig::{ALERT_TEXTS, Rig, claim_one, claim_up_to, record, retryable, success};
use hooks_inspector_api::events::ReplayTargets;
use hooks_postgres::{Connection, ConnectionOptions, connect};
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

async fn replay_first(operator: &Connection) {
    let replayed = again::replay(operator, "render", 1, ReplayTargets::All).await;
    assert_eq!(replayed.expect("a replay").len(), 1);
}

#[tokio::test]
async fn expired_backlog_is_reported_by_a_worker_if_maintenance_fails_to() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "25 days", 2).await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.run("alter table events add constraint fault check (source <> 'hooks.system')")
        .await;

    let report = run(&open(&rig.db).await).await;
    assert_eq!(report.expired_backlog, 2);

    rig.run("alter table events drop constraint fault").await;
    let worker = rig.worker("").await;
    let text = "2 events expired before subscription one received them, so they won't be sent.";
    rig.db.wait_for(ALERT_TEXTS, text).await;
    worker.stop().await;
}

#[tokio::test]
async fn open_delivery_expires_after_the_limit() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "25 days", 1).await;
    let connection = rig.connection().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    let claimed = claim_one(&connection).await;
    record(&connection, retryable(&claimed)).await;

    run(&open(&rig.db).await).await;

    let rows = rig.db.query("select failure from deliveries", &[]).await;
    assert!(rows.is_empty() || rows[0].get::<_, Option<String>>(0).as_deref() == Some("expired"));
    assert_eq!(count(&rig.db, "render").await, 0);
    assert_eq!(claim_up_to(&connection, 1).await.len(), 0);
}

#[tokio::test]
async fn partition_is_kept_if_one_of_its_events_is_replayed_at_the_same_time() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "9 days", 1).await;
    let connection = rig.connection().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    let claimed = claim_one(&connection).await;
    record(&connection, success(&claimed)).await;

    let url = rig.db.url_for("inspector");
    let proxy = Proxy::to_database(&url).await;
    let gate = Gate::closed();
    // The first commit only lists the events of the replay.
    proxy.pause_when(At::commit().nth(2), gate.clone());
    let operator = connect(
        &target(&proxy.url(&url)),
        &ConnectionOptions::service("test"),
    )
    .await
    .expect("a session");

    let maintenance = async {
        until(
            Duration::from_secs(20),
            "the replay to be about to commit",
            async || gate.waiting() == 1,
        )
        .await;
        let report = run(&open(&rig.db).await).await;
        assert_eq!(report.partitions_dropped.len(), 0, "{report:?}");
        assert_eq!(report.partitions_postponed.len(), 1, "{report:?}");
        gate.open();
    };

    tokio::join!(replay_first(&operator), maintenance);

    let report = run(&open(&rig.db).await).await;
    assert_eq!(report.partitions_dropped, [], "{report:?}");
    assert_eq!(
        count(&rig.db, "render").await,
        1,
        "the event is back in the log"
    );

    let again = claim_one(&connection).await;
    record(&connection, success(&again)).await;
    let report = run(&open(&rig.db).await).await;
    assert_eq!(
        report.partitions_dropped.len(),
        1,
        "now the partition can be dropped"
    );
    assert_eq!(
        count(&rig.db, "render").await,
        0,
        "now the partition can be dropped"
    );
}

#[tokio::test]
async fn attempt_that_is_recorded_during_a_delete_leaves_no_orphan() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    connection.batch_execute("begin").await.expect("begin");
    record(&connection, success(&claimed)).await;

    let commit = async {
        let waiting = "select from pg_stat_activity
            where wait_event_type = 'Lock' and datname = current_database()";
        until(TIMEOUT, "the delete to wait", async || {
            !rig.db.query(waiting, &[]).await.is_empty()
        })
        .await;
        connection.batch_execute("commit").await.expect("commit");
    };

    assert_eq!(
        tokio::join!(rig.db.execute("delete from deliveries", &[]), commit).0,
        1
    );
    assert_eq!(
        crate::support::rig::record_all(&connection, 1, &[success(&claimed)]).await,
        []
    );
    assert!(rig.db.query("select from attempts", &[]).await.is_empty());
}

#[tokio::test]
async fn retention_below_a_day_also_deletes_the_rows_that_refer_to_deleted_events() {
    let rig = Rig::new().await;
    store(&rig.db, "brief", "3 hours", 4_000).await;

    // This event prevents the partition from being dropped, even if three hours ago was yesterday.
    store(&rig.db, "kept", "3 hours", 1).await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;

    // The pending delivery keeps event 2,000, and the cursor keeps those after 3,500.
    let rows = "update subscription_cursors set source = 'brief', cursor = 3500;
        insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, next_attempt_at,
            completed_at)
        select new_delivery_id(), subscription_id, source, sequence, received_at,
            case sequence when 2000 then 'pending' else 'delivered' end, now(),
                case when sequence <> 2000 then now() end
        from events join subscription_cursors using (source) where sequence <= cursor;
        insert into duplicates (source, sequence, received_at, count, latest)
        select source, sequence, received_at, 1, '{}' from events where sequence in (2, 2000, 3600);
        insert into search_terms (source, slice, last_sequence, terms, format)
        select 'brief', 0, unnest('{1023, 1500, 2047, 3071, 4000}'::bigint[]), '', 3;
        insert into search_words select source, slice, last_sequence, terms from search_terms";
    rig.db
        .client()
        .await
        .batch_execute(rows)
        .await
        .expect("rows");

    let report = run(&open(&rig.db).await).await;
    assert_eq!(report.events, 3_499);
    assert_eq!(report.deliveries, 3_499);

    let left = async |sql| {
        rig.db
            .query(sql, &[])
            .await
            .iter()
            .map(|row| row.get(0))
            .collect::<Vec<i64>>()
    };
    assert_eq!(left("select sequence from deliveries").await, [2000]);
    assert_eq!(
        left("select sequence from duplicates order by 1").await,
        [2000, 3600]
    );
    assert_eq!(
        left("select last_sequence from search_terms order by 1").await,
        [1023, 2047, 4000]
    );
    assert_eq!(
        left("select last_sequence from search_words order by 1").await,
        [1023, 2047, 4000]
    );
}

#[tokio::test]
async fn erased_event_loses_its_duplicate_key_when_no_window_reaches_it() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "4 days", 2).await;
    store(&rig.db, "other", "1 hour", 1).await;
    rig.db
        .execute("update events set dedupe_key = ''", &[])
        .await;
    let with_key = async || {
        let sql = "select string_agg(source || '/' || sequence, ' ' order by source, sequence)
            from events
            where dedupe_key = ''";
        rig.db.query_one(sql, &[]).await.get::<_, String>(0)
    };

    rig.db
        .execute("select erase_events('{render,other}', '{1,1}')", &[])
        .await;
    assert_eq!(with_key().await, "other/1 render/2");

    run(&open(&rig.db).await).await;
    assert_eq!(with_key().await, "other/1 render/2");

    rig.db
        .execute(
            "update erased_events set key_needed_until = key_needed_until - interval '72 hours'",
            &[],
        )
        .await;
    run(&open(&rig.db).await).await;
    assert_eq!(with_key().await, "render/2");
}

#[tokio::test]
async fn event_that_is_replayed_just_before_its_batch_is_deleted_stays() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "9 days", 2).await;
    store(&rig.db, "kept", "9 days", 1).await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    let connection = rig.connection().await;
    let claimed = claim_one(&connection).await;
    record(&connection, success(&claimed)).await;
    rig.db
        .execute("update subscription_cursors set cursor = 2", &[])
        .await;

    let url = rig.db.url_for("maintenance");
    let proxy = Proxy::to_database(&url).await;
    let gate = Gate::closed();
    proxy.pause_when(
        At::statement("statements::LOCK_SOURCE_CURSORS"),
        gate.clone(),
    );
    let held = hooks_push_worker::maintenance::open(&target(&proxy.url(&url)))
        .await
        .expect("a session");

    let replay = async {
        until(TIMEOUT, "the batch to be chosen", async || {
            gate.waiting() == 1
        })
        .await;
        replay_first(&rig.operator().await).await;
        gate.open();
    };

    assert_eq!(tokio::join!(run(&held), replay).0.events, 1);

    let left = rig
        .db
        .query_one("select sequence from events where source = 'render'", &[])
        .await;
    assert_eq!(left.get::<_, i64>(0), 1);

    // With nothing to delete, maintenance needs no lock.
    let holder = rig.db.client().await;
    holder
        .batch_execute("begin; select from subscription_cursors for update")
        .await
        .expect("locked");
    assert_eq!(run(&held).await.blocked, 0);
}

#[tokio::test]
async fn event_stays_until_its_replay_to_another_source_has_ended() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "9 days", 2).await;
    let id = rig
        .subscribe_with(NewSubscription::new(
            "one",
            "hooks.system",
            "http://127.0.0.1:9/",
        ))
        .await;
    again::replay(
        &rig.operator().await,
        "render",
        1,
        ReplayTargets::Only(vec![id]),
    )
    .await
    .expect("replayed");

    run(&open(&rig.db).await).await;
    assert_eq!(count(&rig.db, "render").await, 1);

    let connection = rig.connection().await;
    record(&connection, success(&claim_up_to(&connection, 1).await[0])).await;
    let report = run(&open(&rig.db).await).await;
    assert_eq!(count(&rig.db, "render").await, 0);
    assert_eq!(report.deliveries, 1);
}

//! Maintenance gives the disk space of deleted events back.

use crate::support::compaction::{MIB, MixedDay};
use crate::support::maintenance::{count, settings, store};
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

#[tokio::test]
async fn standby_keeps_its_snapshot_and_then_gets_the_space_back_too() {
    let day = MixedDay::new("10 days").await;
    let primary = day.db.cluster();
    for setting in [
        "hot_standby_feedback = on",
        "wal_receiver_status_interval = 1",
    ] {
        day.db
            .execute(&format!("alter system set {setting}"), &[])
            .await;
    }
    let standby = primary.standby().await;
    let copy = day.db.after_failover_to(&standby);

    let reader = copy.client().await;
    let snapshot = "begin isolation level repeatable read; select count(*) from events";
    reader.batch_execute(snapshot).await.expect(snapshot);
    day.db
        .wait_for("select count(backend_xmin) from pg_stat_replication", "1")
        .await;

    let report = day.maintain().await;
    assert_eq!(report.compactions_postponed.len(), 1, "{report:?}");

    standby.caught_up_with(primary, TIMEOUT).await;
    let seen = reader
        .query("select from events", &[])
        .await
        .expect("the snapshot");
    assert_eq!(seen.len(), 513);

    drop(reader);
    until(TIMEOUT, "the space on the standby", async || {
        day.maintain().await;
        day.bytes_on(&copy).await < MIB / 8
    })
    .await;
    assert_eq!(count(&copy, "kept").await, 1);
}

#[tokio::test]
async fn day_that_ingest_searches_for_duplicates_is_left_alone() {
    let day = MixedDay::new("3 days").await;

    let report = day.maintain().await;
    assert_eq!(report.events, 512);
    assert!(day.bytes().await > 4 * MIB);
}

#[tokio::test]
async fn bytes_decide_and_a_day_is_measured_again_after_more_has_expired() {
    let day = MixedDay::new("10 days").await;
    store(&day.db, "removed", "10 days", 1).await;
    day.db
        .execute("insert into sources (name) values ('removed')", &[])
        .await;
    day.set_body_size("removed", 8 * MIB).await;

    let report = day.maintain().await;
    assert_eq!(report.events, 512);
    assert!(day.bytes().await > 12 * MIB, "{report:?}");

    day.db
        .execute("update sources set retention = '1 day'", &[])
        .await;
    let report = day.maintain().await;
    assert!(day.bytes().await < MIB / 8, "{report:?}");
}

#[tokio::test]
async fn day_that_takes_too_long_is_reported_until_an_operator_has_compacted_it() {
    let day = MixedDay::new("10 days").await;

    // `vacuum full` builds this index again, and only maintenance finds that slow.
    let slow_index = format!(
        "create function slow(n bigint) returns bigint immutable language plpgsql as $$
         begin
             perform pg_sleep(600) where current_setting('application_name') = 'hooks-maintenance';
             return n;
         end $$;
         create index on {} (slow(sequence))",
        day.partition
    );
    day.db
        .client()
        .await
        .batch_execute(&slow_index)
        .await
        .expect("an index");

    let first = day.maintain_within(settings().vacuum_limit).await;

    // Without any limit, a second attempt would not end.
    let second = tokio::time::timeout(TIMEOUT, day.maintain_within(Duration::ZERO)).await;
    assert_eq!(second.expect("no second attempt").warnings, first.warnings);

    day.follow_warning(&first).await;
    assert!(day.bytes().await < MIB / 4);

    let report = day.maintain().await;
    assert!(report.is_empty(), "{report:?}");
}

#[tokio::test]
async fn day_with_one_given_up_event_shrinks_even_on_a_full_disk() {
    let day = MixedDay::new("10 days").await;
    let client = day.db.client().await;
    let backlog = "delete from events where source = 'kept';
        insert into subscriptions (id, name, source, url, secret, created_by)
        values ('sub_1', 'one', 'brief', 'http://127.0.0.1:9', '', 'test');
        insert into subscription_cursors (subscription_id, source, cursor, state)
        values ('sub_1', 'brief', 0, 'paused')";
    client.batch_execute(backlog).await.expect("a backlog");
    assert_eq!(day.maintain().await.kept.events, 512);

    // Compaction builds this index again, which fails while the spare space is taken.
    let full_disk = format!(
        "create function needs_room(n bigint) returns bigint immutable language plpgsql as $$
         begin
             if current_setting('application_name') = 'hooks-maintenance'
                 and pg_relation_size('hooks_relay.spare_space') > 0 then
                 raise disk_full;
             end if;
             return n;
         end $$;
         create index on {} (needs_room(sequence));
         update subscription_cursors set cursor = 512;
         insert into deliveries
             (id, subscription_id, source, sequence, received_at, state, failure, completed_at)
         select 'dlv_1', 'sub_1', source, sequence, received_at, 'failed', 'gone', now()
         from events where sequence = 512",
        day.partition
    );
    client.batch_execute(&full_disk).await.expect("a full disk");
    let spare = "select pg_relation_size('spare_space')";
    assert_eq!(
        day.db.query_one(spare, &[]).await.get::<_, i64>(0),
        16 * MIB
    );

    let report = day.maintain().await;

    assert!(day.bytes().await < MIB / 8, "{report:?}");
    assert_eq!(count(&day.db, "brief").await, 1);
}

//! Maintenance gives the disk space of deleted events back.

use crate::support::compaction::{MIB, MixedDay};
use crate::support::maintenance::count;

#[tokio::test]
async fn space_is_reclaimed_once_no_snapshot_or_reader_needs_the_day() {
    let day = MixedDay::new("10 days").await;
    let reader = day.db.client().await;

    // As a dump does before it locks the tables.
    let snapshot = "begin isolation level repeatable read; select 1";
    reader.batch_execute(snapshot).await.expect(snapshot);
    let report = day.maintain().await;
    assert_eq!(report.events, 512);
    assert_eq!(report.compactions_postponed.len(), 1, "{report:?}");

    let lock = "commit; begin; lock table events in access share mode";
    reader.batch_execute(lock).await.expect(lock);
    let report = day.maintain().await;
    assert_eq!(report.compactions_postponed.len(), 1, "{report:?}");
    assert!(day.bytes().await > 4 * MIB);

    reader.batch_execute("commit").await.expect("commit");
    let report = day.maintain().await;
    assert!(day.bytes().await < MIB / 8, "{report:?}");
    assert_eq!(count(&day.db, "kept").await, 1);

    let again = day.maintain().await;
    assert!(again.is_empty(), "{again:?}");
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

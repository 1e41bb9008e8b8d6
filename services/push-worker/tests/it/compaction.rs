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

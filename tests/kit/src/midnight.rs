//! Keeps midnight UTC, when the log begins a new partition, from changing the result of a test.

use time::{Date, OffsetDateTime};

use crate::{TIMEOUT, until};

/// Gives an empty log the partitions of one that was migrated today: from yesterday to a week
/// ahead.
pub(crate) const RENEW_PARTITIONS: &str = "set local role hooks_owner;
    do $$ declare today date := now() at time zone 'UTC'; name text; begin
        for name in select relname from pg_inherits join pg_class on pg_class.oid = inhrelid
            where inhparent = 'events'::regclass
                and relname < 'events_' || to_char(today - 1, 'YYYYMMDD')
        loop
            execute format('drop table %I', name);
        end loop;
        perform create_events_partition(today + n) from generate_series(-1, 7) n;
    end $$";

/// The date in UTC.
pub(crate) fn today() -> Date {
    OffsetDateTime::now_utc().date()
}

/// Waits for the next day if less than [`TIMEOUT`] is left of this one.
pub(crate) async fn wait_if_near() {
    let day = (OffsetDateTime::now_utc() + TIMEOUT).date();
    until(2 * TIMEOUT, "midnight UTC", async || today() >= day).await;
}

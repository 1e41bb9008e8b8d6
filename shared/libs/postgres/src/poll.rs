//! Runs polls, which are statements that a timer repeats and that mostly find nothing. Planning a
//! poll takes about ten times as long as running it, so polls reuse their plans.

use super::{Connection, FromRow, Query};
use futures_util::future::join3;
use std::time::Instant;
use tokio_postgres::Error;

/// Begins the transaction of a poll. Its settings are local, so that they affect neither the
/// session's other statements (docs/design/storage.md#time-bounds) nor a pooler's next client.
///
/// With `enable_sort = off`, `order by` uses an index even if the plan was made for an empty table.
/// Sequential scans stay allowed, because some polls read a whole table.
const BEGIN: &str = "start transaction; \
    set local plan_cache_mode = force_generic_plan; set local enable_sort = off";
/// A synonym of `commit`, so that statistics and tests can tell polls from other transactions.
const COMMIT: &str = "end";

impl Connection {
    /// As [`Self::list`], but plans the statement only once. It is planned again after PostgreSQL
    /// has analyzed one of its tables, and after a slow run.
    ///
    /// This runs a whole transaction in one round trip, so the connection must not be in a
    /// transaction or be shared between tasks. The statement must not read `events`, and must read
    /// large tables with an `order by` that matches an index.
    ///
    /// # Errors
    /// As [`Self::list`].
    pub async fn poll_list<T: FromRow>(&self, query: Query<'_>) -> Result<Vec<T>, Error> {
        let statement = self.statement(query.sql).await?;
        let started_at = Instant::now();

        // `join3` sends all three at once and in this order, so a caller that stops waiting leaves
        // no transaction open.
        let (begun, rows, committed) = join3(
            self.batch_execute(BEGIN),
            self.query(&statement, query.parameters),
            self.batch_execute(COMMIT),
        )
        .await;

        // Do this even after a failure, because a bad plan may have caused a timeout.
        self.replan_if_slow(started_at.elapsed()).await;

        begun?;
        let rows = rows?;
        committed?;
        rows.iter().map(T::try_from_row).collect()
    }
}

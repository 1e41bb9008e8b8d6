//! Reads the totals of attempts, which workers add up per period for plots
//! (docs/design/search-and-reports.md#attempt-totals).

use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::ops::Range;
use time::{Duration, OffsetDateTime};

hooks_postgres::statements! {
    READ = include_str!("totals.sql");
}

/// The value in `attempt_totals` that stands for all sources or all subscriptions.
const ALL: &str = "";

/// Whose attempts to read.
#[derive(Debug, Clone, Copy)]
pub enum TotalsScope<'a> {
    /// All attempts.
    Relay,
    /// The attempts for events of these sources.
    Sources(&'a [String]),
    /// The attempts of one subscription, for events of its own source.
    Subscription {
        /// Id of the subscription.
        id: &'a SubscriptionId,
        /// Name of its source.
        source: &'a str,
    },
}

/// The attempts that ended in one period.
#[derive(Debug, FromRow)]
pub struct AttemptTotal {
    /// The beginning of the period.
    pub starts_at: OffsetDateTime,
    /// Number of successful attempts.
    pub succeeded: i64,
    /// Number of failed attempts.
    pub failed: i64,
    /// Number of failures before any request was sent.
    pub unsent: i64,
    /// The sum of the attempts' durations.
    pub seconds: f64,
    /// When the oldest of their events was received.
    pub first_received_at: OffsetDateTime,
    /// When the newest of their events was received.
    pub last_received_at: OffsetDateTime,
}

/// Reads the totals of the periods that start within `range`, oldest first. `length` must be one of
/// the period lengths that workers write: two minutes, an hour or six hours.
///
/// # Errors
/// If a statement fails.
pub async fn read(
    db: &Connection,
    subject: TotalsScope<'_>,
    range: Range<OffsetDateTime>,
    length: Duration,
) -> Result<Vec<AttemptTotal>, StoreError> {
    let (sources, subscription_id) = match subject {
        TotalsScope::Relay => (vec![ALL], ALL),
        TotalsScope::Sources(sources) => {
            let names = sources.iter().map(String::as_str);
            (names.filter(|name| *name != ALL).collect(), ALL)
        }
        TotalsScope::Subscription { id, source } => (vec![source], id.as_str()),
    };

    let minutes = length.whole_minutes();
    let query = query!(READ {
        sources,
        subscription_id,
        minutes,
        from: range.start,
        until: range.end
    });
    Ok(db.list(query).await?)
}

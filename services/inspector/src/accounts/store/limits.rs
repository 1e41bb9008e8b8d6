//! Token buckets. Each is stored as the time at which it will be full again.

use hooks_core::db::{Connection, StoreError};
use hooks_core::query;

hooks_core::statements! {
    /// Takes one attempt from a bucket that has room for `$burst`, and regains one every
    /// `$seconds`. Returns no row if it is empty. All instances use the database's clock.
    TAKE =
        "insert into hooks_relay.rate_limits as bucket (key, full_at)
         values ($key, clock_timestamp() + make_interval(secs => $seconds))
         on conflict (key) do update
         set full_at = greatest(bucket.full_at, clock_timestamp()) + make_interval(secs => $seconds)
         where bucket.full_at
             <= clock_timestamp() + make_interval(secs => ($burst::float8 - 1) * $seconds::float8)
         returning full_at";

    /// The seconds until a bucket has an attempt left.
    WAIT =
        "select extract(epoch from full_at - clock_timestamp())::float8
             - ($burst::float8 - 1) * $seconds::float8 as wait
         from hooks_relay.rate_limits where key = $key";

    /// Puts one attempt back into a bucket.
    REFUND =
        "update hooks_relay.rate_limits set full_at = full_at - make_interval(secs => $seconds)
         where key = $key";
}

/// Takes one attempt, or returns how many seconds to wait for it.
pub(crate) async fn take(
    db: &Connection,
    key: &str,
    burst: u32,
    seconds: u32,
) -> Result<Option<f64>, StoreError> {
    let burst = f64::from(burst);
    let seconds = f64::from(seconds);
    let query = query!(TAKE {
        key,
        burst,
        seconds
    });
    if db.row(query).await?.is_some() {
        return Ok(None);
    }

    let wait = wait_seconds(db, key, burst, seconds).await?;
    Ok(Some(wait.unwrap_or(seconds)))
}

/// Whether the bucket has an attempt left. This only reads, so it is safe for requests that anyone
/// can repeat at will.
pub(crate) async fn has_attempt_left(
    db: &Connection,
    key: &str,
    burst: u32,
    seconds: u32,
) -> Result<bool, StoreError> {
    let wait = wait_seconds(db, key, f64::from(burst), f64::from(seconds)).await?;
    Ok(wait.unwrap_or(0.0) <= 0.0)
}

/// The seconds until the bucket has an attempt left. None if it has no row, and so is full.
async fn wait_seconds(
    db: &Connection,
    key: &str,
    burst: f64,
    seconds: f64,
) -> Result<Option<f64>, StoreError> {
    let query = query!(WAIT {
        key,
        burst,
        seconds
    });
    let row = db.row(query).await?;
    Ok(row.map(|row| row.try_get("wait")).transpose()?)
}

pub(crate) async fn refund(db: &Connection, key: &str, seconds: u32) -> Result<(), StoreError> {
    let seconds = f64::from(seconds);
    db.run(query!(REFUND { key, seconds })).await?;
    Ok(())
}

//! Token buckets. Each is stored as the time at which it will be full again.

use hooks_core::db::{Connection, StoreError};

hooks_core::statements! {
    /// Takes one from the bucket $1, which holds $2 and regains one every $3 seconds. Returns no row if it is empty.
    /// All instances use the database's clock.
    TAKE =
        "insert into hooks_relay.rate_limits as bucket (key, full_at)
         values ($1, clock_timestamp() + make_interval(secs => $3))
         on conflict (key) do update
         set full_at = greatest(bucket.full_at, clock_timestamp()) + make_interval(secs => $3)
         where bucket.full_at <= clock_timestamp() + make_interval(secs => ($2::float8 - 1) * $3::float8)
         returning full_at";
    /// Seconds until the bucket $1 has at least one.
    WAIT =
        "select extract(epoch from full_at - clock_timestamp())::float8 - ($2::float8 - 1) * $3::float8 as wait
         from hooks_relay.rate_limits where key = $1";
    /// Returns one to the bucket $1.
    GIVE_BACK = "update hooks_relay.rate_limits set full_at = full_at - make_interval(secs => $2) where key = $1";
}

/// Takes one, or returns how many seconds to wait for it.
pub async fn take(
    db: &Connection,
    key: &str,
    burst: u32,
    seconds: u32,
) -> Result<Option<f64>, StoreError> {
    let (burst, seconds) = (f64::from(burst), f64::from(seconds));
    if db.row(TAKE, &[&key, &burst, &seconds]).await?.is_some() {
        return Ok(None);
    }
    Ok(Some(
        wait(db, key, burst, seconds).await?.unwrap_or(seconds),
    ))
}

/// Whether the bucket has one left. Only reads, so it is safe for requests that anyone can repeat at will.
pub async fn has_one(
    db: &Connection,
    key: &str,
    burst: u32,
    seconds: u32,
) -> Result<bool, StoreError> {
    let wait = wait(db, key, f64::from(burst), f64::from(seconds)).await?;
    Ok(wait.is_none_or(|wait| wait <= 0.0))
}

async fn wait(
    db: &Connection,
    key: &str,
    burst: f64,
    seconds: f64,
) -> Result<Option<f64>, StoreError> {
    let row = db.row(WAIT, &[&key, &burst, &seconds]).await?;
    Ok(row.map(|row| row.try_get("wait")).transpose()?)
}

pub async fn give_back(db: &Connection, key: &str, seconds: u32) -> Result<(), StoreError> {
    db.run(GIVE_BACK, &[&key, &f64::from(seconds)]).await?;
    Ok(())
}

//! The last check before a request is written: its event must not have been erased (L19). A script, name resolution, a
//! token request and the connection can each take longer than an erasure may.

use crate::store::{self, Claimed};
use hooks_core::db::Pool;
use std::time::{Duration, Instant};

/// How long a read of the event allows sending it. An erasure must take effect within five seconds. Most requests
/// start much sooner, and need no query.
const VALID_FOR: Duration = Duration::from_secs(4);

/// Checks whether an event may still be sent.
#[derive(Debug, Clone)]
pub struct ErasureCheck {
    pool: Pool,
    source: String,
    sequence: i64,
    /// A time before the event was read.
    read_at: Instant,
}

impl ErasureCheck {
    pub fn new(pool: &Pool, claim: &Claimed, read_at: Instant) -> Self {
        Self { pool: pool.clone(), source: claim.source.clone(), sequence: claim.sequence, read_at }
    }

    /// Whether the event may be sent now. False if it was erased, or if the database does not respond in time.
    pub async fn passes(&self) -> bool {
        if self.read_at.elapsed() < VALID_FOR {
            return true;
        }
        let began = Instant::now();
        let is_erased = async {
            let connection = self.pool.get().await.ok()?;
            store::is_erased(&connection, &self.source, self.sequence).await.ok()
        };
        // Boxed, so that attempts stay small. After a stall of the process, the result can come before the timer.
        let is_erased = Box::pin(tokio::time::timeout(VALID_FOR, is_erased)).await;
        is_erased == Ok(Some(false)) && began.elapsed() < VALID_FOR
    }
}

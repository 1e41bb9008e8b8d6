//! The last check before a request is written: its event must not have been erased (L19). A script, name resolution, a
//! token request and the connection can each take longer than an erasure may.

use crate::attempt::job::Job;
use crate::store;
use hooks_core::db::Pool;
use std::time::{Duration, Instant};

/// How long a read of the event allows sending it. An erasure must take effect within five seconds. Most requests
/// start much sooner, and need no query.
const VALID_FOR: Duration = Duration::from_secs(4);

/// The permission to send an event.
#[derive(Debug, Clone)]
pub struct Clearance {
    pool: Pool,
    source: String,
    sequence: i64,
    /// A time before the event was read.
    read_at: Instant,
}

impl Clearance {
    pub fn new(pool: &Pool, job: &Job) -> Self {
        let claim = &job.claim;
        Self {
            pool: pool.clone(),
            source: claim.source.clone(),
            sequence: claim.sequence,
            read_at: job.confirmed,
        }
    }

    /// Whether the event may be sent now. False if it was erased, or if the database does not respond in time.
    pub async fn holds(&self) -> bool {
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

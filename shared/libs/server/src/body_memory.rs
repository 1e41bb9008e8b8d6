//! Limits the memory that stored bodies take while a service sends or examines them
//! (docs/design/ingest.md#bounded-memory).

use crate::quota::Quota;
use bytes::Bytes;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard, Semaphore};
use tokio::time::timeout;
use uuid::Uuid;

/// A response is sent in chunks of this size, because actix copies each chunk.
const CHUNK_BYTES: usize = 48 << 10;
/// How long a download waits for memory before it gets 503. This is shorter than clients' timeouts.
const DOWNLOAD_WAIT: Duration = Duration::from_secs(5);
/// A download up to this size is not counted and never waits, because it takes no more memory than
/// the buffers of its socket.
const UNCOUNTED_DOWNLOAD_BYTES: usize = 256 << 10;

/// The memory for the bodies that a program loads. Cheap to clone.
#[derive(Debug, Clone)]
pub struct BodyMemory {
    /// One permit for each KiB.
    free: Arc<Semaphore>,
    limit_kib: usize,
}

impl BodyMemory {
    /// Creates a budget with all its memory free.
    pub fn new(limit_bytes: usize) -> Self {
        let limit_kib = limit_bytes / 1024;
        Self {
            free: Arc::new(Semaphore::new(limit_kib)),
            limit_kib,
        }
    }

    /// Waits until this many bytes are free, and reserves them. A request above the limit reserves
    /// all memory.
    pub async fn reserve(&self, bytes: usize) -> ReservedMemory {
        let kib = bytes.div_ceil(1024).min(self.limit_kib);
        // The semaphore is never closed.
        let permit = self.free.clone().acquire_many_owned(kib as u32).await;
        ReservedMemory::new(permit.ok())
    }
}

/// The memory for responses that clients have not read yet. Cheap to clone.
#[derive(Debug, Clone)]
pub struct DownloadMemory(Quota);

impl DownloadMemory {
    /// Creates a budget with all its memory free.
    pub fn new(limit_bytes: usize) -> Self {
        Self(Quota::of_memory("memory for downloads", limit_bytes))
    }

    /// Reserves memory for a body that is not loaded yet. Returns `None` if other downloads keep
    /// the memory for too long. This can wait for seconds, so don't hold a database connection.
    pub async fn reserve(&self, client: Uuid, bytes: usize) -> Option<ReservedMemory> {
        if bytes <= UNCOUNTED_DOWNLOAD_BYTES {
            return Some(ReservedMemory::default());
        }

        let share = timeout(DOWNLOAD_WAIT, self.0.take(client, bytes))
            .await
            .ok()?;
        Some(ReservedMemory::new(share))
    }

    /// Counts a response that is in memory already, and so must not wait. Returns `None` if there
    /// is no room for it.
    pub fn try_keep(&self, client: Uuid, response: Bytes) -> Option<Bytes> {
        if response.len() <= UNCOUNTED_DOWNLOAD_BYTES {
            return Some(response);
        }

        let Some(share) = self.0.try_take(client, response.len()) else {
            self.0.warn(client);
            return None;
        };
        Some(ReservedMemory::new(share).attach(response))
    }
}

/// Memory that stays reserved until all clones are dropped. The default reserves nothing.
#[derive(Debug, Clone, Default)]
pub struct ReservedMemory {
    _guard: Option<Arc<dyn Debug + Send + Sync>>,
}

impl ReservedMemory {
    fn new(guard: impl Debug + Send + Sync + 'static) -> Self {
        Self {
            _guard: Some(Arc::new(guard)),
        }
    }

    /// Keeps the memory reserved until the returned body and its slices are dropped.
    pub fn attach(&self, body: Bytes) -> Bytes {
        Bytes::from_owner(ReservedBody {
            body,
            _memory: self.clone(),
        })
    }
}

struct ReservedBody {
    body: Bytes,
    _memory: ReservedMemory,
}

impl AsRef<[u8]> for ReservedBody {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

/// Splits a body into chunks, without copying it.
pub fn chunks(body: Bytes) -> impl Iterator<Item = Bytes> {
    let starts = (0..body.len()).step_by(CHUNK_BYTES);
    starts.map(move |start| body.slice(start..body.len().min(start + CHUNK_BYTES)))
}

/// Waits for the process's only permit to examine bodies that may be large. There is only one,
/// because reading and parsing a body takes several times its size in memory. Never hold the permit
/// while waiting for a client.
pub async fn large_body_permit() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::const_new(());
    LOCK.lock().await
}

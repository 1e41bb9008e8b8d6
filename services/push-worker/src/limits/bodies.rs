//! Limits the memory that the bodies of events take.

use bytes::Bytes;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum size of the bodies in memory, in KiB: once for those that claims load, and once for larger ones.
const BODIES_KIB: usize = 128 << 10;

/// The size of the largest body that a claim loads, in bytes. Even if all `slots` hold such a body, they stay within the limit.
pub fn inline_limit(slots: usize) -> usize {
    (BODIES_KIB << 10) / slots.max(512)
}

/// The memory for bodies that are too large to be loaded with their claim.
#[derive(Debug)]
pub struct LargeBodies(Arc<Semaphore>);

impl Default for LargeBodies {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(BODIES_KIB)))
    }
}

impl LargeBodies {
    /// Waits until a body of this many bytes fits.
    pub async fn reserve(&self, size: usize) -> Option<Reserved> {
        let kib = (size / 1024 + 1).min(BODIES_KIB) as u32;
        self.0
            .clone()
            .acquire_many_owned(kib)
            .await
            .ok()
            .map(Reserved)
    }
}

/// The memory for one body.
#[derive(Debug)]
pub struct Reserved(OwnedSemaphorePermit);

impl Reserved {
    /// The memory stays reserved until the returned body and its clones are dropped.
    pub fn hold(self, body: Bytes) -> Bytes {
        Bytes::from_owner(Held {
            body,
            _permit: self.0,
        })
    }
}

struct Held {
    body: Bytes,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

//! The memory that one listener keeps until its client has read it: a page of events, and the HTTP
//! server's copy of the message that is being sent.

use super::prepared::PreparedPage;
use crate::frame::MAX_MESSAGE_BYTES;
use hooks_server::quota::{Quota, QuotaShare};
use tokio_util::task::AbortOnDropHandle;
use uuid::Uuid;

/// The memory that a page reserves until its size is known. That is enough for the largest message
/// in its masked and its unmasked form, and for the server's copy of it.
pub(super) const PAGE_ESTIMATE_BYTES: usize = 3 * MAX_MESSAGE_BYTES;
/// Messages up to this size need no reservation, because they fit into the server's write buffer.
const UNCOUNTED_MESSAGE_BYTES: usize = 32 << 10;

/// A page for one listener, with the memory to keep and send it.
#[derive(Debug)]
pub struct ReservedPage {
    pub page: PreparedPage,
    pub memory: QuotaShare,
}

impl ReservedPage {
    /// Resizes `memory` to what the page needs. That includes the copy of its largest message, so
    /// that listeners never wait for each other's pages.
    pub(super) fn new(page: PreparedPage, mut memory: QuotaShare) -> Self {
        let sizes = page.events.iter().map(|event| event.memory_bytes());
        let lengths = page.events.iter().map(|event| event.message.len());
        memory.resize(sizes.sum::<usize>() + lengths.max().unwrap_or(0));

        Self { page, memory }
    }
}

/// One listener's reservation for the server's copy of a message from the feed.
#[derive(Debug)]
pub struct MessageMemory {
    quota: Quota,
    client: Uuid,
    reserved: Option<QuotaShare>,
    /// The task that waits for the quota. It is a separate task, because nobody polls a stalled
    /// listener, whose place in the quota's queue would then block the other streams of its client.
    waiting: Option<AbortOnDropHandle<QuotaShare>>,
}

impl MessageMemory {
    pub fn new(quota: Quota, client: Uuid) -> Self {
        Self {
            quota,
            client,
            reserved: None,
            waiting: None,
        }
    }

    /// Reserves memory for a message. If it returns false, call [`Self::wait`], and then this again.
    pub fn try_reserve(&mut self, bytes: usize) -> bool {
        let reserved_bytes = self.reserved.as_ref().map_or(0, QuotaShare::amount);
        if bytes <= reserved_bytes.max(UNCOUNTED_MESSAGE_BYTES) {
            return true;
        }
        if self.is_waiting() {
            return false;
        }

        self.reserved = self.quota.try_take(self.client, bytes);
        if self.reserved.is_some() {
            return true;
        }

        let quota = self.quota.clone();
        let client = self.client;
        let task = tokio::spawn(async move { quota.take(client, bytes).await });
        self.waiting = Some(AbortOnDropHandle::new(task));
        false
    }

    pub fn is_waiting(&self) -> bool {
        self.waiting.is_some()
    }

    /// Waits for the memory that [`Self::try_reserve`] did not get. Cancel-safe.
    pub async fn wait(&mut self) {
        if let Some(waiting) = self.waiting.as_mut() {
            self.reserved = waiting.await.ok();
            self.waiting = None;
        }
    }

    pub fn release(&mut self) {
        self.reserved = None;
    }
}

//! The chunks that a listener is about to send, and the time of its next keepalive.

use crate::frame::{self, KEEPALIVE};
use bytes::Bytes;
use hooks_subscribe_api::{MissedEvents, Notice, NoticeReason};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Chunks of the response body, in the order in which they will be written.
///
/// The queue stays short, because a listener reads its next event only when the queue is empty.
#[derive(Debug)]
pub struct SendQueue {
    chunks: VecDeque<Bytes>,
    /// Whether the client has requested notices.
    has_notices: bool,
    /// The source that notices name, if the stream is merged with those of other sources.
    notice_source: Option<Arc<str>>,
    keepalive_interval: Duration,
    keepalive_at: Instant,
}

impl SendQueue {
    pub fn new(
        has_notices: bool,
        notice_source: Option<Arc<str>>,
        keepalive_interval: Duration,
    ) -> Self {
        Self {
            chunks: VecDeque::new(),
            has_notices,
            notice_source,
            keepalive_interval,
            keepalive_at: Instant::now() + keepalive_interval,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn pop(&mut self) -> Option<Bytes> {
        self.chunks.pop_front()
    }

    /// Queues an event's message, and postpones the next keepalive.
    pub fn push_message(&mut self, message: Bytes) {
        self.keepalive_at = Instant::now() + self.keepalive_interval;
        self.chunks.push_back(message);
    }

    /// Queues an update as a comment, and also as a notice if the client has requested notices.
    pub fn push_update(&mut self, reason: NoticeReason, missed: Option<MissedEvents>, cursor: i64) {
        self.chunks.extend(frame::update_comment(reason, missed));

        if self.has_notices {
            let notice = Notice::new(reason, missed, self.notice_source.as_deref());
            self.chunks.push_back(frame::notice(&notice, cursor));
        }
    }

    pub fn keepalive_at(&self) -> Instant {
        self.keepalive_at
    }

    pub fn push_keepalive_if_due(&mut self) {
        let now = Instant::now();
        if now >= self.keepalive_at {
            self.keepalive_at = now + self.keepalive_interval;
            self.chunks.push_back(KEEPALIVE);
        }
    }
}

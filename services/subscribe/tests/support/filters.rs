//! Events with a type to filter by.

use super::fresh_event;
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::{Message, Stream};

pub fn with_type(event_type: &'static str) -> NewEvent<'static> {
    NewEvent {
        event_type: Some(event_type),
        ..fresh_event()
    }
}

pub const PAID: &str = "/subscribe/render?where=type=paid";

pub const CHECKS: &str = "hooks_subscribe_filter_checks_total{source=\"render\"}";

/// The next message that is not about the stream itself, and the notices before it.
pub async fn next_event(stream: &mut Stream) -> (Message, Vec<Message>) {
    let mut notices = Vec::new();
    loop {
        let message = stream.next_message(TIMEOUT).await;
        if message.event.as_deref() != Some("hooks.notice") {
            return (message, notices);
        }
        notices.push(message);
    }
}

pub async fn next_events(stream: &mut Stream, n: usize) -> Vec<i64> {
    let mut sequences = Vec::new();
    while sequences.len() < n {
        sequences.push(next_event(stream).await.0.sequence());
    }
    sequences
}

/// Reads up to the notice that moves the cursor to `cursor`. Returns how many events the notices
/// leave out.
pub async fn until_notice(stream: &mut Stream, cursor: i64) -> u64 {
    let mut count = 0;
    loop {
        let notice = stream.next_message(TIMEOUT).await;
        assert_eq!(
            notice.event.as_deref(),
            Some("hooks.notice"),
            "an event came: {}",
            notice.data
        );
        count += notice.json()["count"].as_u64().expect("a count");
        if notice.sequence() == cursor {
            return count;
        }
    }
}

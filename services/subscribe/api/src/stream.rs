//! What a stream reports about itself, such as skipped events. All clients get this as SSE
//! comments. Some APIs hide comments, so clients can also request *notices*, which are ordinary
//! messages.

use hooks_core::text_enum;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use utoipa::ToSchema;

/// The `event` line of a [`Notice`].
pub const NOTICE_EVENT: &str = "hooks.notice";

/// Events after the cursor that a listener does not get. Delivered events may lie between `first`
/// and `last`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MissedEvents {
    /// The number of missed events.
    pub count: u64,
    /// The sequence of the first one.
    pub first: i64,
    /// The sequence of the last one.
    pub last: i64,
}

impl MissedEvents {
    /// Adds a missed event. Call this in ascending order of sequence.
    pub fn add(&mut self, sequence: i64) {
        if self.count == 0 {
            self.first = sequence;
        }
        self.last = sequence;
        self.count += 1;
    }

    /// Parses the number and the range in a comment, such as `3` and `37..41`.
    fn parse(count: &str, range: &str) -> Option<Self> {
        let (first, last) = range.split_once("..")?;
        Some(Self {
            count: count.parse().ok()?,
            first: first.parse().ok()?,
            last: last.parse().ok()?,
        })
    }
}

/// A comment line of the stream. It displays as the text after `: `.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum Comment {
    /// Sent at the interval that the header `X-Hooks-Keepalive` announces, even on busy streams.
    #[display("keepalive")]
    Keepalive,
    /// The initial backfill skipped these events as stale.
    #[display("skipped {} stale events {}..{}", _0.count, _0.first, _0.last)]
    Skipped(MissedEvents),
    /// Retention deleted these events before the client reconnected.
    #[display("expired {} events {}..{}", _0.count, _0.first, _0.last)]
    Expired(MissedEvents),
    /// The client's cursor is beyond the newest event.
    #[display("ahead of log")]
    AheadOfLog,
}

impl Comment {
    /// Parses the text after `: `. Returns `None` for other comments, which clients ignore.
    pub fn parse(text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        match words[..] {
            ["keepalive"] => Some(Self::Keepalive),
            ["skipped", count, .., range] => MissedEvents::parse(count, range).map(Self::Skipped),
            ["expired", count, .., range] => MissedEvents::parse(count, range).map(Self::Expired),
            ["ahead", "of", "log"] => Some(Self::AheadOfLog),
            _ => None,
        }
    }
}

text_enum! {
    /// What a notice reports. Clients ignore notices with other reasons.
    NoticeReason {
        /// The stream starts.
        Start = "start",
        /// The initial backfill skipped events as stale.
        Skipped = "skipped",
        /// Retention deleted events before the client reconnected.
        Expired = "expired",
        /// The client's filter left out events since the last message.
        Filtered = "filtered",
        /// The client's cursor is beyond the newest event, as after a restore.
        AheadOfLog = "ahead_of_log",
    }
}

/// The `data` of a `hooks.notice` message. The message's `id` is the client's cursor.
// The order of the members is part of the contract.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Notice<'a> {
    /// What the notice reports.
    pub reason: NoticeReason,
    /// The number of events that the client does not get.
    pub count: u64,
    /// The sequence of the first of these events.
    pub first: Option<i64>,
    /// The sequence of the last of these events.
    pub last: Option<i64>,
    /// Always `@none`. It is not base64, so that old clients skip the message as malformed.
    pub body: Cow<'a, str>,
    /// The source that the notice is about. It is present only in a stream of several sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Cow<'a, str>>,
}

impl<'a> Notice<'a> {
    /// Creates a notice. Pass a `source` only in a stream of several sources.
    pub fn new(
        reason: NoticeReason,
        missed: Option<MissedEvents>,
        source: Option<&'a str>,
    ) -> Self {
        Self {
            reason,
            count: missed.map_or(0, |missed| missed.count),
            first: missed.map(|missed| missed.first),
            last: missed.map(|missed| missed.last),
            body: "@none".into(),
            source: source.map(Cow::Borrowed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_parse_as_they_display() {
        let missed = MissedEvents {
            count: 3,
            first: 37,
            last: 41,
        };

        for (comment, text) in [
            (Comment::Keepalive, "keepalive"),
            (Comment::Skipped(missed), "skipped 3 stale events 37..41"),
            (Comment::Expired(missed), "expired 3 events 37..41"),
            (Comment::AheadOfLog, "ahead of log"),
        ] {
            assert_eq!(comment.to_string(), text);
            assert_eq!(Comment::parse(text), Some(comment));
        }

        assert_eq!(Comment::parse("skipped some events"), None);
    }
}

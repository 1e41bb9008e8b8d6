//! One connection to the stream. It counts as dead if it is silent for two and a half keepalive
//! intervals.

use super::SleepAwareInstant;
use super::message::Message;
use super::parser::{Frame, Parser};
use crate::client::{Endpoint, Rejection, unreachable};
use crate::error::CommandError;
use anyhow::Result;
use bytes::Bytes;
use hooks_filter::{Filter, UnreadableBody};
use hooks_subscribe_api::forward::{TARGET_HEADER, WANTED_HEADER, WantedReports};
use hooks_subscribe_api::{Comment, NOTICE_EVENT, Notice, NoticeReason};
use std::fmt::Display;
use std::time::Duration;

/// The keepalive interval to assume if the server announces none.
const ASSUMED_KEEPALIVE: Duration = Duration::from_secs(30);
/// If the server announces a longer interval, it is treated as a mistake and ignored.
const MAX_KEEPALIVE_SECONDS: f64 = 3600.0;
/// How many keepalive intervals a connection may be silent. This tolerates one missing keepalive.
const MAX_SILENT_INTERVALS: f64 = 2.5;
/// Time limit for the response's headers, which the server sends immediately.
const HEAD_TIMEOUT: Duration = Duration::from_secs(30);

/// What a connection has received, or what the reader reports about its connections.
#[derive(Debug)]
pub enum StreamItem {
    Connected(Connected),
    Message(Box<Message>),
    /// A message that cannot be read, and why.
    Unreadable {
        sequence: Option<i64>,
        reason: String,
    },
    Comment(Comment),
    /// The filter left out the events up to the sequence `last`.
    Filtered {
        last: i64,
    },
    /// An event that is left out, because the filter cannot read its body.
    Unjudged {
        sequence: i64,
        moves_cursor: bool,
        reason: UnreadableBody,
    },
    /// The connection was lost, for this reason. It is reported once, and the reader keeps
    /// reconnecting.
    Lost(String),
    /// The server rejects the request permanently. Nothing follows.
    Stopped(anyhow::Error),
}

/// A new connection.
#[derive(Debug, Clone, Copy)]
pub struct Connected {
    /// The sequence after which this connection starts.
    pub cursor: i64,
    /// The sequence of the source's newest event.
    pub newest: i64,
    /// True if an earlier connection was lost.
    pub is_reconnect: bool,
    pub wanted_reports: Option<WantedReports>,
}

/// How a connection ended.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionEnd {
    #[error("the relay closed the connection")]
    Closed,
    #[error("the connection broke: {0}")]
    Broken(String),
    #[error(
        "nothing came for {:.1} s, not even a keepalive: the connection is dead",
        .0.as_secs_f64()
    )]
    Silent(Duration),
    #[error("{0}")]
    Malformed(#[from] super::parser::LineTooLong),
}

/// An open connection to the stream of one source.
#[derive(Debug)]
pub struct StreamConnection {
    source: String,
    response: reqwest::Response,
    parser: Parser,
    /// How often the server sends a keepalive.
    pub keepalive_interval: Duration,
    /// What the service wants a forwarder to report, if anything.
    pub wanted_reports: Option<WantedReports>,
}

impl StreamConnection {
    /// Connects. The stream starts after the event `since`, which is a sequence or `latest`. A
    /// forwarder passes the origin of its target's URL in `forward_target`.
    pub async fn open(
        endpoint: &Endpoint,
        source: &str,
        since: impl Display,
        filter: Option<&Filter>,
        forward_target: Option<&str>,
    ) -> Result<Self> {
        let since = since.to_string();
        let mut request = stream_request(endpoint, source, &[("since", &since)], filter)?;
        if let Some(target) = forward_target {
            request = request.header(TARGET_HEADER, target);
        }
        Self::send(endpoint, source, request).await
    }

    /// Connects after the newest event, and returns that event's sequence too. Such a stream has no
    /// initial backfill, so it sends every later event, even a stale one.
    pub async fn open_live(
        endpoint: &Endpoint,
        source: &str,
        filter: Option<&Filter>,
    ) -> Result<(Self, i64)> {
        let query = [("since", "latest"), ("notices", "1")];
        let request = stream_request(endpoint, source, &query, filter)?;
        let mut connection = Self::send(endpoint, source, request).await?;

        // The first message is the notice `start`, whose id is the stream's cursor.
        loop {
            match connection.next_frame().await {
                Ok(Frame::Message { id: Some(id), .. }) => return Ok((connection, id)),
                Ok(_) => {}
                Err(end) => return Err(CommandError::unreachable(end.to_string()).into()),
            }
        }
    }

    async fn send(
        endpoint: &Endpoint,
        source: &str,
        request: reqwest::RequestBuilder,
    ) -> Result<Self> {
        let Ok(result) = tokio::time::timeout(HEAD_TIMEOUT, request.send()).await else {
            let message = format!(
                "the subscribe service at {} does not respond within {} s",
                endpoint.base,
                HEAD_TIMEOUT.as_secs()
            );
            return Err(CommandError::unreachable(message).into());
        };
        let response = result.map_err(|error| unreachable(endpoint, &error))?;

        if response.status() != reqwest::StatusCode::OK {
            let rejection = Rejection::read(response).await;
            return Err(rejection.explain(endpoint, &format!("source `{source}`")));
        }
        check_content_type(endpoint, &response)?;

        let wanted = response.headers().get(WANTED_HEADER);
        Ok(Self {
            wanted_reports: wanted.and_then(|value| value.to_str().ok()?.parse().ok()),
            source: source.to_owned(),
            keepalive_interval: keepalive_interval(&response),
            response,
            parser: Parser::default(),
        })
    }

    /// The next message or comment.
    pub async fn next(&mut self) -> Result<StreamItem, ConnectionEnd> {
        loop {
            let frame = self.next_frame().await?;
            if let Some(item) = parse_frame(&self.source, frame) {
                return Ok(item);
            }
        }
    }

    async fn next_frame(&mut self) -> Result<Frame, ConnectionEnd> {
        loop {
            if let Some(frame) = self.parser.next_frame() {
                return Ok(frame);
            }

            let bytes = self.read().await?;
            self.parser.feed(&bytes)?;
        }
    }

    /// The next bytes. Time during which the computer sleeps counts as silence, so a dead
    /// connection is noticed right after waking.
    pub async fn read(&mut self) -> Result<Bytes, ConnectionEnd> {
        let started = SleepAwareInstant::now();
        let mut chunk = std::pin::pin!(self.response.chunk());
        let max_silence = self.keepalive_interval.mul_f64(MAX_SILENT_INTERVALS);
        let check_interval = (max_silence / 5).min(Duration::from_secs(1));

        loop {
            match tokio::time::timeout(check_interval, &mut chunk).await {
                Ok(Ok(Some(bytes))) => return Ok(bytes),
                Ok(Ok(None)) => return Err(ConnectionEnd::Closed),
                Ok(Err(error)) => {
                    let cause = crate::client::cause(&error);
                    // A relay that shuts down doesn't end the response properly, so treat this as a
                    // normal close.
                    if cause.contains("unexpected EOF") {
                        return Err(ConnectionEnd::Closed);
                    }
                    return Err(ConnectionEnd::Broken(cause));
                }
                Err(_) => {
                    let silent = started.elapsed();
                    if silent >= max_silence {
                        return Err(ConnectionEnd::Silent(silent));
                    }
                }
            }
        }
    }
}

fn stream_request(
    endpoint: &Endpoint,
    source: &str,
    query: &[(&str, &str)],
    filter: Option<&Filter>,
) -> Result<reqwest::RequestBuilder> {
    let mut url = endpoint.url(&["subscribe", source]);
    url.query_pairs_mut().extend_pairs(query);

    let mut request = endpoint
        .request(reqwest::Method::GET, url)?
        .header(reqwest::header::ACCEPT, "text/event-stream")
        .header(reqwest::header::CACHE_CONTROL, "no-cache");

    if let Some(filter) = filter {
        // A filter can be too long for a URL. JSON allows the character DEL, but headers do not.
        let value = filter.as_str().replace('\x7f', "\\u007f");
        request = request.header("x-hooks-where", value.into_bytes());
    }
    Ok(request)
}

/// Fails unless the response is an event stream. Some web servers answer every path with 200.
fn check_content_type(endpoint: &Endpoint, response: &reqwest::Response) -> Result<()> {
    let content_type = response
        .headers()
        .get(reqwest::header::CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    if content_type.is_some_and(|content_type| content_type.starts_with("text/event-stream")) {
        return Ok(());
    }

    Err(CommandError::failed(format!(
        "{} responds with {}, not with an event stream: is it the subscribe service? \
         Name it with --server or HOOKS_SERVER",
        endpoint.base,
        content_type.map_or("no content type".to_owned(), crate::output::printable)
    ))
    .into())
}

fn keepalive_interval(response: &reqwest::Response) -> Duration {
    let header = response
        .headers()
        .get("x-hooks-keepalive")
        .and_then(|value| value.to_str().ok());
    match header.and_then(|text| text.trim().parse::<f64>().ok()) {
        Some(seconds) if seconds > 0.0 && seconds <= MAX_KEEPALIVE_SECONDS => {
            Duration::from_secs_f64(seconds)
        }
        _ => ASSUMED_KEEPALIVE,
    }
}

/// Interprets a frame. Returns `None` for comments and notices (the server's messages about the
/// stream itself) that need no action.
fn parse_frame(source: &str, frame: Frame) -> Option<StreamItem> {
    match frame {
        Frame::Comment(text) => Comment::parse(&text).map(StreamItem::Comment),
        Frame::Message { id, event, data } if event == NOTICE_EVENT => {
            match serde_json::from_str::<Notice<'_>>(&data).ok()?.reason {
                NoticeReason::Filtered => Some(StreamItem::Filtered { last: id? }),
                // The stream reports these in comments as well.
                NoticeReason::Start
                | NoticeReason::Skipped
                | NoticeReason::Expired
                | NoticeReason::AheadOfLog => None,
            }
        }
        Frame::Message { id, event, data } => {
            // Messages of `hooks.system` and similar sources name their source in the `event`
            // field.
            let source = if event.is_empty() { source } else { &event };
            Some(match Message::parse(source, id, &data) {
                Ok(message) => StreamItem::Message(Box::new(message)),
                Err(error) => StreamItem::Unreadable {
                    sequence: id,
                    reason: error.message,
                },
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notice(id: Option<i64>, data: &str) -> Option<StreamItem> {
        let frame = Frame::Message {
            id,
            event: NOTICE_EVENT.to_owned(),
            data: data.to_owned(),
        };
        parse_frame("demo", frame)
    }

    #[test]
    fn only_the_notice_of_filtered_events_moves_the_cursor() {
        let filtered = r#"{"reason":"filtered","count":2,"first":3,"last":8,"body":"@none"}"#;
        let start = r#"{"reason":"start","count":0,"body":"@none"}"#;

        assert!(matches!(
            notice(Some(9), filtered),
            Some(StreamItem::Filtered { last: 9 })
        ));
        for (id, data) in [(None, filtered), (Some(9), start), (Some(9), "nonsense")] {
            assert!(notice(id, data).is_none(), "{data}");
        }
    }

    #[test]
    fn unknown_comments_are_ignored() {
        for text in [
            "",
            "skipped",
            "skipped x stale events 1..2",
            "skipped 3 stale events 5-9",
            "lost 1 events 1..1",
        ] {
            assert!(
                parse_frame("demo", Frame::Comment(text.to_owned())).is_none(),
                "{text}"
            );
        }
    }
}

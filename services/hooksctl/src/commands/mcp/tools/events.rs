//! The tools that read events from subscribe. They don't return an event's headers, because
//! subscribe leaves the credentials in them unmasked for an administrator's token.

use super::Tool;
use crate::client::Endpoint;
use crate::commands::events::search_hints;
use crate::commands::mcp::arguments::{EventArgument, Limit, Search, Sequence, Source};
use crate::commands::mcp::cursor::EventReader;
use crate::commands::mcp::list::EventList;
use crate::commands::mcp::summary::{McpEventSummary, short};
use crate::commands::mcp::{Context, MAX_WAITS, body};
use crate::error::{Exit, is_erased};
use anyhow::{Result, anyhow, ensure};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use hooks_core::event::header;
use hooks_filter::BodyFormat;
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::Instant;

/// How many sources `list_sources` looks up concurrently. Each takes a request.
const CONCURRENT_SOURCES: usize = 8;
const DEFAULT_WAIT_SECONDS: u64 = 30;
/// The longest wait. The official MCP clients give up after 60 seconds, and the last request to
/// the relay can take another 5 seconds.
const MAX_WAIT_SECONDS: u64 = 50;
const WAIT_INTERVAL: Duration = Duration::from_millis(250);

/// Lists up to 100 sources of webhooks, each with the sequence of its newest event, or 0. Call this
/// before you trigger a webhook, and give that sequence to wait_for_event.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListSources {
    /// Only sources whose name starts with this. Use it if `has_more` is true.
    prefix: Option<String>,
}

impl Tool for ListSources {
    const NAME: &str = "list_sources";

    async fn call(self, context: &Context) -> Result<Value> {
        let endpoint = context.global.subscribe()?;
        let mut names = endpoint.sources().await?;
        names.retain(|name| name.starts_with(self.prefix.as_deref().unwrap_or_default()));
        let has_more = names.len() > usize::from(Limit::MAX);
        names.truncate(Limit::MAX.into());

        let sources = stream::iter(names).map(|name| describe_source(&endpoint, name));
        let sources: Vec<Value> = sources.buffered(CONCURRENT_SOURCES).try_collect().await?;
        Ok(json!({"sources": sources, "has_more": has_more}))
    }
}

async fn describe_source(endpoint: &Endpoint, name: String) -> Result<Value> {
    let newest = endpoint.newest(&name).await?;
    Ok(json!({"name": name, "newest_sequence": newest}))
}

/// Lists or searches the stored events of a source, newest first, without their bodies. If
/// `next_before` is not null, more events may match, even if the list is empty: call again with it
/// as `before`. If a search finds nothing, a `hint` under `untrusted` may say why. `unreadable`
/// names the events that are left out because the search cannot read their body.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListEvents {
    source: Source,
    search: Option<Search>,
    /// Only events with a lower sequence. Omit it, or give 0, to start with the newest event.
    before: Option<Sequence>,
    limit: Option<Limit>,
}

impl Tool for ListEvents {
    const NAME: &str = "list_events";

    async fn call(self, context: &Context) -> Result<Value> {
        let endpoint = context.global.subscribe()?;
        let Limit(limit) = self.limit.unwrap_or_default();
        let mut list = EventList {
            endpoint: &endpoint,
            source: &self.source,
            search: self.search.map(String::from),
            before: self.before.map(|before| before.0),
            limit: limit.into(),
            unjudged: Default::default(),
        };
        let (events, next_before) = list.read(&context.global).await?;

        let mut result = json!({"events": events, "next_before": next_before});
        if !list.unjudged.is_empty() {
            result["unreadable"] = json!(list.unjudged);
        }
        if events.is_empty() {
            let search = list.search.as_deref();
            let hints = search_hints(&context.global, Some(&self.source), search).await;
            if !hints.is_empty() {
                // A hint can quote a field name from an event, so it is untrusted.
                let hints: Vec<String> = hints.iter().map(|hint| short(hint)).collect();
                result["untrusted"] = json!({"hint": hints.join(" ")});
            }
        }
        Ok(result)
    }
}

/// Returns an event with up to 16 KiB of its body, as filters see it: decompressed, in UTF-8, and a
/// form as JSON. `decoded` says whether that has changed it. If `next_offset` is not null, call
/// again with it as `offset`, or select a smaller part with `pointer`. explain_event has the
/// headers.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GetEvent {
    event: EventArgument,
    /// A JSON Pointer that selects one part of a JSON body or a form, such as `/data/items/0`.
    pointer: Option<String>,
    /// Where to start, in bytes of the body or of the selected part. Default: 0.
    offset: Option<usize>,
    /// Return the bytes as they were received. Default: false.
    raw: Option<bool>,
}

impl Tool for GetEvent {
    const NAME: &str = "get_event";

    async fn call(self, context: &Context) -> Result<Value> {
        let endpoint = context.global.subscribe()?;
        let selection = BodySelection {
            pointer: self.pointer,
            offset: self.offset.unwrap_or(0),
            is_raw: self.raw.unwrap_or(false),
        };

        fetch(
            &endpoint,
            &self.event.source,
            self.event.sequence,
            selection,
        )
        .await
    }
}

/// Which part of a body to return. By default, it is the start of the decoded body.
#[derive(Default)]
struct BodySelection {
    pointer: Option<String>,
    offset: usize,
    is_raw: bool,
}

/// The part of a body that a [`BodySelection`] has selected.
struct BodyPart {
    excerpt: body::Excerpt,
    /// Whether decoding has changed the body.
    is_decoded: bool,
}

impl BodySelection {
    fn apply(&self, format: &BodyFormat, body: &Bytes) -> Result<BodyPart> {
        let decoded_body = if self.is_raw {
            None
        } else {
            body::decode(format, body)
        };
        let content = decoded_body.as_ref().unwrap_or(body);

        Ok(BodyPart {
            excerpt: body::excerpt(content, self.pointer.as_deref(), self.offset)?,
            is_decoded: decoded_body.is_some(),
        })
    }
}

/// Fetches an event, and returns its summary with a part of its body.
async fn fetch(
    endpoint: &Endpoint,
    source: &str,
    sequence: i64,
    selection: BodySelection,
) -> Result<Value> {
    let (message, _) = endpoint.event(source, sequence).await?;
    let body = endpoint.body(&message).await?;
    let format = BodyFormat::from_headers(&message.headers);

    // Parsing a large body takes a while, which must not delay other requests.
    let BodyPart {
        excerpt,
        is_decoded,
    } = tokio::task::spawn_blocking(move || selection.apply(&format, &body)).await??;

    let content_type = header(&message.headers, "content-type").map(String::from_utf8_lossy);
    let mut event = serde_json::to_value(McpEventSummary::from_message(&message))?;
    event["decoded"] = json!(is_decoded);
    event["encoding"] = json!(excerpt.encoding);
    event["next_offset"] = json!(excerpt.next_offset);
    event["untrusted"]["content_type"] = json!(content_type.as_deref().map(short));
    event["untrusted"]["body"] = json!(excerpt.content);
    Ok(event)
}

/// Waits for the first matching event after a sequence, and returns it as get_event does. Call
/// list_sources first, then trigger the webhook, then wait with the source's `newest_sequence` as
/// `after`. Otherwise a fast webhook arrives before the wait begins. After a timeout, `event` is
/// null. Continue with `next_after` as `after`, and you miss nothing in between. `truncated` means
/// that events may have been deleted before you read them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WaitForEvent {
    source: Source,
    search: Option<Search>,
    /// Only events with a higher sequence. Default: the newest event.
    after: Option<Sequence>,
    /// How long to wait, 0 to 50. Default: 30.
    #[schemars(range(max = MAX_WAIT_SECONDS))]
    timeout_seconds: Option<u64>,
}

impl Tool for WaitForEvent {
    const NAME: &str = "wait_for_event";

    async fn call(self, context: &Context) -> Result<Value> {
        let seconds = self.timeout_seconds.unwrap_or(DEFAULT_WAIT_SECONDS);
        ensure!(
            seconds <= MAX_WAIT_SECONDS,
            "timeout_seconds must be at most {MAX_WAIT_SECONDS}: to wait longer, call again with \
             next_after"
        );

        let busy = |_| anyhow!("{MAX_WAITS} waits are running: retry when one has finished");
        let _permit = context.waits.try_acquire().map_err(busy)?;

        let endpoint = context.global.subscribe()?;
        let reader = EventReader {
            endpoint: &endpoint,
            source: &self.source,
            search: self.search.map(String::from),
        };
        let deadline = Instant::now() + Duration::from_secs(seconds);
        let after = match self.after {
            Some(after) => after.0,
            None => endpoint.newest(&self.source).await?,
        };

        wait(&reader, after, deadline)
            .await
            .map_err(|error| match Exit::from(&error) {
                Exit::NotFound | Exit::Rejected | Exit::Usage => error,
                _ => error.context(format!(
                    "the wait failed; to miss no event, call again with {after} as `after`"
                )),
            })
    }
}

async fn wait(reader: &EventReader<'_>, mut after: i64, deadline: Instant) -> Result<Value> {
    let mut truncated = false;
    loop {
        let result = reader.read(after).await?;
        after = result.cursor;
        truncated |= result.truncated;

        let event = match &result.event {
            Some(summary) => fetch_listed(reader, summary.sequence).await?,
            None => None,
        };
        if event.is_some() || Instant::now() >= deadline {
            return Ok(json!({"event": event, "next_after": after, "truncated": truncated}));
        }

        if !result.has_more {
            tokio::time::sleep_until(deadline.min(Instant::now() + WAIT_INTERVAL)).await;
        }
    }
}

/// Fetches an event from a list. Returns `None` if it was erased since it was listed.
async fn fetch_listed(reader: &EventReader<'_>, sequence: i64) -> Result<Option<Value>> {
    let selection = BodySelection::default();
    match fetch(reader.endpoint, reader.source, sequence, selection).await {
        Err(error) if is_erased(&error) => Ok(None),
        event => event.map(Some),
    }
}

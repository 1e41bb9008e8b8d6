//! Streams new events as server-sent events:
//! - `received`: a new event that matches the filter
//! - `changed`: a recent event was erased, or its deliveries changed
//! - `missed`: events were skipped, because too many arrived at once or a failover lost the newest
//!
//! The `id` of a message is the position after it. A client that reconnects with that id, or opens
//! the stream with the position at which a console page was rendered, misses nothing in between.

use super::{event_filter, summary};
use crate::accounts;
use crate::event_log::filter_input;
use crate::event_log::position::StreamPosition;
use crate::event_log::store::erased;
use crate::event_log::store::events::{self, EventRow};
use crate::event_log::titles::Titles;
use crate::events::EventFilter;
use crate::events::feed::{LiveUpdate, updates_since};
use crate::events::search::Judgement;
use crate::http::error::Error;
use crate::http::{Query, RequestContext, Response};
use crate::sources::store::sources::SourceHead;
use crate::state::AppState;
use bytes::Bytes;
use futures_util::stream;
use hooks_core::timing::day::Day;
use hooks_inspector_api::events::{DeliverySummary, LiveEventQuery, SearchQuery};
use hooks_postgres::{Connection, PooledConnection, StoreError};
use hooks_server::body_memory;
use hooks_subscribe_api::json_line::escape_non_ascii;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::sync::SemaphorePermit;
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::time::{Instant, sleep_until, timeout};

/// How often a comment is sent, so that proxies keep an idle connection open. `live.js` reconnects
/// after it has missed two of these heartbeats.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(15);
/// How long a stream lasts. Browsers reconnect by themselves.
const MAX_DURATION: Duration = Duration::from_secs(300);
/// Milliseconds after which browsers reconnect.
const RECONNECT_MILLIS: u64 = 1_000;
/// How often to check that the caller's permissions are unchanged.
const CHECK_ACCESS_EVERY: Duration = Duration::from_secs(3);
/// How often to look for changes of the events that were sent.
const CHECK_CHANGES_EVERY: Duration = Duration::from_secs(2);
/// How long the stream keeps reporting changes of an event after it has sent the event.
const FOLLOW_FOR: Duration = Duration::from_secs(60);
/// If an event has waited in the queue for this long, it is read again before it is sent, because
/// an erasure must take effect within five seconds.
const MAX_QUEUE_TIME: Duration = Duration::from_secs(3);
/// How long a stream waits for a permit to read, which matches the pool's wait for a connection.
const PERMIT_WAIT: Duration = Duration::from_secs(3);
/// Maximum number of events whose deliveries are watched. New events replace the oldest.
const MAX_FOLLOWED: usize = 100;

/// How the stream formats an event.
#[derive(Debug, Clone, Copy)]
pub enum MessageFormat {
    /// As the API lists it.
    Json,
    /// As a row of a console page. Only `received` has the event's title.
    ListRow(fn(&RequestContext, &EventRow, &DeliverySummary, &Titles) -> String),
    /// Without any data, for a console page that only counts new events. Changes are not reported.
    Empty,
}

impl MessageFormat {
    fn text(
        self,
        context: &RequestContext,
        row: &EventRow,
        deliveries: &DeliverySummary,
        titles: &Titles,
    ) -> String {
        match self {
            Self::Json => serde_json::to_string(&summary(context, row, deliveries.clone()))
                .map(escape_non_ascii)
                .unwrap_or_default(),
            Self::ListRow(format) => format(context, row, deliveries, titles),
            Self::Empty => "{}".to_owned(),
        }
    }
}

pub(crate) async fn live(
    context: RequestContext,
    Query(query): Query<LiveEventQuery>,
) -> Result<Response, Error> {
    // Ignore `after` here. `stream_events` reads it, to tell an empty value from a missing one.
    let LiveEventQuery {
        source,
        q,
        whole_values,
        event_type,
        provider_id,
        from,
        until,
        after: _,
    } = query;
    let query = SearchQuery {
        source,
        q,
        whole_values,
        event_type,
        provider_id,
        from,
        until,
        ..SearchQuery::default()
    };

    let filter = event_filter(&context, query)?;
    stream_events(context, filter, MessageFormat::Json).await
}

/// Responds with a stream of the new events that match the filter.
pub(crate) async fn stream_events(
    context: RequestContext,
    filter: EventFilter,
    format: MessageFormat,
) -> Result<Response, Error> {
    let after = start_position(&context)?;
    let (updates, heads) = context.state.feed.join(&context.state.pool).await?;

    let now = Instant::now();
    let mut event_stream = EventStream {
        updates,
        context,
        filter,
        format,
        queue: VecDeque::new(),
        position: StreamPosition::default(),
        followed: VecDeque::new(),
        ends_at: now + MAX_DURATION,
        has_ended: false,
        next_heartbeat: now,
        next_change_check: now + CHECK_CHANGES_EVERY,
        next_access_check: now + CHECK_ACCESS_EVERY,
        is_access_confirmed: true,
    };
    event_stream.begin(after, &heads).await?;

    let chunks = stream::unfold(event_stream, |mut event_stream| async move {
        let text = event_stream.next().await?;
        Some((Ok(Bytes::from(text)), event_stream))
    });
    Ok(Response::stream("text/event-stream", chunks)
        .with_header("Cache-Control", "no-store, no-transform")
        .with_header("X-Accel-Buffering", "no"))
}

/// Where the stream starts. After a reconnect, `Last-Event-ID` is newer than the position in the
/// URL.
fn start_position(context: &RequestContext) -> Result<Option<StreamPosition>, Error> {
    if let Some(text) = context.incoming.header("last-event-id") {
        return parse_position("Last-Event-ID", text).map(Some);
    }
    if let Some(text) = context.query.raw("after") {
        return parse_position("after", text).map(Some);
    }
    Ok(None)
}

fn parse_position(name: &str, text: &str) -> Result<StreamPosition, Error> {
    text.parse()
        .map_err(|error| Error::invalid(format!("{name}: {error}")))
}

/// The last sequence of a source that the client has seen. If that is unknown, this is the head of
/// the source, so that the client gets only new events.
fn last_seen(position: Option<&StreamPosition>, head: &SourceHead) -> i64 {
    let sequence = position.and_then(|position| position.get(&head.source));
    sequence.unwrap_or(head.sequence)
}

/// An event that was sent, and whose changes are still reported.
struct FollowedEvent {
    row: EventRow,
    deliveries: DeliverySummary,
    until: Instant,
}

/// The state of one client's stream.
struct EventStream {
    updates: broadcast::Receiver<LiveUpdate>,
    /// The updates that have been read, but not yet turned into messages.
    queue: VecDeque<LiveUpdate>,
    /// The position up to which the client has been told about events.
    position: StreamPosition,
    context: RequestContext,
    filter: EventFilter,
    format: MessageFormat,
    followed: VecDeque<FollowedEvent>,
    ends_at: Instant,
    /// Whether the stream's time is up and its final position has been sent.
    has_ended: bool,
    next_heartbeat: Instant,
    next_change_check: Instant,
    next_access_check: Instant,
    /// Whether the last check of the permissions could be completed. If not, new events wait.
    is_access_confirmed: bool,
}

impl EventStream {
    /// Queues the events between the client's position and the heads of the sources.
    async fn begin(
        &mut self,
        after: Option<StreamPosition>,
        heads: &[SourceHead],
    ) -> Result<(), Error> {
        let mut heads: Vec<&SourceHead> = heads
            .iter()
            .filter(|head| self.concerns(&head.source))
            .collect();
        let seen = |head: &SourceHead| last_seen(after.as_ref(), head);
        self.position =
            StreamPosition::from_heads(heads.iter().map(|head| (head.source.as_str(), seen(head))));

        heads.retain(|head| seen(head) != head.sequence);
        if heads.is_empty() {
            return Ok(());
        }

        let db = self.context.state.connection().await?;
        for head in heads {
            self.queue
                .extend(updates_since(&db, head, seen(head)).await?);
        }
        self.queue
            .make_contiguous()
            .sort_by_key(|update| match update {
                LiveUpdate::Event(row, _) => Some(row.received_at),
                LiveUpdate::Jump { .. } => None,
            });
        Ok(())
    }

    /// The next text to send; None ends the stream.
    async fn next(&mut self) -> Option<String> {
        loop {
            if let Some(update) = self.queue.pop_front() {
                match self.message_for(update).await {
                    Some(text) => return Some(text),
                    None => continue,
                }
            }

            tokio::select! {
                () = sleep_until(self.ends_at) => {
                    if self.has_ended {
                        return None;
                    }
                    self.has_ended = true;

                    // Send the position last, so that the client also resumes after the events that
                    // were filtered out.
                    return Some(self.heartbeat());
                }
                () = self.context.state.stopping.cancelled() => return None,
                () = sleep_until(self.next_heartbeat) => {
                    self.next_heartbeat = Instant::now() + HEARTBEAT_EVERY;
                    return Some(self.heartbeat());
                }
                () = sleep_until(self.next_access_check) => {
                    self.next_access_check = Instant::now() + CHECK_ACCESS_EVERY;
                    if !self.check_access().await {
                        return None;
                    }
                }
                () = sleep_until(self.next_change_check), if !self.followed.is_empty() => {
                    self.next_change_check = Instant::now() + CHECK_CHANGES_EVERY;
                    let messages = self.changed_messages().await;
                    if !messages.is_empty() {
                        return Some(messages);
                    }
                }
                update = self.updates.recv(), if self.is_access_confirmed => match update {
                    Ok(update) => self.queue.push_back(update),
                    Err(RecvError::Lagged(_)) => return Some(self.missed_message()),
                    Err(RecvError::Closed) => return None,
                },
            }
        }
    }

    /// The message for an update, if the client needs one.
    async fn message_for(&mut self, update: LiveUpdate) -> Option<String> {
        match update {
            LiveUpdate::Event(row, read_at) => self.message_for_event(&row, read_at.into()).await,
            LiveUpdate::Jump { source, from, last } => self.message_for_jump(&source, from, last),
        }
    }

    fn message_for_jump(&mut self, source: &str, from: i64, last: i64) -> Option<String> {
        if !self.concerns(source) {
            return None;
        }

        let has_moved = if last < from {
            self.position.go_back(source, last)
        } else {
            self.position.advance(source, last)
        };
        if !has_moved {
            return None;
        }
        Some(self.missed_message())
    }

    async fn message_for_event(&mut self, row: &EventRow, read_at: Instant) -> Option<String> {
        if !self.concerns(&row.source) || !self.position.advance(&row.source, row.sequence) {
            return None;
        }

        let Ok(is_match) = self.matches_filter(row).await else {
            return Some(self.missed_message());
        };
        if !is_match {
            return None;
        }
        if read_at.elapsed() < MAX_QUEUE_TIME {
            return Some(self.received_message(row).await);
        }

        // The event may have been erased while it waited.
        let current_row = match connect_with_permit(&self.context.state).await {
            Ok((_permit, db)) => read_again(&db, row).await,
            Err(_) => None,
        };
        match current_row {
            Some(row) => Some(self.received_message(&row).await),
            None => Some(self.missed_message()),
        }
    }

    /// A comment that keeps the connection alive and updates the client's position. Browsers hide
    /// comments from JavaScript, so a console page also gets a `heartbeat` event, which shows that
    /// it is still connected.
    fn heartbeat(&self) -> String {
        let event = match self.format {
            MessageFormat::Json => "",
            MessageFormat::ListRow(_) | MessageFormat::Empty => "event: heartbeat\ndata: {}\n",
        };
        format!(
            ": live\n{event}id: {}\nretry: {RECONNECT_MILLIS}\n\n",
            self.position
        )
    }

    fn missed_message(&self) -> String {
        format!("event: missed\nid: {}\ndata: {{}}\n\n", self.position)
    }

    async fn titles(&self, row: &EventRow) -> Result<Titles, Error> {
        let state = &self.context.state;
        match self.format {
            MessageFormat::Json | MessageFormat::Empty => Ok(Titles::default()),
            MessageFormat::ListRow(_) => {
                let (_permit, db) = connect_with_permit(state).await?;
                Titles::read(&db, &state.schemes, &[row.position()]).await
            }
        }
    }

    /// Formats a new event, and starts to follow its changes.
    async fn received_message(&mut self, row: &EventRow) -> String {
        // If the title cannot be read, the list shows the event's type instead.
        let titles = self.titles(row).await.unwrap_or_default();

        let deliveries = DeliverySummary::default();
        let text = self.format.text(&self.context, row, &deliveries, &titles);

        if !matches!(self.format, MessageFormat::Empty) {
            self.follow(row);
        }
        format!("event: received\nid: {}\ndata: {text}\n\n", self.position)
    }

    fn follow(&mut self, row: &EventRow) {
        if self.followed.len() == MAX_FOLLOWED {
            self.followed.pop_front();
        }
        self.followed.push_back(FollowedEvent {
            row: row.clone(),
            deliveries: DeliverySummary::default(),
            until: Instant::now() + FOLLOW_FOR,
        });
    }

    /// Whether the caller may see events of the source and asked for them.
    fn concerns(&self, source: &str) -> bool {
        self.context.caller.visible_sources().covers(source) && self.filter.covers(source)
    }

    /// Returns false if the caller's permissions have changed. The client then reconnects and is
    /// authenticated again.
    ///
    /// If the check itself fails, the stream gets no events until the next check. Otherwise, a
    /// caller whose access was revoked could go on receiving events by exhausting the pool. An API
    /// stream stays open meanwhile, but a console page's stream ends, because the page says "Live"
    /// for as long as it is connected.
    async fn check_access(&mut self) -> bool {
        let is_same =
            accounts::has_same_read_access(&self.context.state, &self.context.caller).await;

        self.is_access_confirmed = is_same.is_ok();
        is_same.unwrap_or(matches!(self.format, MessageFormat::Json))
    }

    /// Whether the event matches the filter.
    async fn matches_filter(&self, row: &EventRow) -> Result<bool, StoreError> {
        let filter = &self.filter;
        let is_too_early = filter.from.is_some_and(|from| row.received_at < from);
        let is_too_late = filter.until.is_some_and(|until| row.received_at >= until);
        if is_too_early || is_too_late {
            return Ok(false);
        }
        if filter.search.is_empty() {
            return Ok(true);
        }

        let has_keys = row.erased_at.is_none()
            && filter
                .search
                .has_keys(&row.ids(), row.event_type.as_deref());
        if !has_keys || !filter.search.needs_event() {
            return Ok(has_keys);
        }

        self.content_matches(row).await
    }

    /// Reads the event's headers, and its body if needed, and compares them with the search.
    async fn content_matches(&self, row: &EventRow) -> Result<bool, StoreError> {
        let filter = self.filter.clone();
        let (_permit, db) = connect_with_permit(&self.context.state).await?;
        let day = Day::containing(row.received_at);
        let max_body_bytes = if filter.search.needs_body(row.event_type.as_deref()) {
            i64::MAX
        } else {
            0
        };

        let _memory_permit = body_memory::large_body_permit().await;
        let stored_event =
            events::show_on_day(&db, &row.source, row.sequence, day, max_body_bytes).await?;
        let Some((event, _)) = stored_event else {
            return Ok(false);
        };

        // Parsing a large body takes a while, which must not delay other requests.
        let row = row.clone();
        let matches = tokio::task::spawn_blocking(move || {
            filter.judge(&row, &filter_input(&event)) == Judgement::Match
        });
        Ok(matches.await.unwrap_or(false))
    }

    /// Messages for events whose deliveries have changed. If the database does not respond, the
    /// next check catches up.
    async fn changed_messages(&mut self) -> String {
        let rows: Vec<EventRow> = self
            .followed
            .iter()
            .map(|followed| followed.row.clone())
            .collect();

        let Ok((_permit, db)) = connect_with_permit(&self.context.state).await else {
            return String::new();
        };
        let subscription = self.filter.subscription.as_ref();
        let Ok(mut states) = events::delivery_summaries(&db, &rows, subscription).await else {
            return String::new();
        };
        let keys: Vec<_> = rows
            .iter()
            .map(|row| (row.source.as_str(), row.sequence))
            .collect();
        let Ok(erased_keys) = erased::among(&db, &keys).await else {
            return String::new();
        };

        let mut text = String::new();
        for followed in &mut self.followed {
            let key = (followed.row.source.clone(), followed.row.sequence);
            let deliveries = states.remove(&key).unwrap_or_default();
            let was_erased = followed.row.erased_at.is_none() && erased_keys.contains(&key);
            if was_erased {
                let Some(row) = read_again(&db, &followed.row).await else {
                    continue;
                };
                followed.row = row;
            }

            if was_erased || deliveries != followed.deliveries {
                let row = self.format.text(
                    &self.context,
                    &followed.row,
                    &deliveries,
                    &Titles::default(),
                );
                text.push_str(&format!("event: changed\ndata: {row}\n\n"));
                followed.deliveries = deliveries;
            }
        }

        let now = Instant::now();
        self.followed.retain(|followed| followed.until > now);
        text
    }
}

/// Gets a connection for reading events. It takes one of a limited number of permits, because a new
/// event makes all streams read at once, and other requests would otherwise wait behind them.
async fn connect_with_permit(
    state: &AppState,
) -> Result<(SemaphorePermit<'_>, PooledConnection), StoreError> {
    let Ok(Ok(permit)) = timeout(PERMIT_WAIT, state.live_reads.acquire()).await else {
        let message = "live lists use all their connections";
        return Err(StoreError::Unusable(message.to_owned()));
    };
    Ok((permit, state.connection().await?))
}

/// The event as it is stored now. None if it is gone, or if the database does not respond.
async fn read_again(db: &Connection, row: &EventRow) -> Option<EventRow> {
    let day = Day::containing(row.received_at);
    let rows = events::after(db, &row.source, row.sequence - 1, row.sequence, day).await;
    rows.ok()?.pop()
}

//! The stream of one source to one client.
//!
//! A listener has no task of its own. The HTTP server polls it for the next chunk after it has
//! written the previous one, so a slow client only makes its own cursor fall behind.
//!
//! A stream starts in [`Listener::initial_drain`], which skips stale events, and then stays in
//! [`Listener::live_drain`], which sends every event. Both get their events from
//! [`Listener::read_next`].

mod filter;
mod pager;
mod queue;

use crate::backfill::FreshnessWindow;
use crate::hub::{Feed, Hub, Lookup, MessageMemory, NumberedReplay, PreparedEvent};
use crate::registry::{OpenStream, Registry};
use crate::store::SourceHead;
use bytes::Bytes;
use filter::{Audience, ListenerFilter};
use futures_util::Stream;
use hooks_filter::Filter;
use hooks_subscribe_api::{MissedEvents, NoticeReason};
use pager::Pager;
use queue::SendQueue;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Where a stream starts, and what its client has requested.
#[derive(Debug)]
pub struct StreamOptions {
    pub cursor: i64,
    /// The source's newest event when the client connected.
    pub head: SourceHead,
    /// Decides which events the initial backfill skips. None if events of this source never become
    /// stale.
    pub window: Option<FreshnessWindow>,
    /// None if the client wants all events.
    pub filter: Option<Filter>,
    /// Whether the client has requested notices.
    pub notices: bool,
    /// Whether the stream is merged with those of other sources. Its notices then name their
    /// source.
    pub is_one_of_several: bool,
    pub keepalive: Duration,
}

/// The stream of one client. It is listed in the registry and counted by the feed until it is
/// dropped.
#[derive(Debug)]
pub struct Listener {
    hub: Arc<Hub>,
    feed: Arc<Feed>,
    /// The channel that signals when the feed has something new.
    wake: watch::Receiver<()>,
    registry: Registry,
    /// This listener's entry in the registry.
    stream: Arc<OpenStream>,

    phase: Phase,
    /// The last sequence that was sent, skipped as stale, or left out by the filter.
    cursor: i64,
    /// The stale events that the initial backfill has skipped.
    skipped: MissedEvents,
    /// The number of the feed's next replay that this listener has not looked at.
    next_replay: u64,

    pager: Pager,
    filter: ListenerFilter,
    queue: SendQueue,
    /// The memory for the HTTP server's copy of a message that comes from the feed.
    message_memory: MessageMemory,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// The initial backfill, which skips stale events. `head` is the newest sequence when the
    /// client connected.
    Initial {
        window: Option<FreshnessWindow>,
        head: i64,
    },
    Live,
}

/// The result of [`Listener::read_next`].
enum ReadOutcome {
    Event(Arc<PreparedEvent>),
    /// There is no event after the cursor, up to and including this sequence.
    NothingUpTo(i64),
    /// The feed is being loaded, the source is paused, or the check for erasures is overdue.
    NotReady,
    /// A large event has got what it was waiting for, which is the filter's result or memory.
    TryAgain,
}

impl Listener {
    /// Creates a listener, and adds it to the registry and the feed. Call this right after reading
    /// `options.head`. Returns None if the process is stopping.
    pub fn open(
        hub: Arc<Hub>,
        feed: Arc<Feed>,
        registry: Registry,
        stream: OpenStream,
        options: StreamOptions,
    ) -> Option<Self> {
        let stream = registry.add(stream)?;
        feed.advance_head(options.head);
        hub.add_listener(&feed);

        let notice_source = options.is_one_of_several.then(|| Arc::clone(&feed.source));
        let mut listener = Self {
            phase: Phase::Initial {
                window: options.window,
                head: options.head.sequence,
            },
            cursor: options.cursor,
            skipped: MissedEvents::default(),
            next_replay: feed.next_replay_number(),
            wake: feed.watch(),
            pager: Pager::new(&feed, options.cursor),
            filter: ListenerFilter::new(&feed, options.filter),
            queue: SendQueue::new(options.notices, notice_source, options.keepalive),
            message_memory: MessageMemory::new(hub.message_memory.clone(), stream.client_id),
            hub,
            feed,
            registry,
            stream,
        };

        listener.queue_update(NoticeReason::Start, None);
        if options.cursor >= options.head.sequence {
            listener.go_live();
            listener.report_if_ahead(options.head.sequence);
        }
        Some(listener)
    }

    pub fn registry_entry(&self) -> &Arc<OpenStream> {
        &self.stream
    }

    /// The response body. It never ends and never fails, because the service ends a stream by
    /// cutting its connection.
    pub fn into_stream(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        futures_util::stream::unfold(Box::new(self), |mut listener| async move {
            let chunk = listener.next_chunk().await;
            Some((Ok(chunk), listener))
        })
    }

    async fn next_chunk(&mut self) -> Bytes {
        self.stream.count_poll();
        // The server has written the previous chunk, or it would not poll again.
        self.message_memory.release();

        loop {
            if let Some(chunk) = self.queue.pop() {
                return chunk;
            }
            match self.phase {
                Phase::Initial { window, head } => self.initial_drain(window, head).await,
                Phase::Live => return self.live_drain().await,
            }
        }
    }

    /// Runs the initial backfill until there is something to send, such as the next fresh event.
    /// The stream goes live when the backfill has reached `head` and a read finds nothing more.
    async fn initial_drain(&mut self, window: Option<FreshnessWindow>, head: i64) {
        while self.queue.is_empty() {
            self.wake.borrow_and_update();
            let due = self.next_timer();
            let read = tokio::select! {
                biased;
                read = self.read_next(window.map(|window| window.cutoff())) => read,
                // A keepalive is due even while a long run of stale events is being skipped.
                () = sleep_until(due) => return self.queue_due_timers(),
            };

            match read {
                // The read has queued an update, which is sent first. The event is then read again,
                // because an erasure could not reach a message that waits in the queue.
                ReadOutcome::Event(_) if !self.queue.is_empty() => {}
                ReadOutcome::Event(event) => self.queue_unless_stale(&event, window).await,
                // After a failover, the log can end before `head`.
                ReadOutcome::NothingUpTo(sequence)
                    if sequence >= head.min(self.feed.head().sequence) =>
                {
                    return self.go_live();
                }
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady if self.queue.is_empty() => {
                    tokio::select! {
                        () = self.wait_for_more() => {}
                        () = sleep_until(due) => return self.queue_due_timers(),
                    }
                }
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady | ReadOutcome::TryAgain => {}
            }
        }
    }

    /// Queues an event of the initial backfill, unless it is stale or the filter leaves it out.
    async fn queue_unless_stale(
        &mut self,
        event: &Arc<PreparedEvent>,
        window: Option<FreshnessWindow>,
    ) {
        if let Some(window) = window
            && let Some(age) = window.age_if_stale(event.provider_timestamp)
        {
            self.skip_stale(event, age, window.max_age());
            return;
        }

        if let Some(message) = self.take_message(event).await {
            self.queue.push_message(message);
        }
    }

    /// Moves the cursor past a stale event. Otherwise [`Self::live_drain`] would find the event
    /// after the cursor, and send it.
    fn skip_stale(&mut self, event: &PreparedEvent, age: Duration, skew_window: Duration) {
        self.set_cursor(event.sequence);
        self.skipped.add(event.sequence);
        self.feed.metrics.skipped.inc();

        log::debug!(
            target: hooks_core::service::logging::target::STALE_EVENT,
            source:% = self.feed.source,
            seq = event.sequence,
            // In this log line, `delivery_id` is the provider's id.
            delivery_id = &*event.provider_id,
            age:? = age,
            skew_window:? = skew_window;
            "skipping a stale event in an initial backfill"
        );
    }

    fn go_live(&mut self) {
        self.phase = Phase::Live;
        self.feed.metrics.initial_backfills.inc();
        if self.skipped.count > 0 {
            self.queue_update(NoticeReason::Skipped, Some(self.skipped));
        }
    }

    /// Waits for the next message, keepalive or replay of a live stream. Events are sent whatever
    /// their age.
    async fn live_drain(&mut self) -> Bytes {
        loop {
            // Mark the wake-up as seen before reading, so that events stored during the read wake
            // this loop again.
            self.wake.borrow_and_update();
            let due = self.next_timer();
            if Instant::now() >= due {
                self.queue_due_timers();
            }

            if let Some(chunk) = self.queue.pop() {
                return chunk;
            }
            if let Some(message) = self.take_replay() {
                return message;
            }

            let read = tokio::select! {
                biased;
                read = self.read_next(None) => read,
                () = sleep_until(due) => continue,
            };

            match read {
                ReadOutcome::Event(event) => match self.take_message(&event).await {
                    Some(message) => return message,
                    None => continue,
                },
                ReadOutcome::TryAgain => continue,
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady => {}
            }

            // There is nothing new, so wait for a wake-up, a keepalive or a notice.
            tokio::select! {
                () = self.wait_for_more() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    /// Returns the next stored event after the cursor, from the current page, the feed or the
    /// database. `fresh_from` only avoids reading the bodies of stale events. Cancel-safe.
    async fn read_next(&mut self, fresh_from: Option<OffsetDateTime>) -> ReadOutcome {
        if self.filter.is_checking() {
            self.filter.finish_check().await;
            return ReadOutcome::TryAgain;
        }

        if self.message_memory.is_waiting() {
            self.message_memory.wait().await;
            return ReadOutcome::TryAgain;
        }

        loop {
            self.pager.finish_read().await;
            if let Some(expired) = self.pager.take_expired(self.cursor) {
                self.queue
                    .push_update(NoticeReason::Expired, Some(expired), expired.last);
                return ReadOutcome::TryAgain;
            }

            if !self.hub.may_send() {
                return ReadOutcome::NotReady;
            }

            let Some(lookup) = self.next_in_memory() else {
                return ReadOutcome::NotReady;
            };
            match lookup {
                Lookup::Next(event) if event.is_erased => self.set_cursor(event.sequence),
                Lookup::Next(event) if self.is_forbidden(&event) => {
                    self.stream.cut();
                    return ReadOutcome::NotReady;
                }
                Lookup::Next(event) => return ReadOutcome::Event(event),
                Lookup::NothingUpTo(tail) => return ReadOutcome::NothingUpTo(tail),
                Lookup::ReadFromDatabase => {
                    // Memory may be reserved for an event that has left the feed in the meantime.
                    self.message_memory.release();

                    let client_id = self.stream.client_id;
                    self.pager.start_read(
                        &self.hub,
                        &self.feed,
                        client_id,
                        self.cursor,
                        fresh_from,
                    );
                }
            }
        }
    }

    /// Looks for the next event in the listener's page, and then in the feed. Returns `None` if the
    /// feed is not ready.
    fn next_in_memory(&mut self) -> Option<Lookup> {
        if let Some(event) = self.pager.next_after(&self.feed, self.cursor) {
            return Some(Lookup::Next(event));
        }
        if self.pager.end() > self.cursor {
            self.set_cursor(self.pager.end());
        }

        let lookup = self.feed.next_after(self.cursor)?;

        // If sequences are missing right after the cursor of a client that has reconnected, only
        // the database can tell whether retention has deleted their events.
        if self.pager.is_resuming_at(self.cursor) && lookup.has_gap_after(self.cursor) {
            return Some(Lookup::ReadFromDatabase);
        }
        Some(lookup)
    }

    async fn wait_for_more(&mut self) {
        if self.wake.changed().await.is_err() {
            // The source was removed from the configuration, so the stream is about to be cut.
            std::future::pending().await
        }
    }

    /// Tells the client if its cursor is beyond the newest event.
    ///
    /// Call this only for the cursor that the client sent. Later, the cursor can rightly be beyond
    /// every known head, because a page may contain events that were stored a moment ago.
    fn report_if_ahead(&mut self, head: i64) {
        let head = head.max(self.feed.head().sequence);
        if self.cursor > head {
            self.queue_update(NoticeReason::AheadOfLog, None);
            log::warn!(source:% = self.feed.source, cursor = self.cursor, head;
                "a cursor is beyond the newest event");
        }
    }

    /// Returns the message of the next replay that passes the filter, if one is ready.
    fn take_replay(&mut self) -> Option<Bytes> {
        while self.hub.may_send() {
            let NumberedReplay {
                number,
                event,
                recipient,
            } = self.feed.replay_from(self.next_replay)?;
            if self.is_forbidden(&event) {
                self.stream.cut();
                return None;
            }

            let is_for_us = recipient.is_none_or(|id| id == self.stream.id);

            // A large event is checked in the background first. Until then, no replay is ready.
            let is_selected =
                is_for_us && !event.is_erased && self.matches(&event, Audience::AllListeners)?;
            if is_selected && !self.message_memory.try_reserve(event.message.len()) {
                return None;
            }

            let missed_count = number - self.next_replay;
            self.feed.metrics.replays_missed.inc_by(missed_count);
            self.next_replay = number + 1;

            if is_selected {
                return Some(self.message_to_send(&event));
            }
        }
        None
    }

    /// Moves the cursor past the next event, and returns its message unless the filter leaves it
    /// out.
    ///
    /// A large event may first have to wait for the filter's result or for memory. This then
    /// returns `None` without moving the cursor.
    async fn take_message(&mut self, event: &Arc<PreparedEvent>) -> Option<Bytes> {
        let is_from_page = self.pager.has_events();
        let audience = if is_from_page {
            Audience::ThisListener
        } else {
            Audience::AllListeners
        };
        let is_selected = self.matches(event, audience)?;

        // A page has already reserved the memory for its messages.
        let needs_memory = is_selected && !is_from_page;
        if needs_memory && !self.message_memory.try_reserve(event.message.len()) {
            return None;
        }

        self.set_cursor(event.sequence);
        if is_selected {
            self.filter.clear_left_out();
            return Some(self.message_to_send(event));
        }

        self.feed.metrics.filtered.inc();
        self.filter.leave_out(event.sequence).await;
        self.queue_due_notice();
        None
    }

    /// Whether the client may neither get nor filter this event. That happens if the source has
    /// gained a credential in the body since the stream was authorised.
    fn is_forbidden(&self, event: &PreparedEvent) -> bool {
        event.has_credential_in_body && !self.stream.has_credentials
    }

    fn matches(&mut self, event: &Arc<PreparedEvent>, audience: Audience) -> Option<bool> {
        self.filter.matches(&self.hub, &self.feed, event, audience)
    }

    /// Returns the version of the message that this client may see, and counts it as sent.
    fn message_to_send(&self, event: &PreparedEvent) -> Bytes {
        let message = match &event.with_credentials {
            Some(unmasked) if self.stream.has_credentials => unmasked,
            _ => &event.message,
        };

        self.feed.metrics.messages.inc();
        self.feed.metrics.message_bytes.inc_by(message.len() as u64);
        message.clone()
    }

    /// When the next keepalive is due, or the next notice of events that the filter has left out.
    fn next_timer(&self) -> Instant {
        let keepalive_at = self.queue.keepalive_at();
        match self.filter.notice_at() {
            Some(notice_at) => notice_at.min(keepalive_at),
            None => keepalive_at,
        }
    }

    fn queue_due_timers(&mut self) {
        self.queue.push_keepalive_if_due();
        self.queue_due_notice();
    }

    fn queue_due_notice(&mut self) {
        if let Some(left_out) = self.filter.take_due_notice() {
            self.queue_update(NoticeReason::Filtered, Some(left_out));
        }
    }

    fn queue_update(&mut self, reason: NoticeReason, missed: Option<MissedEvents>) {
        self.queue.push_update(reason, missed, self.cursor);
    }

    fn set_cursor(&mut self, cursor: i64) {
        self.cursor = cursor;
        self.stream.set_cursor(cursor);
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.registry.remove(&self.stream);
        self.feed.remove_listener();
    }
}

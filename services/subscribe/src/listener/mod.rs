//! One event stream: a cursor that pulls events. It has no task and no queue of its own: the server
//! polls it for the next message after it has written the previous one.
//!
//! A stream starts with [`Listener::initial_drain`], which skips stale events, and then stays in
//! [`Listener::live_drain`], which sends every event. Both read through [`Listener::read_next`].

use crate::backfill::FreshnessWindow;
use crate::document::document;
use crate::frame::{KEEPALIVE, StreamUpdate};
use crate::hub::{
    Attachment, Feed, FilterSet, Hub, Lookup, MessageMemory, NumberedReplay, PageRequest,
    PreparedEvent, ReservedPage, SharedFilter,
};
use crate::registry::{OpenStream, Registration};
use crate::store::SourceHead;
use bytes::Bytes;
use futures_util::Stream;
use hooks_core::server::quota::Share;
use hooks_filter::Filter;
use hooks_subscribe_api::MissedEvents;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

/// The shortest interval between two notices of filtered events.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);
/// How many events to leave out before yielding to the thread's other clients.
const FILTERED_PER_YIELD: u64 = 64;

/// Where a stream starts and what its client requested.
#[derive(Debug)]
pub struct StreamOptions {
    pub cursor: i64,
    /// The newest event when the client connected.
    pub head: SourceHead,
    /// Decides which events the initial backfill skips. None if events of this source never become
    /// stale.
    pub window: Option<FreshnessWindow>,
    /// The client's filter. None selects all events.
    pub filter: Option<Filter>,
    /// The client requested notices.
    pub notices: bool,
    /// Whether the stream is merged with those of other sources. Its notices then name their
    /// source.
    pub is_one_of_several: bool,
    pub keepalive: Duration,
}

/// The stream of one client.
#[derive(Debug)]
pub struct Listener {
    hub: Arc<Hub>,
    feed: Arc<Feed>,
    registration: Registration,
    _attachment: Attachment,
    wake: watch::Receiver<()>,

    phase: Phase,
    cursor: i64,
    /// True until the cursor first moves, for a client that resumes after an event it has seen.
    /// False if the client started at 0: it requested all stored events, so removed ones are not
    /// reported.
    resumes: bool,

    /// Events read from the log for this listener alone, because they are older than the ring.
    page: VecDeque<Arc<PreparedEvent>>,
    /// The last sequence that the page covers.
    page_end: i64,
    /// The feed's resets when the page was read.
    generation: u64,
    /// The read of the next page, while it runs.
    page_read: Option<AbortOnDropHandle<ReservedPage>>,
    /// Reserved until the page's last message is written.
    page_memory: Option<Share>,
    /// The memory for a message from the ring, or for a replay.
    message_memory: MessageMemory,

    shared_filter: Option<Arc<SharedFilter>>,
    /// The check of a large event that comes next.
    filter_check: Option<AbortOnDropHandle<()>>,
    /// What the filter left out since the last message.
    filtered: MissedEvents,
    next_notice: Instant,

    /// The stale events that the initial backfill has skipped.
    skipped: MissedEvents,
    notices: bool,
    is_one_of_several: bool,

    /// Chunks that are ready to go out.
    send_queue: VecDeque<Bytes>,
    next_replay: u64,
    keepalive: Duration,
    keepalive_at: Instant,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// The initial backfill, which skips stale events. `head` is the newest event when the client
    /// connected.
    Initial {
        window: Option<FreshnessWindow>,
        head: i64,
    },
    Live,
}

/// The result of [`Listener::read_next`].
enum ReadOutcome {
    Event(Arc<PreparedEvent>),
    /// No event after the cursor, up to and including this sequence.
    NothingUpTo(i64),
    /// The ring is being loaded, the source is paused, or the check for erasures is overdue.
    NotReady,
    /// A large event has been checked against the filter, or has its memory: look at it again.
    Prepared,
}

/// Who gets an entry. This decides which filters it is checked against.
#[derive(Clone, Copy)]
enum Audience {
    /// The entry is in the ring or a replay, so all filters in use are checked together.
    AllListeners,
    /// The entry is in this listener's own page.
    ThisListener,
}

impl Listener {
    /// Creates a listener. Call this right after reading `options.head`.
    pub fn new(
        hub: Arc<Hub>,
        feed: Arc<Feed>,
        registration: Registration,
        options: StreamOptions,
    ) -> Self {
        feed.advance_head(options.head);
        let attachment = hub.attach(&feed);
        let next_replay = feed.next_replay_number();
        let client = registration.stream.client_id;
        let message_memory = MessageMemory::new(hub.message_memory.clone(), client);

        let mut listener = Self {
            wake: feed.watch(),
            hub,
            registration,
            _attachment: attachment,
            phase: Phase::Initial {
                window: options.window,
                head: options.head.sequence,
            },
            cursor: options.cursor,
            resumes: options.cursor > 0,
            page: VecDeque::new(),
            page_end: options.cursor,
            generation: feed.generation(),
            page_read: None,
            page_memory: None,
            message_memory,
            shared_filter: options.filter.map(|filter| feed.filters.add(filter)),
            filter_check: None,
            filtered: MissedEvents::default(),
            next_notice: Instant::now(),
            skipped: MissedEvents::default(),
            notices: options.notices,
            is_one_of_several: options.is_one_of_several,
            send_queue: VecDeque::new(),
            next_replay,
            keepalive: options.keepalive,
            keepalive_at: Instant::now() + options.keepalive,
            feed,
        };

        listener.queue_update(StreamUpdate::Start, options.cursor);
        if options.cursor >= options.head.sequence {
            listener.go_live();
            listener.report_if_ahead(options.head.sequence);
        }
        listener
    }

    pub fn open_stream(&self) -> &Arc<OpenStream> {
        &self.registration.stream
    }

    /// The response body. It never ends and never fails: the service ends streams by cutting the
    /// connection.
    pub fn into_stream(self) -> impl Stream<Item = Result<Bytes, Infallible>> {
        futures_util::stream::unfold(Box::new(self), |mut listener| async move {
            let chunk = listener.next_chunk().await;
            Some((Ok(chunk), listener))
        })
    }

    async fn next_chunk(&mut self) -> Bytes {
        self.registration.stream.count_poll();
        // The server polls again when it has written the previous chunk.
        self.message_memory.release();

        loop {
            if let Some(chunk) = self.send_queue.pop_front() {
                return chunk;
            }
            match self.phase {
                Phase::Initial { window, head } => self.initial_drain(window, head).await,
                Phase::Live => return self.live_drain().await,
            }
        }
    }

    /// Queues the next fresh event of the initial backfill. The drain ends when it has reached `head`
    /// and a read finds nothing more. Skipped events move the cursor too; otherwise the live drain
    /// would send them.
    async fn initial_drain(&mut self, window: Option<FreshnessWindow>, head: i64) {
        while self.send_queue.is_empty() {
            self.wake.borrow_and_update();
            let due = self.next_due();
            let read = tokio::select! {
                biased;
                read = self.read_next(window.map(|window| window.cutoff())) => read,
                // Nothing was sent for a whole interval. Other comments have to wait for the end of
                // the drain.
                () = sleep_until(due) => return self.queue_due(),
            };

            match read {
                // Send the queued chunks first. A message must not wait behind them, where an
                // erasure would not reach it.
                ReadOutcome::Event(_) if !self.send_queue.is_empty() => {}
                ReadOutcome::Event(event) => self.queue_unless_stale(&event, window).await,
                // After a failover the log can end before the event that was the newest at the
                // start.
                ReadOutcome::NothingUpTo(sequence)
                    if sequence >= head.min(self.feed.head().sequence) =>
                {
                    return self.go_live();
                }
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady
                    if self.send_queue.is_empty() =>
                {
                    tokio::select! {
                        () = self.wait_for_more() => {}
                        () = sleep_until(due) => return self.queue_due(),
                    }
                }
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady | ReadOutcome::Prepared => {}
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
            self.skip_stale(event, age, window.skew());
            return;
        }

        if let Some(message) = self.take_message(event).await {
            self.keepalive_at = Instant::now() + self.keepalive;
            self.send_queue.push_back(message);
        }
    }

    /// Waits for the next message, keepalive or replay of a live stream. Events are sent whatever
    /// their age.
    async fn live_drain(&mut self) -> Bytes {
        loop {
            // Mark the wake-up as seen before reading, so that events stored during the read wake
            // this loop again.
            self.wake.borrow_and_update();
            let due = self.next_due();
            if Instant::now() >= due {
                self.queue_due();
            }

            if let Some(chunk) = self.send_queue.pop_front() {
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
                ReadOutcome::Prepared => continue,
                ReadOutcome::NothingUpTo(_) | ReadOutcome::NotReady => {}
            }

            // Nothing new: wait for a wake-up, the keepalive or a notice, then read again.
            tokio::select! {
                () = self.wait_for_more() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    /// Returns the next stored event after the cursor, from the current page, the ring or the log.
    /// `fresh_from` only avoids reading the bodies of events that will be skipped. Cancel-safe.
    async fn read_next(&mut self, fresh_from: Option<OffsetDateTime>) -> ReadOutcome {
        if let Some(filter_check) = self.filter_check.as_mut() {
            let _ = filter_check.await;
            self.filter_check = None;
            return ReadOutcome::Prepared;
        }

        if self.message_memory.is_waiting() {
            self.message_memory.wait().await;
            return ReadOutcome::Prepared;
        }

        loop {
            if let Some(page_read) = self.page_read.as_mut() {
                let page = page_read.await;
                self.page_read = None;
                // If the read was interrupted, this loop starts another one.
                if let Ok(page) = page {
                    self.use_page(page);
                }
            }

            if !self.hub.may_send() {
                return ReadOutcome::NotReady;
            }

            let Some(lookup) = self.next_in_memory() else {
                return ReadOutcome::NotReady;
            };
            match lookup {
                Lookup::Next(event) if event.is_erased => self.set_cursor(event.sequence),
                Lookup::Next(event) => return ReadOutcome::Event(event),
                Lookup::NothingUpTo(tail) => return ReadOutcome::NothingUpTo(tail),
                Lookup::BeforeRing => {
                    // The event may have left the ring while it waited for this memory.
                    self.message_memory.release();
                    self.page_read = Some(self.read_page(fresh_from));
                }
            }
        }
    }

    /// Looks for the next event in the listener's page, and then in the ring. Returns `None` if the
    /// ring is not ready.
    fn next_in_memory(&mut self) -> Option<Lookup> {
        self.trim_page();
        if let Some(event) = self.page.front() {
            return Some(Lookup::Next(Arc::clone(event)));
        }
        if self.page_end > self.cursor {
            self.set_cursor(self.page_end);
        }

        let lookup = self.feed.next_after(self.cursor)?;

        // Sequences are missing right after the client's cursor. Only the log shows whether
        // retention removed them.
        if self.resumes && lookup.skips_from(self.cursor) {
            return Some(Lookup::BeforeRing);
        }
        Some(lookup)
    }

    /// Drops the events that the cursor has passed, or the whole page if the feed was reset since
    /// it was read.
    fn trim_page(&mut self) {
        if self.generation != self.feed.generation() {
            self.generation = self.feed.generation();
            self.drop_page();
        }

        while let Some(event) = self.page.front()
            && event.sequence <= self.cursor
        {
            self.page.pop_front();
        }
        if self.page.is_empty() {
            self.page_memory = None;
        }
    }

    fn drop_page(&mut self) {
        self.page = VecDeque::new();
        self.page_end = self.cursor;
        self.page_memory = None;
    }

    fn read_page(&self, fresh_from: Option<OffsetDateTime>) -> AbortOnDropHandle<ReservedPage> {
        let request = PageRequest {
            source: Arc::clone(&self.feed.source),
            after: self.cursor,
            head: self.feed.head(),
            fresh_from,
            resumes: self.resumes,
        };
        self.hub
            .read_page(self.registration.stream.client_id, request)
    }

    /// Continues with a page from the log, and reports the events that retention removed before it.
    fn use_page(&mut self, ReservedPage { page, memory }: ReservedPage) {
        self.resumes = false;
        if let Some(expired) = page.expired {
            self.queue_update(StreamUpdate::Expired(expired), expired.last);
        }

        self.page_end = page.through;
        self.page = page.events.into();
        self.page_memory = Some(memory);
    }

    async fn wait_for_more(&mut self) {
        if self.wake.changed().await.is_err() {
            // The source was removed from the configuration; the stream is about to be cut.
            std::future::pending().await
        }
    }

    fn go_live(&mut self) {
        self.phase = Phase::Live;
        self.feed.metrics.initial_backfills.inc();
        if self.skipped.count > 0 {
            self.queue_update(StreamUpdate::Skipped(self.skipped), self.cursor);
        }
    }

    /// Tells the client if its cursor is beyond the newest event.
    ///
    /// Call this only for the cursor that the client sent. A drain can read events that are newer
    /// than every head read so far.
    fn report_if_ahead(&mut self, head: i64) {
        let head = head.max(self.feed.head().sequence);
        if self.cursor > head {
            self.queue_update(StreamUpdate::AheadOfLog, self.cursor);
            log::warn!(source:% = self.feed.source, cursor = self.cursor, head;
                "a cursor is beyond the newest event");
        }
    }

    /// Queues a comment, and also a notice if the client requested notices.
    fn queue_update(&mut self, update: StreamUpdate, cursor: i64) {
        self.send_queue.extend(update.comment());
        if !self.notices {
            return;
        }

        let source = if self.is_one_of_several {
            Some(&*self.feed.source)
        } else {
            None
        };
        self.send_queue.push_back(update.notice(cursor, source));
    }

    /// Returns the message of the next replay that passes the filter, if one is ready.
    fn take_replay(&mut self) -> Option<Bytes> {
        while self.hub.may_send() {
            let NumberedReplay {
                number,
                event,
                recipient,
            } = self.feed.replay_from(self.next_replay)?;
            let is_for_us = recipient.is_none_or(|id| id == self.registration.stream.id);

            // A large event is checked in the background first. Until then, no replay is ready.
            let is_selected =
                is_for_us && !event.is_erased && self.selects(&event, Audience::AllListeners)?;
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

    /// Moves the cursor past the next event and returns its message. None if the filter leaves it
    /// out, or if it is large and has to wait for its check or for memory.
    async fn take_message(&mut self, event: &Arc<PreparedEvent>) -> Option<Bytes> {
        let audience = if self.page.is_empty() {
            Audience::AllListeners
        } else {
            Audience::ThisListener
        };
        let is_selected = self.selects(event, audience)?;

        // A page has the memory for its messages already.
        let needs_memory = is_selected && self.page.is_empty();
        if needs_memory && !self.message_memory.try_reserve(event.message.len()) {
            return None;
        }

        self.set_cursor(event.sequence);
        if is_selected {
            self.filtered = MissedEvents::default();
            return Some(self.message_to_send(event));
        }

        self.feed.metrics.filtered.inc();
        self.filtered.add(event.sequence);
        if self.filtered.count.is_multiple_of(FILTERED_PER_YIELD) {
            tokio::task::yield_now().await;
        }
        if Instant::now() >= self.next_notice {
            self.report_filtered();
        }
        None
    }

    /// Whether the client's filter matches the event.
    ///
    /// For a large event, this starts the check and returns `None`. `read_next` then waits for it.
    fn selects(&mut self, event: &Arc<PreparedEvent>, audience: Audience) -> Option<bool> {
        let Some(shared_filter) = &self.shared_filter else {
            return Some(true);
        };
        if let Some(matches) = event.filter_matches.get(shared_filter) {
            return Some(matches);
        }

        let filter_set = match audience {
            Audience::AllListeners => self.feed.filters.all(),
            Audience::ThisListener => FilterSet::only(shared_filter),
        };

        if event.is_large {
            if self.filter_check.is_none() {
                self.filter_check = Some(self.hub.check_large(
                    Arc::clone(&self.feed),
                    Arc::clone(event),
                    Arc::clone(shared_filter),
                    filter_set,
                ));
            }
            return None;
        }

        let build_document = || document(&event.message, None);
        let matches = event.filter_matches.check(
            shared_filter,
            &filter_set,
            build_document,
            &self.feed.metrics,
        );
        Some(matches)
    }

    /// Returns the version of the message that this client may see, and counts it as sent.
    fn message_to_send(&self, event: &PreparedEvent) -> Bytes {
        let message = match &event.with_credentials {
            Some(unmasked) if self.registration.stream.has_credentials => unmasked,
            _ => &event.message,
        };

        self.feed.metrics.messages.inc();
        self.feed.metrics.message_bytes.inc_by(message.len() as u64);
        message.clone()
    }

    /// When to send the next keepalive or notice, whatever happens.
    fn next_due(&self) -> Instant {
        if self.filtered.count > 0 {
            self.keepalive_at.min(self.next_notice)
        } else {
            self.keepalive_at
        }
    }

    /// Queues the keepalive and the notice of filtered events, if they are due.
    fn queue_due(&mut self) {
        let now = Instant::now();
        if now >= self.keepalive_at {
            self.keepalive_at = now + self.keepalive;
            self.send_queue.push_back(KEEPALIVE);
        }

        if self.filtered.count > 0 && now >= self.next_notice {
            self.report_filtered();
        }
    }

    /// Moves the client's cursor past the events that its filter left out.
    fn report_filtered(&mut self) {
        self.next_notice = Instant::now() + NOTICE_INTERVAL;
        let filtered = std::mem::take(&mut self.filtered);
        self.queue_update(StreamUpdate::Filtered(filtered), self.cursor);
    }

    fn set_cursor(&mut self, cursor: i64) {
        self.resumes = false;
        self.cursor = cursor;
        self.registration.stream.set_cursor(cursor);
    }

    fn skip_stale(&mut self, event: &PreparedEvent, age: Duration, skew_window: Duration) {
        self.set_cursor(event.sequence);
        self.skipped.add(event.sequence);
        self.feed.metrics.skipped.inc();

        log::debug!(
            target: hooks_core::telemetry::logging::target::STALE_EVENT,
            source:% = self.feed.source,
            seq = event.sequence,
            // The original design gives the provider's id this name.
            delivery_id = &*event.provider_id,
            age:? = age,
            skew_window:? = skew_window;
            "skipping a stale event in an initial backfill"
        );
    }
}

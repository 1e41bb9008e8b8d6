//! What all listeners of one source share: its newest events in a ring buffer, recent replays, the
//! newest known head, and a channel that wakes them. The task in `fill.rs` keeps the ring current.

use super::filters::ActiveFilters;
use super::prepared::{PreparedEvent, PreparedPage};
use super::ring::{InitialPage, Lookup, RingBuffer};
use crate::metrics::SourceMetrics;
use crate::rules::SourceRules;
use crate::store::{EventKey, SourceHead};
use parking_lot::{Mutex, RwLock};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use uuid::Uuid;

/// Limits of the replays kept for listeners that have not read them yet.
const MAX_REPLAYS: usize = 256;
const MAX_REPLAY_BYTES: usize = 8 << 20;

/// The events of one source that are in memory, shared by its listeners.
#[derive(Debug)]
pub struct Feed {
    pub source: Arc<str>,
    pub metrics: SourceMetrics,
    pub filters: ActiveFilters,
    rules: Mutex<SourceRules>,
    /// The maximum size of the ring in bytes.
    ring_limit: usize,
    ring: RwLock<Option<RingBuffer>>,
    replays: Mutex<ReplayBuffer>,
    head: watch::Sender<SourceHead>,
    generation: AtomicU64,
    /// The highest value of [`SourceHead::credential_locations`] that the feed has seen.
    credential_locations: Mutex<i32>,
    wake: watch::Sender<()>,
    activity: Mutex<Activity>,
}

/// The newest replays. They are numbered, so that each listener can track which it has sent.
#[derive(Debug, Default)]
struct ReplayBuffer {
    /// The number of the oldest replay.
    first: u64,
    /// Each event with the id of its recipient, if the replay is for only one listener.
    events: VecDeque<(Arc<PreparedEvent>, Option<Uuid>)>,
    bytes: usize,
}

impl ReplayBuffer {
    fn next_number(&self) -> u64 {
        self.first + self.events.len() as u64
    }

    /// Adds a replay, and drops the oldest ones above the limits.
    fn push(&mut self, event: Arc<PreparedEvent>, recipient: Option<Uuid>) {
        self.bytes += event.message_bytes();
        self.events.push_back((event, recipient));

        while self.events.len() > MAX_REPLAYS || self.bytes > MAX_REPLAY_BYTES {
            let Some((oldest, _)) = self.events.pop_front() else {
                break;
            };
            self.bytes -= oldest.message_bytes();
            self.first += 1;
        }
    }

    /// Empties the replays of these events. They stay in the buffer, because a replay's number
    /// follows from its position.
    fn erase(&mut self, events: &[EventKey]) {
        for (event, _) in &mut self.events {
            if events.contains(&event.key()) {
                self.bytes -= event.message_bytes();
                *event = event.to_erased();
            }
        }
    }
}

#[derive(Debug)]
struct Activity {
    listeners: usize,
    is_active: bool,
    idle_since: Instant,
}

/// A replayed event with its number.
#[derive(Debug)]
pub struct NumberedReplay {
    pub number: u64,
    pub event: Arc<PreparedEvent>,
    /// The id of the only listener that gets the replay. None if all listeners get it.
    pub recipient: Option<Uuid>,
}

impl Feed {
    pub fn new(
        source: &str,
        rules: SourceRules,
        ring_limit: usize,
        metrics: SourceMetrics,
    ) -> Self {
        Self {
            source: source.into(),
            metrics,
            filters: ActiveFilters::default(),
            rules: Mutex::new(rules),
            ring_limit,
            ring: RwLock::new(None),
            replays: Mutex::default(),
            head: watch::Sender::new(SourceHead::NONE),
            generation: AtomicU64::new(0),
            credential_locations: Mutex::new(0),
            wake: watch::Sender::new(()),
            activity: Mutex::new(Activity {
                listeners: 0,
                is_active: false,
                idle_since: Instant::now(),
            }),
        }
    }

    pub fn rules(&self) -> SourceRules {
        *self.rules.lock()
    }

    /// Applies new rules and wakes the listeners, so that a resumed source continues at once.
    pub fn set_rules(&self, rules: SourceRules) {
        *self.rules.lock() = rules;
        self.wake.send_replace(());
    }

    /// Counts a new listener. Returns true if that makes the feed active, in which case the caller
    /// must start the task that fills it.
    pub(super) fn add_listener(&self) -> bool {
        let mut activity = self.activity.lock();
        activity.listeners += 1;
        self.metrics.listeners.inc();

        let was_active = std::mem::replace(&mut activity.is_active, true);
        !was_active
    }

    pub fn remove_listener(&self) {
        let mut activity = self.activity.lock();
        activity.listeners -= 1;
        activity.idle_since = Instant::now();
        self.metrics.listeners.dec();
    }

    /// Whether a task fills the feed, as it does from the first listener until [`Self::retire`].
    pub fn is_active(&self) -> bool {
        self.activity.lock().is_active
    }

    /// Drops the ring if the source has had no listener for `limit`. Returns true if it did, in
    /// which case the task that fills the feed must end.
    pub(super) fn retire(&self, limit: Duration) -> bool {
        let mut activity = self.activity.lock();
        if activity.listeners > 0 || activity.idle_since.elapsed() < limit {
            return false;
        }

        // Keep `activity` locked, so that the next listener either finds the ring or starts a new
        // task.
        *self.ring.write() = None;
        self.metrics.ring_bytes.set(0);
        activity.is_active = false;
        true
    }

    /// Stores a newer head and ignores an older one, because several tasks read heads. Only
    /// [`Feed::reset`] lowers it.
    pub fn advance_head(&self, head: SourceHead) {
        self.reload_if_more_credentials(head.credential_locations);

        if head.has_other_log_than(self.head()) {
            self.reset(head);
            return;
        }

        self.head.send_if_modified(|current| {
            let adds_version = head.sequence == current.sequence && !current.has_log_version();
            let is_newer = head.sequence > current.sequence || adds_version;
            if is_newer {
                *current = head;
            }
            is_newer
        });
    }

    /// Drops the ring if the source now has credentials in another header or parameter, because the
    /// messages in the ring don't mask those.
    fn reload_if_more_credentials(&self, locations: i32) {
        // The lock is held throughout, so that no new listener can read from the old ring.
        let mut highest = self.credential_locations.lock();
        if locations > *highest {
            *highest = locations;
            self.reload();
        }
    }

    /// Replaces the head and reloads the events, because a failover or a restore may have lost some.
    pub fn reset(&self, head: SourceHead) {
        self.drop_ring(|current| *current = head);
    }

    /// Drops the ring, because its messages may be out of date. Replays wait until the ring is
    /// loaded again, which also checks that their events still exist.
    pub(super) fn reload(&self) {
        self.drop_ring(|_| {});
    }

    fn drop_ring(&self, change_head: impl FnOnce(&mut SourceHead)) {
        // The generation changes under both locks, so that `load` and `add_replay` can't store what
        // was read in the old generation.
        let mut ring = self.ring.write();
        let _replays = self.replays.lock();

        *ring = None;
        // The task that fills the feed watches the head, so this wakes it.
        self.head.send_modify(change_head);
        self.generation.fetch_add(1, Ordering::SeqCst);
    }

    pub(super) fn wake_listeners(&self) {
        self.wake.send_replace(());
    }

    /// A number that increases whenever the ring is dropped as out of date. Events that were read in
    /// an earlier generation must be read again.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::SeqCst)
    }

    pub fn head(&self) -> SourceHead {
        *self.head.borrow()
    }

    pub(super) fn watch_head(&self) -> watch::Receiver<SourceHead> {
        self.head.subscribe()
    }

    /// Returns a channel that signals new events, replays and changed rules.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.wake.subscribe()
    }

    /// The events of the replays in memory.
    pub(super) fn replayed_events(&self) -> Vec<EventKey> {
        self.replays
            .lock()
            .events
            .iter()
            .map(|(event, _)| event.key())
            .collect()
    }

    /// Creates the ring, and empties the replays of the events in `gone`, which are no longer
    /// stored.
    ///
    /// `generation` is the feed's generation before `initial` and `gone` were read. If it has
    /// changed since, this stores nothing and returns false.
    pub(super) fn load(&self, generation: u64, initial: InitialPage, gone: &[EventKey]) -> bool {
        let mut ring = self.ring.write();
        if generation != self.generation() {
            return false;
        }

        self.replays.lock().erase(gone);
        let new_ring = RingBuffer::new(self.ring_limit, initial.base, initial.page);
        let memory_bytes = ring.insert(new_ring).memory_bytes();
        drop(ring);

        self.metrics.ring_bytes.set(memory_bytes as i64);
        self.wake.send_replace(());
        true
    }

    /// Appends new events to the ring, and wakes the listeners.
    pub(super) fn extend(&self, page: PreparedPage) {
        if let Some(ring) = self.ring.write().as_mut() {
            ring.extend(page);
            self.metrics.ring_bytes.set(ring.memory_bytes() as i64);
        }
        self.wake.send_replace(());
    }

    /// The last sequence that the ring covers. None while there is no ring.
    pub(super) fn tail(&self) -> Option<i64> {
        self.ring.read().as_ref().map(RingBuffer::tail)
    }

    /// When the newest event in the ring arrived.
    pub(super) fn newest_at(&self) -> Option<time::OffsetDateTime> {
        self.ring
            .read()
            .as_ref()?
            .newest()
            .map(|event| event.received_at)
    }

    /// Looks up the event after `cursor` in the ring.
    ///
    /// Returns `None` while the ring is being loaded or the source is paused. The listeners are
    /// woken when that ends.
    pub fn next_after(&self, cursor: i64) -> Option<Lookup> {
        if self.rules().paused {
            return None;
        }
        self.ring
            .read()
            .as_ref()
            .map(|ring| ring.next_after(cursor))
    }

    pub fn next_replay_number(&self) -> u64 {
        self.replays.lock().next_number()
    }

    /// Adds a replay, and wakes the listeners. Like [`Feed::load`], it returns false instead if
    /// `generation` is outdated.
    pub(super) fn add_replay(
        &self,
        generation: u64,
        event: Arc<PreparedEvent>,
        recipient: Option<Uuid>,
    ) -> bool {
        let mut replays = self.replays.lock();
        if generation != self.generation() {
            return false;
        }

        replays.push(event, recipient);
        drop(replays);

        self.wake.send_replace(());
        true
    }

    /// Returns the replay with this number, or the oldest one left if that was dropped.
    pub fn replay_from(&self, number: u64) -> Option<NumberedReplay> {
        if self.rules().paused {
            return None;
        }

        // Without a ring, nobody has checked yet that the replayed events still exist.
        let ring = self.ring.read();
        if ring.is_none() {
            return None;
        }

        let replays = self.replays.lock();
        let number = number.max(replays.first);
        let (event, recipient) = replays.events.get((number - replays.first) as usize)?;
        Some(NumberedReplay {
            number,
            event: Arc::clone(event),
            recipient: *recipient,
        })
    }
}

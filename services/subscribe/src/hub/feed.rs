//! State that all listeners of one source share: its ring, replays, newest known head and wake-up.

use super::entry::{Entry, EntryPage};
use super::ring::{Found, Ring};
use super::selection::Selectors;
use crate::metrics::SourceMetrics;
use crate::rules::SourceRules;
use crate::store::Head;
use parking_lot::{Mutex, RwLock};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// Limits of the replays kept for listeners that have not read them yet.
const MAX_REPLAYS: usize = 256;
const MAX_REPLAY_BYTES: usize = 8 << 20;

#[derive(Debug)]
pub struct Feed {
    pub source: Arc<str>,
    pub metrics: SourceMetrics,
    pub selectors: Selectors,
    rules: Mutex<SourceRules>,
    ring_limit: usize,
    ring: RwLock<Option<Ring>>,
    replays: Mutex<Replays>,
    head: watch::Sender<Head>,
    resets: AtomicU64,
    /// The highest [`Head::credential_locations`] so far.
    credential_locations: Mutex<i32>,
    wake: watch::Sender<()>,
    usage: Mutex<Usage>,
}

#[derive(Debug, Default)]
struct Replays {
    /// The number of the oldest entry.
    first: u64,
    entries: VecDeque<Arc<Entry>>,
    bytes: usize,
}

impl Replays {
    /// The entries stay, because their positions are the numbers of the replays.
    fn erase(&mut self, sequences: &[i64]) {
        for entry in self
            .entries
            .iter_mut()
            .filter(|entry| sequences.contains(&entry.sequence))
        {
            self.bytes -= entry.message_bytes();
            *entry = entry.erased();
        }
    }
}

#[derive(Debug)]
struct Usage {
    listeners: usize,
    active: bool,
    idle_since: Instant,
}

/// The result of [`Feed::next_after`].
#[derive(Debug)]
pub enum Next {
    Ring(Found),
    /// The ring is being loaded or the source is paused. A wake-up follows.
    NotReady,
}

/// Counts one listener of a feed until dropped.
#[derive(Debug)]
pub struct Attached(Arc<Feed>);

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
            selectors: Selectors::default(),
            rules: Mutex::new(rules),
            ring_limit,
            ring: RwLock::new(None),
            replays: Mutex::default(),
            head: watch::Sender::new(Head::NONE),
            resets: AtomicU64::new(0),
            credential_locations: Mutex::new(0),
            wake: watch::Sender::new(()),
            usage: Mutex::new(Usage {
                listeners: 0,
                active: false,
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

    /// Counts one more listener. Returns true if the caller must start a feeder.
    pub fn attach(self: &Arc<Self>) -> (Attached, bool) {
        let mut usage = self.usage.lock();
        usage.listeners += 1;
        self.metrics.listeners.inc();
        let start = !std::mem::replace(&mut usage.active, true);
        drop(usage);
        (Attached(Arc::clone(self)), start)
    }

    /// Whether a feeder runs: from the first listener until the ring is dropped.
    pub fn is_active(&self) -> bool {
        self.usage.lock().active
    }

    /// Drops the ring if the source has had no listener for `limit`. Returns true if it did; the feeder must end then.
    pub(super) fn retire(&self, limit: Duration) -> bool {
        let mut usage = self.usage.lock();
        if usage.listeners > 0 || usage.idle_since.elapsed() < limit {
            return false;
        }
        // Keep `usage` locked, so that the next listener either finds the ring or starts a new feeder.
        *self.ring.write() = None;
        self.metrics.ring_bytes.set(0);
        usage.active = false;
        true
    }

    /// Stores a newer head and ignores an older one, because several tasks read heads. Only [`Feed::reset`] lowers it.
    pub fn advance_head(&self, head: Head) {
        self.follow_credentials(head.credential_locations);
        let known = self.head().log_version;
        if known != head.log_version && known != 0 && head.log_version != 0 {
            return self.reset(head);
        }
        self.head.send_if_modified(|known| {
            let newer = head.sequence > known.sequence
                || head.sequence == known.sequence && known.log_version == 0;
            if newer {
                *known = head;
            }
            newer
        });
    }

    /// Drops the ring when the source has a new location for credentials, which its messages do not mask yet.
    fn follow_credentials(&self, locations: i32) {
        // Stays locked, so that no new listener passes before the ring is gone.
        let mut known = self.credential_locations.lock();
        if locations > *known {
            *known = locations;
            self.reload();
        }
    }

    /// Drops all events in memory, because a failover or a restore may have lost them. The feeder loads the ring again.
    pub fn reset(&self, head: Head) {
        self.drop_ring(|replays| {
            *replays = Replays {
                first: replays.first + replays.entries.len() as u64,
                ..Replays::default()
            };
        });
        self.head.send_replace(head);
    }

    /// Drops the ring, because its messages may be out of date. Replays wait until the feeder has loaded it again.
    pub(super) fn reload(&self) {
        self.drop_ring(|_| {});
        self.head.send_modify(|_| {});
    }

    fn drop_ring(&self, change_replays: impl FnOnce(&mut Replays)) {
        // Counting under both locks keeps `load` and `add_replay` from storing what was read before.
        let (mut ring, mut replays) = (self.ring.write(), self.replays.lock());
        *ring = None;
        change_replays(&mut replays);
        self.resets.fetch_add(1, Ordering::SeqCst);
    }

    pub(super) fn wake_listeners(&self) {
        self.wake.send_replace(());
    }

    /// How often the events in memory were dropped. What was read before a change must be read again.
    pub fn resets(&self) -> u64 {
        self.resets.load(Ordering::SeqCst)
    }

    pub fn head(&self) -> Head {
        *self.head.borrow()
    }

    pub(super) fn watch_head(&self) -> watch::Receiver<Head> {
        self.head.subscribe()
    }

    /// Notifies of new events, replays and changed rules.
    pub fn watch(&self) -> watch::Receiver<()> {
        self.wake.subscribe()
    }

    /// The events of the replays in memory.
    pub(super) fn replayed_sequences(&self) -> Vec<i64> {
        self.replays
            .lock()
            .entries
            .iter()
            .map(|entry| entry.sequence)
            .collect()
    }

    /// Creates the ring, and empties the replays of the `erased` events. Returns false if [`Feed::resets`] has changed
    /// since `resets`, before both were read.
    pub(super) fn load(&self, resets: u64, base: i64, page: EntryPage, erased: &[i64]) -> bool {
        let mut ring = self.ring.write();
        if resets != self.resets() {
            return false;
        }
        self.replays.lock().erase(erased);
        let weight = ring.insert(Ring::new(self.ring_limit, base, page)).weight();
        drop(ring);
        self.metrics.ring_bytes.set(weight as i64);
        self.wake.send_replace(());
        true
    }

    pub(super) fn extend(&self, page: EntryPage) {
        if let Some(ring) = self.ring.write().as_mut() {
            ring.extend(page);
            self.metrics.ring_bytes.set(ring.weight() as i64);
        }
        self.wake.send_replace(());
    }

    pub(super) fn tail(&self) -> Option<i64> {
        self.ring.read().as_ref().map(Ring::tail)
    }

    /// When the newest event in the ring arrived.
    pub(super) fn newest_at(&self) -> Option<time::OffsetDateTime> {
        self.ring
            .read()
            .as_ref()?
            .newest()
            .map(|entry| entry.received_at)
    }

    pub fn next_after(&self, cursor: i64) -> Next {
        if self.rules().paused {
            return Next::NotReady;
        }
        match self.ring.read().as_ref() {
            Some(ring) => Next::Ring(ring.after(cursor)),
            None => Next::NotReady,
        }
    }

    /// The number of the next replay.
    pub fn next_replay_number(&self) -> u64 {
        let replays = self.replays.lock();
        replays.first + replays.entries.len() as u64
    }

    /// Returns false if [`Feed::resets`] has changed since `resets`, before the event was read.
    pub(super) fn add_replay(&self, resets: u64, entry: Arc<Entry>) -> bool {
        let mut replays = self.replays.lock();
        if resets != self.resets() {
            return false;
        }
        replays.bytes += entry.message_bytes();
        replays.entries.push_back(entry);
        while replays.entries.len() > MAX_REPLAYS || replays.bytes > MAX_REPLAY_BYTES {
            let Some(oldest) = replays.entries.pop_front() else {
                break;
            };
            replays.bytes -= oldest.message_bytes();
            replays.first += 1;
        }
        drop(replays);
        self.wake.send_replace(());
        true
    }

    /// The replay with this number, or the oldest one left if that was dropped. Also returns its number.
    pub fn replay_from(&self, number: u64) -> Option<(u64, Arc<Entry>)> {
        if self.rules().paused {
            return None;
        }
        // Without a ring, the replays have not been checked for erasures yet.
        let ring = self.ring.read();
        let replays = ring.as_ref().map(|_| self.replays.lock())?;
        let number = number.max(replays.first);
        let entry = replays.entries.get((number - replays.first) as usize)?;
        Some((number, Arc::clone(entry)))
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        let mut usage = self.0.usage.lock();
        usage.listeners -= 1;
        usage.idle_since = Instant::now();
        self.0.metrics.listeners.dec();
    }
}

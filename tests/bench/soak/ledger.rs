//! Records what the provider was told and what each consumer got, and compares the two.

use super::event::SoakEvent;
use super::schedule::SoakSchedule;
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::{HashMap, HashSet};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// One cause can affect every event, so only this many failures are printed and kept.
const MAX_FAILURES: usize = 50;
/// Stands for the sequence of an event that got a 503 and was not sent again.
pub const HELD: i64 = 0;

/// The state that all tasks of a run share.
#[derive(Debug)]
pub struct Run {
    pub schedule: SoakSchedule,
    /// The events that got a 2xx, and those that ingest must hold.
    pub accepted: Ledger,
    /// Requests that got a 401, although their secret was valid.
    pub rejected: AtomicU64,
    /// Receivers accept the secrets of this many rotations.
    pub rotations_begun: AtomicUsize,
    /// The provider signs with the secret of this many rotations.
    pub rotations_done: AtomicUsize,
    pub is_outage: AtomicBool,
    pub is_database_down: AtomicBool,
    began: OnceLock<Instant>,
    failures: Mutex<Vec<String>>,
}

impl Run {
    pub fn new(schedule: SoakSchedule) -> Self {
        Self {
            schedule,
            accepted: Ledger::new("ingest", Promise::AtLeastOnce, |_| true),
            rejected: AtomicU64::default(),
            rotations_begun: AtomicUsize::default(),
            rotations_done: AtomicUsize::default(),
            is_outage: AtomicBool::default(),
            is_database_down: AtomicBool::default(),
            began: OnceLock::new(),
            failures: Mutex::default(),
        }
    }

    /// Returns the time since the run began. The first call starts the clock.
    pub fn elapsed(&self) -> Duration {
        self.began.get_or_init(Instant::now).elapsed()
    }

    pub async fn sleep_until(&self, elapsed: Duration) {
        tokio::time::sleep(elapsed.saturating_sub(self.elapsed())).await;
    }

    /// Prints a line with the time since the start.
    pub fn say(&self, text: &str) {
        let seconds = self.elapsed().as_secs();
        println!("{:>3}:{:02}  {text}", seconds / 60, seconds % 60);
    }

    /// Makes the run fail at its end.
    pub fn fail(&self, text: String) {
        let mut failures = self.failures.lock();
        if failures.len() < MAX_FAILURES {
            self.say(&format!("FAILED: {text}"));
            failures.push(text);
        }
    }

    /// How many events got a 503 and were not sent again.
    pub fn held(&self) -> usize {
        self.accepted
            .arrivals
            .lock()
            .first
            .iter()
            .filter(|(_, sequence)| *sequence == HELD)
            .count()
    }

    pub fn failures(&self) -> Vec<String> {
        self.failures.lock().clone()
    }
}

/// What the relay guarantees to a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    AtLeastOnce,
    /// First arrivals are in the order of the log.
    InOrder,
    InOrderOnce,
    InOrderPerCustomer,
    /// The same, but a newer event of the customer may arrive instead of an event.
    LatestPerCustomer,
}

impl Promise {
    /// The events that arrived after one that they must precede.
    fn overtaken(self, arrivals: &[(SoakEvent, i64)]) -> Vec<(SoakEvent, i64)> {
        if self == Self::AtLeastOnce {
            return Vec::new();
        }

        let mut last_sequences = HashMap::new();
        let mut overtaken = Vec::new();
        for &(event, sequence) in arrivals {
            let key = match self {
                Self::InOrderPerCustomer | Self::LatestPerCustomer => Some(event.customer()),
                _ => None,
            };
            if let Some(previous) = last_sequences.insert(key, sequence)
                && previous >= sequence
            {
                overtaken.push((event, sequence));
            }
        }
        overtaken
    }
}

/// The events that one consumer got. It keeps about 40 bytes for each.
#[derive(Debug)]
pub struct Ledger {
    pub name: String,
    promise: Promise,
    /// Whether the consumer must get the event. It must get no others.
    wants: fn(SoakEvent) -> bool,
    arrivals: Mutex<Arrivals>,
    duplicates: AtomicU64,
}

#[derive(Debug, Default)]
struct Arrivals {
    seen: HashSet<SoakEvent>,
    /// Events with their sequence, in the order of their first arrival.
    first: Vec<(SoakEvent, i64)>,
    /// Milliseconds from the due time to the first arrival, since the last sample.
    latencies: Vec<f64>,
}

impl Ledger {
    pub fn new(name: &str, promise: Promise, wants: fn(SoakEvent) -> bool) -> Self {
        Self {
            name: name.into(),
            promise,
            wants,
            arrivals: Mutex::default(),
            duplicates: AtomicU64::default(),
        }
    }

    pub fn record(&self, run: &Run, event: SoakEvent, sequence: i64) {
        let latency = run.elapsed().saturating_sub(run.schedule.due(event.0));

        let mut arrivals = self.arrivals.lock();
        if arrivals.seen.insert(event) {
            arrivals.first.push((event, sequence));
            arrivals.latencies.push(latency.as_secs_f64() * 1000.0);
        } else {
            self.duplicates.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub fn count(&self) -> usize {
        self.arrivals.lock().first.len()
    }

    pub fn has(&self, event: SoakEvent) -> bool {
        self.arrivals.lock().seen.contains(&event)
    }

    pub fn take_latencies(&self) -> Vec<f64> {
        std::mem::take(&mut self.arrivals.lock().latencies)
    }

    /// Returns the events that the consumer must get. A held event may have any sequence.
    fn expected(&self, run: &Run) -> Vec<(SoakEvent, i64)> {
        let got: HashMap<SoakEvent, i64> = self.arrivals.lock().first.iter().copied().collect();
        let resolve = |&(event, sequence): &(SoakEvent, i64)| match got.get(&event) {
            Some(stored) if sequence == HELD => (event, *stored),
            _ => (event, sequence),
        };

        run.accepted
            .arrivals
            .lock()
            .first
            .iter()
            .filter(|(event, _)| (self.wants)(*event))
            .map(resolve)
            .collect()
    }

    /// Keeps the events that are newer than the last one that has arrived for their customer.
    fn retain_awaited(&self, events: &mut Vec<(SoakEvent, i64)>) {
        // Later arrivals overwrite earlier ones. Their order is judged separately.
        let mut newest = HashMap::new();
        for &(event, sequence) in &self.arrivals.lock().first {
            newest.insert(event.customer(), sequence);
        }

        events.retain(|(event, sequence)| newest.get(&event.customer()) < Some(sequence));
    }

    /// How many accepted events the consumer still lacks, if it got no others. A replaced event
    /// counts until its replacement arrives.
    pub fn behind(&self, run: &Run) -> usize {
        if self.promise == Promise::LatestPerCustomer {
            let mut events = run.accepted.arrivals.lock().first.clone();
            events.retain(|(event, _)| (self.wants)(*event));
            self.retain_awaited(&mut events);
            return events.len();
        }

        let expected = run
            .accepted
            .arrivals
            .lock()
            .first
            .iter()
            .filter(|(event, _)| (self.wants)(*event))
            .count();
        expected.saturating_sub(self.count())
    }

    /// Fails the run unless the consumer got what it was promised. Returns the counts.
    pub fn judge(&self, run: &Run) -> Value {
        let first = self.arrivals.lock().first.clone();
        let expected = HashSet::from_iter(self.expected(run));
        let got = HashSet::from_iter(first.clone());

        let mut lost = difference(&expected, &got);
        let missing = lost.len();
        if self.promise == Promise::LatestPerCustomer {
            self.retain_awaited(&mut lost);
            if lost.len() == missing {
                run.fail(format!("{}: no event was replaced", self.name));
            }
        }
        let replaced = missing - lost.len();

        let unexpected = difference(&got, &expected);
        let disordered = self.promise.overtaken(&first);
        for (what, events) in [
            ("lost", &lost),
            ("unexpected", &unexpected),
            ("out of order", &disordered),
        ] {
            if let Some((event, sequence)) = events.first() {
                let example = format!("{} ({}/{sequence})", event.id(), event.source());
                run.fail(format!(
                    "{}: {} events {what}, first {example}",
                    self.name,
                    events.len()
                ));
            }
        }

        let duplicates = self.duplicates.load(Ordering::Relaxed);
        if duplicates > 0 && self.promise == Promise::InOrderOnce {
            run.fail(format!("{}: {duplicates} events arrived twice", self.name));
        }

        let name = &self.name;
        let events = first.len();
        println!(
            "  {name:<28}{events:>9} events{:>7} lost{duplicates:>7} duplicates\
             {replaced:>8} replaced",
            lost.len()
        );
        json!({
            "name": name, "events": events, "lost": lost.len(), "unexpected": unexpected.len(),
            "out_of_order": disordered.len(), "duplicates": duplicates, "replaced": replaced,
        })
    }
}

/// The events of `all` that are not in `others`, oldest first.
fn difference(
    all: &HashSet<(SoakEvent, i64)>,
    others: &HashSet<(SoakEvent, i64)>,
) -> Vec<(SoakEvent, i64)> {
    let mut events: Vec<_> = all.difference(others).copied().collect();
    events.sort_by_key(|(event, _)| event.0);
    events
}

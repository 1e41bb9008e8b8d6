//! The clock of the process, which tests can replace. Leases and due times use the clock of the
//! database instead.

use parking_lot::Mutex;
use std::sync::Arc;
use time::OffsetDateTime;

/// A source of the current time. Cheap to clone.
#[derive(Clone, derive_more::Debug)]
#[debug("Clock({})", self.now())]
pub struct Clock(Arc<dyn Fn() -> OffsetDateTime + Send + Sync>);

impl Clock {
    /// The clock of this machine, in UTC.
    pub fn system() -> Self {
        Self(Arc::new(OffsetDateTime::now_utc))
    }

    /// A clock for tests. It stands still until the test sets it through the returned
    /// [`ClockHand`].
    pub fn fixed(at: OffsetDateTime) -> (Self, ClockHand) {
        let hand = ClockHand(Arc::new(Mutex::new(at)));
        let shared_hand = hand.clone();
        (Self(Arc::new(move || shared_hand.get())), hand)
    }

    /// The current time by this clock.
    pub fn now(&self) -> OffsetDateTime {
        (self.0)()
    }
}

/// Sets the time of a fixed clock.
#[derive(Debug, Clone)]
pub struct ClockHand(Arc<Mutex<OffsetDateTime>>);

impl ClockHand {
    /// The time that the clock shows.
    pub fn get(&self) -> OffsetDateTime {
        *self.0.lock()
    }

    /// Moves the clock to this time, forwards or backwards.
    pub fn set(&self, at: OffsetDateTime) {
        *self.0.lock() = at;
    }
}

//! Limits how many tests use servers at once, whatever the number of test threads.
//!
//! The programs run with their real time limits. On an overloaded machine they would rightly give
//! up on a statement or a sender, and the test would fail although nothing is wrong.

use std::sync::{Condvar, Mutex, PoisonError};

/// Tests mostly wait, so a core carries several. With 16, commits took more than five seconds.
const TESTS_PER_CORE: usize = 4;

static RUNNING: Mutex<usize> = Mutex::new(0);
static HAS_ENDED: Condvar = Condvar::new();

thread_local! {
    /// Each test has a thread of its own, so this is dropped when the test ends.
    static SLOT: Slot = Slot::take();
}

/// Blocks until the machine has room for the calling test. Later calls return at once.
pub(crate) fn enter() {
    // A test's thread is named after its path. Other threads belong to a test that already runs.
    let thread = std::thread::current();
    if thread.name().is_some_and(|name| name.contains("::")) {
        SLOT.with(|_| ());
    }
}

struct Slot;

impl Slot {
    fn take() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
        let mut running = HAS_ENDED
            .wait_while(running, |running| *running >= cores * TESTS_PER_CORE)
            .unwrap_or_else(PoisonError::into_inner);

        *running += 1;
        Self
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        *RUNNING.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        HAS_ENDED.notify_one();
    }
}

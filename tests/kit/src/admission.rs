//! Limits how many tests use servers at once, whatever the number of test threads.
//!
//! The programs run with their real time limits. On an overloaded machine they would rightly give
//! up on a statement or a sender, and the test would fail although nothing is wrong.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::sync::{Condvar, Mutex, Once, PoisonError};

/// Tests mostly wait, so a core carries several. With 16, commits took more than five seconds.
const TESTS_PER_CORE: usize = 4;

/// macOS has no hard limit of open files, but may reject a soft limit above this, its `OPEN_MAX`.
const MACOS_OPEN_MAX: u64 = 10_240;

static RUNNING: Mutex<usize> = Mutex::new(0);
static HAS_ENDED: Condvar = Condvar::new();

thread_local! {
    /// Each test has a thread of its own, so this is dropped when the test ends.
    static SLOT: Slot = Slot::take();
}

/// Blocks until the machine has room for the calling test. Later calls return at once.
pub(crate) fn enter() {
    static RAISE: Once = Once::new();
    RAISE.call_once(raise_descriptors);

    // A test's thread is named after its path. Other threads belong to a test that already runs.
    let thread = std::thread::current();
    if thread.name().is_some_and(|name| name.contains("::")) {
        SLOT.with(|_| ());
    }
}

/// Lets the tests open as many files and connections as the hard limit allows. They share one
/// process, whose soft limit is 256 on macOS and often 1,024 on Linux.
fn raise_descriptors() {
    // None means unlimited.
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(MACOS_OPEN_MAX);

    if current.is_some_and(|current| current < wanted) {
        let current = Some(wanted);
        // If this fails, the tests that need more say "Too many open files".
        let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    }
}

/// The place of a running test.
struct Slot;

impl Slot {
    fn take() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let capacity = cores * TESTS_PER_CORE;

        let running = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
        let mut running = HAS_ENDED
            .wait_while(running, |running| *running >= capacity)
            .unwrap_or_else(PoisonError::into_inner);

        *running += 1;
        Self
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        *RUNNING.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        HAS_ENDED.notify_all();
    }
}

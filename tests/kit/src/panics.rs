//! Makes a real task panic, through a logger. The services need no code for this.

use log::{Level, LevelFilter, Log, Metadata, Record};
use parking_lot::Mutex;
use std::thread::{self, ThreadId};

static TRAPS: Mutex<Vec<Trap>> = Mutex::new(Vec::new());

struct Trap {
    module: String,
    /// `None` means every thread.
    thread: Option<ThreadId>,
}

/// Causes one panic when `module` next logs on this thread, where `#[tokio::test]` runs its tasks.
pub fn in_this_test(module: &str) {
    set_trap(module, Some(thread::current().id()));
}

/// Causes one panic when `module` next logs. Call this before the service starts its own logger.
pub fn in_this_process(module: &str) {
    set_trap(module, None);
}

fn set_trap(module: &str, thread: Option<ThreadId>) {
    let module = module.to_owned();
    TRAPS.lock().push(Trap { module, thread });

    // Another test may have installed it already.
    let _ = log::set_logger(&PanickingLogger);
    log::set_max_level(LevelFilter::Debug);
}

/// Panics if a test has asked for that. A test program with its own logger calls this there.
pub fn trigger(record: &Record<'_>) {
    let this_thread = thread::current().id();
    let applies = |trap: &Trap| {
        trap.module == record.target() && trap.thread.is_none_or(|id| id == this_thread)
    };

    let mut traps = TRAPS.lock();
    if let Some(index) = traps.iter().position(applies) {
        traps.remove(index);
        panic!("a deliberate panic at: {}", record.args());
    }
}

struct PanickingLogger;

impl Log for PanickingLogger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("hooks")
    }

    fn log(&self, record: &Record<'_>) {
        if record.level() == Level::Error {
            eprintln!("{}", record.args());
        }
        trigger(record);
    }

    fn flush(&self) {}
}

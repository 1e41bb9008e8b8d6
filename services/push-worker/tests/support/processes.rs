//! Starts workers as processes, with or without a deliberate fault.

use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::Launch;
use hooks_testkit::relay::KEYS;

/// Prepares a worker process.
fn launch(file: &ConfigFile, binary: &str, error: &str) -> Launch {
    Launch::service(binary)
        .config(file.path())
        .env("HOOKS_SECRET_KEYS", KEYS)
        .env("FAULT", error)
}

pub fn real_worker(file: &ConfigFile) -> Launch {
    launch(file, "hooks-push-worker", "")
}

pub fn faulty(file: &ConfigFile, error: &str) -> Launch {
    launch(file, "faulty-push-worker", error)
}

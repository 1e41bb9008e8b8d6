//! Starts maintenance as a job of its own.

use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::{Launch, Service};

pub const URL: &str = "HOOKS_MAINTENANCE_DATABASE_URL";

/// Starts the job with nothing but the configuration and its URL.
pub fn start_job(db: &TestDb, config: &ConfigFile) -> Service {
    let launch = Launch::binary("hooks-push-worker")
        .arg("--maintain")
        .config(config.path());
    launch.env(URL, db.url_for("maintenance")).start()
}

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

pub const OLD_AUDIT_ROW: &str =
    "insert into audit (at, actor, action, subject) values ('2000-01-01', 'a', 'b', 'c')";

pub const OLD_AUDIT_ROWS: &str = "select count(*) from audit where at < '2001-01-01'";

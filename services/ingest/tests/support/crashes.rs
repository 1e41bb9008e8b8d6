//! Starts ingest on a fixed port, so that a load finds it again after a crash.

use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Launch;

/// Prepares a service on a fixed port, so that it can restart there.
pub fn on_port(config: &ConfigFile, db: &TestDb, port: u16) -> Launch {
    Launch::binary("hooks-ingest")
        .args([
            "--listen",
            &format!("127.0.0.1:{port}"),
            "--admin-listen",
            "127.0.0.1:0",
        ])
        .config(config.path())
        .envs([db.env_for("ingest")])
}

//! Runs maintenance once.

use super::maintenance_job::{URL, start_job};
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::Relay;

/// Runs maintenance once.
pub async fn maintain(relay: &Relay) {
    relay.db.execute("delete from last_maintenance", &[]).await;

    let _job = start_job(&relay.db, &relay.config);
    let runs = "select count(*) from last_maintenance";
    relay.db.wait_for(runs, "1").await;
}

/// Runs the maintenance job's program with these arguments, and without a terminal.
pub async fn run_job(relay: &Relay, args: &[&str]) -> Output {
    let config = relay.config.path().display().to_string();
    let url = relay.db.url_for("maintenance");
    let env = [(URL, url.as_str()), ("HOOKS_CONFIG", config.as_str())];
    run("hooks-push-worker", args, &env, b"").await
}

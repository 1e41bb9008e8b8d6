//! Runs maintenance once.

use super::maintenance_job::start_job;
use hooks_testkit::relay::Relay;

/// Runs maintenance once.
pub async fn maintain(relay: &Relay) {
    relay.db.execute("delete from last_maintenance", &[]).await;

    let _job = start_job(&relay.db, &relay.config);
    let runs = "select count(*) from last_maintenance";
    relay.db.wait_for(runs, "1").await;
}

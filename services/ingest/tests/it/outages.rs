//! If the database hangs, ingest responds with 503 in time and recovers without a restart.

use crate::support::event_count;
use crate::support::outages::{assert_unavailable, impatient_ingest_on, resend, wait_for_outage};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};

#[tokio::test]
async fn frozen_database_causes_503_and_no_duplicates_after_recovery() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let url = db.url_for("ingest");
    let relay = impatient_ingest_on(db, &url).await;
    assert_eq!(resend(&relay, "before").await, 1);

    cluster.freeze();
    assert_unavailable(&relay, "during").await;
    assert_unavailable(&relay, "during, later").await;
    wait_for_outage(&relay, "database: ").await;

    cluster.thaw();
    resend(&relay, "during").await;
    resend(&relay, "during, later").await;
    relay.ingest().wait_ready(TIMEOUT).await;
    assert_eq!(event_count(&relay, "plain").await, 3);
}

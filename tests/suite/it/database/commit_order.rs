//! Readers never skip a committed event. Several ingests commit to several sources with random
//! delays, while readers follow each source. In the end, every reader must have read exactly the
//! events in the table.

use crate::support::commit_order::Traffic;
use hooks_testkit::db::TestDb;
use hooks_testkit::small_or_full;

#[tokio::test]
async fn readers_miss_nothing_when_commits_finish_out_of_order() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let traffic = Traffic::start(db, &url).await;

    let events = small_or_full(500, 1500);
    traffic.load.wait_accepted(events).await;

    assert!(traffic.settle().await >= events);
}

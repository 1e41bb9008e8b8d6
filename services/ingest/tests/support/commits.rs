//! An ingest whose connections to the database can be cut around a commit.

use super::{SOURCES, ingest_on};
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::{Cut, Proxy};
use hooks_testkit::relay::Relay;

pub const CUTS: [Cut; 3] = [Cut::Before, Cut::AfterForwarding, Cut::AfterResponse];

pub async fn behind_a_proxy(settings: &str) -> (Relay, Proxy) {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    let relay = ingest_on(db, &through, &format!("{settings}{SOURCES}")).await;

    (relay, proxy)
}

//! An ingest whose connections to the database can be cut around a commit.

use super::{SOURCES, hub, ingest_on, post};
use futures_util::future::join_all;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange};
use hooks_testkit::proxy::{Cut, Proxy};
use hooks_testkit::relay::{Program, Relay};

pub const CUTS: [Cut; 3] = [Cut::Before, Cut::AfterForwarding, Cut::AfterResponse];

pub async fn behind_a_proxy(settings: &str) -> (Relay, Proxy) {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let through = proxy.url(&url);
    let relay = ingest_on(db, &through, &format!("{settings}{SOURCES}")).await;

    (relay, proxy)
}

pub async fn send_twenty(relay: &Relay, prefix: &str) -> Vec<RawResponse> {
    let requests: Vec<_> = (0..20).map(|n| format!("{prefix}-{n}")).collect();
    join_all(requests.iter().map(|id| async move {
        exchange(
            relay.address(Program::Ingest),
            &post("hub", &hub(id, id.as_bytes()), id.as_bytes()),
        )
        .await
    }))
    .await
}

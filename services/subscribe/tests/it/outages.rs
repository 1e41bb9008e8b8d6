//! Outages of the database or the network while clients read. Every client must still get each
//! event of the table exactly once and in order.

use crate::support::{Setup, fresh_event, sequences};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::sse::SseItem;

#[tokio::test(flavor = "multi_thread")]
async fn open_stream_gets_keepalives_during_an_outage_and_continues() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    let relay = Setup::default().start_via(db, &proxy.url(&url)).await;
    let mut stream = relay.listen("/subscribe/render").await;
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [1]);

    proxy.refuse().await;
    proxy.cut().await;
    relay.writer.append(&fresh_event()).await;
    for _ in 0..4 {
        assert_eq!(
            stream.next(TIMEOUT).await,
            SseItem::Comment("keepalive".to_owned())
        );
    }

    proxy.pass().await;
    assert_eq!(sequences(&mut stream, 1).await, [2]);
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut stream, 1).await, [3]);
}

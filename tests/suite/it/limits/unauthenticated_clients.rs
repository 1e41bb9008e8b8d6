//! What a client without credentials can cost ingest, subscribe and the inspector by the way it
//! uses connections.

use crate::support::connections::used_connection;
use crate::support::{KEY, shop_relay, store_event};
use hooks_testkit::http::request;
use hooks_testkit::relay::Program;

#[tokio::test]
async fn webhook_that_offers_an_upgrade_keeps_its_body() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    let offer = [("Connection", "upgrade"), ("Upgrade", "websocket")];
    store_event(&relay, "shop", &offer, b"paid").await;
    store_event(&relay, "shop", &offer, b"").await;

    let bodies = "select array_agg(convert_from(body, 'UTF8') order by sequence)::text from events";
    relay.db.wait_for(bodies, r#"{paid,""}"#).await;
}

#[tokio::test]
async fn connection_stays_open_after_a_chunked_webhook() {
    let relay = shop_relay().start(&[Program::Ingest]).await;
    let headers = [("X-Api-Key", KEY), ("Transfer-Encoding", "chunked")];
    let webhook = request("POST", "/ingest/shop", &headers, b"1\r\nx\r\n0\r\n\r\n");

    let mut connection = used_connection(relay.ingest()).await;
    for sequence in 1..=2 {
        connection.send(&webhook).await.expect("send");
        let response = connection.recv().await.expect("a response");
        assert_eq!(response.sequence(), sequence);
    }
}

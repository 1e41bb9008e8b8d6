//! A webhook that ingest has held during an outage of the database reaches its receiver.

use crate::support::{PUSHING, with_sources};
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Relay;
use hooks_testkit::sign::{self, STANDARD_WEBHOOKS_SECRET};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn webhook_whose_signature_expires_while_it_is_held_arrives_with_a_valid_one() {
    let sources = with_sources(&format!(
        "  lab: {{verifier: gitlab_signing_token, secret: {STANDARD_WEBHOOKS_SECRET}}}"
    ));
    let db = TestDb::create().await;
    let link = Proxy::to_database(&db.url()).await;
    let relay = Relay::builder(&format!("ingest: {{commit_deadline: 1s}}\n{sources}"))
        .with_admin()
        .database_via(db, |url| link.url(url))
        .start(&PUSHING)
        .await;
    relay.add_subscription("lab", "app", &[]).await;
    let signed = |at| sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, "push", at, b"{}");

    link.refuse().await;
    link.cut().await;
    let signed_at = sign::now() - 294;
    let response = relay.post_signed("lab", &signed(signed_at), b"{}").await;
    assert_eq!(response.status, 503);
    until(TIMEOUT, "the signature to expire", async || {
        let replay = relay.post_signed("lab", &signed(signed_at), b"{}").await;
        replay.status == 401
    })
    .await;
    link.pass().await;

    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    let renewed_at = requests[0].header("webhook-timestamp").expect("a time");
    let renewed_at: i64 = renewed_at.parse().expect("a number");
    assert!(renewed_at >= signed_at + 300);
    for (name, value) in signed(renewed_at) {
        assert_eq!(requests[0].header(&name), Some(value.as_str()));
    }

    // The replays during the outage have not become events.
    let events = "select count(*) from events where source = 'lab'";
    relay.db.wait_for(events, "1").await;
}

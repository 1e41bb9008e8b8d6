//! Uses every kind of secret, and every setting that has been renamed.

use crate::backlog::wait_for_deliveries;
use crate::run;
use crate::stored_data::{HANDSHAKE_SECRET, ROTATED_SECRET, SECRET, body_of, send};
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::json;

/// Appends the sender to the path, where the receiver records it.
const SCRIPT: &str = "function handler(webhook) {
  webhook.url += `/${webhook.payload.sender}`;
  return webhook;
}";

pub async fn add(relay: &Relay) {
    let origins = json!({"preset": "cloudevents", "allowed_origins": ["inner.example.com"]});
    let oauth2 = json!({
        "token_url": relay.receiver.url("/token"),
        "client_id": "shop",
        "client_secret": "an-example",
    });
    relay.config.add_file("origins.json", origins.to_string());
    relay.config.add_file("oauth2.json", oauth2.to_string());
    relay.config.add_file("secret", SECRET);
    relay.config.add_file("rotated", ROTATED_SECRET);
    relay.config.add_file("add-key.js", SCRIPT);

    add_sources(relay).await;
    add_subscriptions(relay).await;
    send_requests(relay).await;
}

/// Adds a source with a key for Stripe's API. Ingest must have stopped, or it would call that API.
pub async fn add_recovering_source(relay: &Relay) {
    let add = "sources add billing --verifier=stripe --secret-file=secret --recover=stripe \
        --recover-key=rk_example";
    run(relay, add).await;
}

async fn add_sources(relay: &Relay) {
    for command in [
        "sources add shop --verifier=github --secret-file=secret",
        "sources set-secret shop --secret-file=rotated --overlap=7d",
        "sources update shop --set=renew_signatures=false",
        "sources add outer --verifier=cloudevents --generate-secret \
         --set=cloudevents_origins=[outer.example.com]",
        "sources add inner --verifier=@origins.json --generate-secret",
        "sources add meta --secret-file=secret --verify-token=a-token",
        "sources add stripe --secret-file=secret",
        "sources add asana",
    ] {
        run(relay, command).await;
    }
}

/// `oauth2` must never get an event, because nobody can change the port in its encrypted setting.
async fn add_subscriptions(relay: &Relay) {
    let receiver = relay.receiver.url("");
    for command in [
        "subscriptions add shop RECEIVER/shop --name=shop --secret-file=secret \
         --renew-signatures=false --debounce=1s --on-failure=continue --header=X-Team:blue \
         --basic-auth=shop:a-password --transform=add-key.js",
        "subscriptions update shop --recorded-response-bytes=100",
        "subscriptions set-secret shop --secret-file=rotated --overlap=7d",
        "subscriptions pause shop",
        "subscriptions resume shop",
        "subscriptions add stripe RECEIVER/renewing --name=renewing --ordered --on-failure=stop",
        "subscriptions pause renewing",
        "subscriptions add meta RECEIVER/oauth2 --name=oauth2 --oauth2=@oauth2.json",
    ] {
        run(relay, &command.replace("RECEIVER", &receiver)).await;
    }

    let handed_over = "select for_renewal is not null from source_secrets where source = 'stripe'";
    relay.db.wait_for(handed_over, "true").await;
}

async fn send_requests(relay: &Relay) {
    let handshake = [("X-Hook-Secret", HANDSHAKE_SECRET)];
    until(TIMEOUT, "Asana's handshake", async || {
        relay.post("asana", &handshake, b"").await.status == 204
    })
    .await;

    // The signature is about to expire, so that even a new dump needs a renewal.
    let body = body_of("invoice-1");
    let headers = sign::stripe(SECRET, sign::now() - 290, body.as_bytes());
    let response = relay.post_signed("stripe", &headers, body.as_bytes()).await;
    assert_eq!(response.sequence(), 1);

    send(relay, "shop", "before-1").await;
    wait_for_deliveries(relay, "shop", "state = 'delivered'", 1).await;
}

//! A relay with stored secrets, and a key that does not fit them.

use super::{KEY, push_relay};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::json;

/// Has the id of the right key, so that only decrypting can tell them apart.
pub const WRONG_KEY: &str = "k1:Hx4dHBsaGRgXFhUUExIREA8ODQwLCgkIBwYFBAMCAQA=";
pub const PROGRAMS: [Program; 3] = [Program::Ingest, Program::PushWorker, Program::Inspector];

/// A stopped relay with the source `shop` in its file, the managed source `billing`, and the
/// subscription `orders` to `shop`.
pub async fn stopped_relay() -> Relay {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    add_managed_source(&relay, "billing").await;
    relay.add_subscription("shop", "orders", &[]).await;
    relay.stop().await;
    relay
}

pub async fn add_managed_source(relay: &Relay, name: &str) {
    let source = json!({"name": name, "verifier": "generic_api_key", "secret": KEY});
    let response = relay.call(ADMIN, "POST", "/api/sources", source).await;
    assert_eq!(response.status, 201, "{}", response.text());
}

pub async fn start_with_wrong_key(relay: &mut Relay, accepts_new_key: &str) {
    for program in PROGRAMS {
        let launch = relay
            .launch(program)
            .env("HOOKS_SECRET_KEYS", WRONG_KEY)
            .env("HOOKS_ACCEPT_NEW_KEY", accepts_new_key);
        relay.adopt(program, launch.start()).await;
    }
}

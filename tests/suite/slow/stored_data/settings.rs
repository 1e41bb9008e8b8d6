//! The settings and the secrets of a dump, and its export.

use super::upgrade::{ids_at, rows_as_text};
use crate::support::stored_data::{HANDSHAKE_SECRET, ROTATED_SECRET, SECRET, body_of, send};
use hooks_testkit::dump::Dump;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{ADMIN, KEYS, Program, Relay};
use hooks_testkit::{TIMEOUT, http, process, sign};
use serde_json::{Value, json};

async fn show(relay: &Relay, noun: &str, name: &str) -> Value {
    let mut objects = relay.hooksctl(ADMIN).json(&[noun, "show", name]).await;
    objects.remove(0)
}

/// Checks that the settings and the audit log have their values, under today's names.
pub async fn assert_kept(relay: &Relay) {
    let shop = show(relay, "subscriptions", "shop").await;
    assert_eq!(shop["renew_signatures"], false, "{shop}");
    assert_eq!(shop["debounce"], "1s");
    assert_eq!(shop["recorded_response_bytes"], 100);
    assert_eq!(shop["on_failure"], "continue");
    assert_eq!(shop["headers"], json!({"X-Team": "***"}));

    let renewing = show(relay, "subscriptions", "renewing").await;
    assert_eq!(renewing["renew_signatures"], true, "{renewing}");
    assert_eq!(renewing["on_failure"], "stop");

    let source = show(relay, "sources", "shop").await;
    assert_eq!(source["settings"]["renew_signatures"], false, "{source}");

    let old_names = r"select action from audit
        where action || coalesce(details::text, '') ~ 'push\.|resign|record_response'";
    assert_eq!(rows_as_text(&relay.db, old_names).await, [""; 0]);

    let list = ["audit", "list", "--action=subscription."];
    let mut entries = relay.hooksctl(ADMIN).json(&list).await;
    entries.retain(|entry| entry["target_id"] == shop["id"]);
    assert_eq!(entries.len(), 5, "{entries:?}");
}

/// Sends each source a request that it can only accept with what is stored.
pub async fn assert_sources_have_their_secrets(relay: &Relay) {
    let ingest = relay.address(Program::Ingest);
    for source in ["outer", "inner"] {
        for (host, status) in [(source, 200), ("other", 401)] {
            let origin = format!("{host}.example.com");
            let headers = [("WebHook-Request-Origin", origin.as_str())];
            let request = http::request("OPTIONS", &format!("/ingest/{source}"), &headers, b"");

            let response = http::exchange(ingest, &request).await;
            assert_eq!(response.status, status, "{origin} at {source}");
        }
    }

    let handshake = "/ingest/meta?hub.mode=subscribe&hub.challenge=1&hub.verify_token=a-token";
    assert_eq!(http::get(ingest, handshake, &[]).await.status, 200);

    let signature = hex::encode(sign::hmac_sha256(HANDSHAKE_SECRET.as_bytes(), b"{}"));
    let headers = [("X-Hook-Signature", signature.as_str())];
    assert_eq!(relay.post("asana", &headers, b"{}").await.status, 200);

    // This secret is bound to the setting `recover`.
    let headers = sign::stripe(SECRET, sign::now(), b"{}");
    let response = relay.post_signed("billing", &headers, b"{}").await;
    assert_eq!(response.status, 200);
}

/// Checks the credentials, the script and the signatures that receivers get.
pub async fn assert_subscriptions_have_their_secrets(relay: &Relay) {
    send(relay, "shop", "after-1").await;
    ids_at(relay, "/shop/after", 1).await;

    let request = relay.receiver.requests_to("/shop/after").remove(0);
    let basic_auth = "Basic c2hvcDphLXBhc3N3b3Jk";
    assert_eq!(request.header("Authorization"), Some(basic_auth));
    assert_eq!(request.header("X-Team"), Some("blue"));
    sign::assert_signed_by_relay(&request, &[ROTATED_SECRET, SECRET]);

    relay.ctl(&["subscriptions", "resume", "renewing"]).await;
    ids_at(relay, "/renewing", 1).await;

    let request = relay.receiver.requests_to("/renewing").remove(0);
    let signature = request.header("Stripe-Signature").expect("a signature");
    let is_signed_at = |at| sign::stripe(SECRET, at, &request.body)[0].1 == signature;
    let now = sign::now();
    let mut last_minute = now - TIMEOUT.as_secs() as i64..=now;
    assert!(last_minute.any(is_signed_at), "not renewed: {signature}");
}

pub async fn assert_export_can_be_replayed(dump: &Dump) {
    let receiver = Receiver::start().await;
    let args = ["replay", "--file=-", "--yes", "--to", &receiver.url("/")];
    let export = dump.read("export.jsonl");

    let output = process::run("hooksctl", &args, &[], export.as_bytes()).await;
    output.expect_success();

    let request = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(request.header("X-Hooks-Provider-Id"), Some("before-1"));
    assert_eq!(request.body, body_of("before-1").as_bytes());
}

/// Encrypting with a new key has to decrypt everything first. The services don't know that key, so
/// this must be the last check.
pub async fn assert_every_secret_decrypts(relay: &Relay) {
    let keys = format!("new:{}=,{KEYS}", "B".repeat(42) + "A");
    let url = relay.db.url();
    let env = [("HOOKS_SECRET_KEYS", &*keys), ("HOOKS_DATABASE_URL", &url)];

    let reencrypt = ["admin", "reencrypt", "--json"];
    let output = relay.try_ctl_with(&reencrypt, &env).await.expect_success();

    let owners = "select (select count(*) from source_secrets) + count(*) from subscriptions";
    let owners: i64 = relay.db.query_one(owners, &[]).await.get(0);
    let report: Value = serde_json::from_str(&output.stdout).expect("JSON");
    assert_eq!(report["reencrypted"], owners, "{report}");
}

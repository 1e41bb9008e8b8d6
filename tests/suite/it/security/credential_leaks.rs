//! Credentials of sources, proxies and receivers stay where they belong, also after a source has
//! changed.

use crate::support::{KEY, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::ADMIN;
use serde_json::json;

const PROXIED: [(&str, &str); 7] = [
    ("X-Original-Uri", "/ingest/door?auth=key-of-the-source"),
    ("X-Gateway-Target", "/ingest/door?auth=key-of-the-source"),
    ("Cf-Access-Client-Secret", "secret-of-the-proxy"),
    ("CF-Connecting-IP", "192.0.2.1"),
    ("CDN-Loop", "cloudflare"),
    ("Forwarded", "for=192.0.2.1"),
    ("X-Forwarded-Proto", "https"),
];

#[tokio::test]
async fn headers_of_proxies_are_left_out_or_masked() {
    let relay = whole_relay(
        "  door: {verifier: {type: token, from: ['query:auth', 'header:Cf-Webhook-Auth']}, \
         secret: KEY}",
    )
    .await;
    relay.add_subscription("door", "plain", &[]).await;
    relay
        .add_subscription("door", "kept", &["--keep-proxy-headers"])
        .await;

    let headers = [&PROXIED[..], &[("Cf-Webhook-Auth", "read-by-the-scheme")]].concat();
    store_event(&relay, &format!("door?auth={KEY}"), &headers, b"{}").await;
    relay
        .ctl(&["replay", "door/1", "--to", &relay.receiver.url("/replayed")])
        .await;
    relay
        .ctl(&[
            "replay",
            "door/1",
            "--to",
            &relay.receiver.url("/replayed-kept"),
            "--keep-proxy-headers",
        ])
        .await;

    for request in relay.receiver.wait_for(4, TIMEOUT).await {
        let path = request.path();
        for (name, _) in PROXIED {
            let is_sent =
                (path.ends_with("kept") && name != "X-Original-Uri") || name == "X-Gateway-Target";
            assert_eq!(request.header(name).is_some(), is_sent, "{path}: {name}");
            assert!(
                !request.header(name).unwrap_or_default().contains(KEY),
                "{path}: {name}"
            );
        }

        // Push removes the source's credential, but a developer's handler needs it.
        assert_eq!(
            request.header("Cf-Webhook-Auth").is_some(),
            path.starts_with("/replayed"),
            "{path}"
        );
    }

    let message = relay
        .listen(ADMIN, "door?since=0")
        .await
        .next_message(TIMEOUT)
        .await
        .json();
    assert_eq!(message["headers"]["Cdn-Loop"], "cloudflare");
    assert_eq!(
        message["headers"]["X-Original-Uri"],
        "/ingest/door?auth=***"
    );

    let outputs = [
        message.to_string(),
        relay
            .ctl(&["events", "list", "door", "--json"])
            .await
            .stdout,
    ];
    let shown = outputs
        .concat()
        .replace(&format!("\"{KEY}\""), "the header X-Api-Key");
    assert!(
        !shown.contains(KEY) && !shown.contains("secret-of-the-proxy"),
        "{shown}"
    );
}

#[tokio::test]
async fn copy_of_a_credential_header_is_masked_everywhere() {
    let relay =
        whole_relay("  lab: {verifier: {type: token, from: 'header:X-Pass'}, secret: KEY}").await;
    relay.receiver.respond(
        "/path-secret",
        Script::status(404).body("Cannot POST /path-secret"),
    );
    relay
        .add_subscription("lab", "path-secret", &["--recorded-response-bytes", "200"])
        .await;

    store_event(
        &relay,
        "lab",
        &[("X-Pass", KEY), ("X-Original-Pass", KEY)],
        b"{}",
    )
    .await;

    assert_eq!(
        relay.receiver.wait_for(1, TIMEOUT).await[0].header("X-Original-Pass"),
        Some("***")
    );

    let (_, member) = relay.user("member", "member", &["lab"]).await;
    let event = relay.get(&member, "/api/events/lab/1").await;
    assert!(!event.text().contains(KEY));

    let search = relay
        .get(
            &member,
            "/api/events?source=lab&q=headers.x-original-pass%5E%3Dkey",
        )
        .await;
    assert_eq!(search.json()["items"], json!([]));

    relay
        .db
        .wait_for("select count(*) > 0 from attempts", "true")
        .await;
    let id: String = relay
        .db
        .query_one("select id from deliveries", &[])
        .await
        .get(0);
    let delivery = relay
        .get(&member, &format!("/api/deliveries/{id}"))
        .await
        .text();
    assert!(
        delivery.contains("Cannot POST") && !delivery.contains("POST /path-secret"),
        "{delivery}"
    );
}

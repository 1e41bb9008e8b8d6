//! What a reader finds in stored requests, and what they can add when they send one again.

use crate::support::{KEY, push_relay, store_event, whole_relay};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, sign};
use serde_json::json;

const SOURCES: &str = "
  door: {verifier: generic_api_key, secret: KEY}
  hub: {verifier: github, secret: KEY}
  shop: {verifier: publish}
";

/// Signs in, and returns the cookies that the browser then sends to every path of the host.
async fn browser_cookies(relay: &Relay) -> String {
    relay.user("ada", "admin", &[]).await;
    let response = relay.sign_in("ada").await;

    let cookies = response.cookies();
    assert_eq!(cookies.len(), 2, "{}", response.text());
    cookies.join("; ")
}

#[tokio::test]
async fn cookies_of_the_inspector_are_never_stored() {
    let relay = push_relay(SOURCES).await;
    let inspector_cookies = browser_cookies(&relay).await;
    let mixed = format!("a=\"1\";b=2; {inspector_cookies}; __Host-hooks_later=3;  my_hooks_c=4");
    let headers = [
        ("cOOkie", mixed.as_str()),
        ("Cookie", inspector_cookies.as_str()),
    ];
    store_event(&relay, "door", &headers, b"{}").await;

    relay
        .db
        .add_token("hk_token_of_the_shop", "publish", &["shop"])
        .await;
    let event = json!({"type": "a", "data": {}, "headers": {"cOOkie": mixed}}).to_string();
    let ingest = relay.address(Program::Ingest);
    let publish = request(
        "POST",
        "/publish/shop",
        &[("Authorization", "Bearer hk_token_of_the_shop")],
        event.as_bytes(),
    );
    assert_eq!(exchange(ingest, &publish).await.status, 200);

    let stored = relay
        .db
        .query(
            "select convert_from(headers, 'UTF8'), exact from events
             where source in ('door', 'shop')",
            &[],
        )
        .await;
    assert_eq!(stored.len(), 2);
    for row in stored {
        let text: String = row.get(0);
        let is_exact: bool = row.get(1);
        let cookies: Vec<&str> = text
            .lines()
            .filter(|line| line.to_lowercase().starts_with("cookie"))
            .collect();
        assert_eq!(cookies, ["cOOkie:a=\"1\";b=2;  my_hooks_c=4"]);
        assert!(is_exact);
    }

    // Without other cookies, not even a masked header remains.
    for (method, path) in [
        ("POST", "/ingest/hub"),
        ("GET", "/ingest/door"),
        ("POST", "/publish/shop"),
    ] {
        let response = exchange(
            ingest,
            &request(method, path, &[("Cookie", &inspector_cookies)], b""),
        )
        .await;
        assert!(response.status >= 400);
    }
    let without =
        "select count(*) from rejected_requests where convert_from(headers, 'UTF8') !~* 'cookie'";
    relay.db.wait_for(without, "3").await;
}

#[tokio::test]
async fn repost_cannot_override_the_method_or_the_url() {
    let relay = whole_relay(SOURCES).await;
    let options = [
        "--preserve-path",
        "--keep-proxy-headers",
        "--header",
        "X-Own-Key: key-of-the-receiver",
    ];
    relay.add_subscription("hub", "pushed", &options).await;

    let overrides = [
        ("X-HTTP-Method-Override", "DELETE"),
        ("x_http_method_override", "DELETE"),
        ("X.Method.Override", "DELETE"),
        ("X-HTTP-METHOD", "DELETE"),
        ("X-Original-URL", "/admin"),
        ("X_Rewrite-Url", "/admin"),
        ("X-Forwarded-Prefix", "/admin"),
        ("X_Forwarded_Host", "admin.example"),
    ];
    let signed = sign::github(KEY, "id-1", "delete", b"{}");
    let others = [("X-Forwarded-Host", "hooks.example"), ("X-Method", "card")];
    let headers = [&sign::borrowed(&signed)[..], &overrides, &others].concat();

    store_event(&relay, "hub?_method=DELETE&a=1", &headers, b"{}").await;
    let url = relay.receiver.url("/replayed");
    relay
        .ctl(&[&["replay", "hub/1", "--to", &url], &options[..]].concat())
        .await;

    for received in relay.receiver.wait_for(2, TIMEOUT).await {
        assert_eq!(received.target(), format!("{}?a=1", received.path()));
        for (name, _) in overrides {
            assert_eq!(received.header(name), None, "{}: {name}", received.path());
        }
        for (name, value) in others {
            assert_eq!(
                received.header(name),
                Some(value),
                "{}: {name}",
                received.path()
            );
        }
    }
}

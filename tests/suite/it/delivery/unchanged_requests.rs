//! Every reader and every push receiver gets an event exactly as it was sent to ingest.
//! `services/hooksctl/tests` checks the same for `forward` and `replay`.

use crate::support::{
    KEY, PUSHING, SOURCES, STREAMING, TOKEN, github_relay, listen, shop_relay, signed,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hooks_testkit::TIMEOUT;
use hooks_testkit::edge_cases::EdgeCase;
use hooks_testkit::http::{self, RawConnection, exchange, get};
use hooks_testkit::receiver::Request;
use hooks_testkit::relay::{Program, Relay};
use serde_json::Value;
use sha2::{Digest, Sha256};

/// The names and values of a `header_list`, as bytes.
fn header_list(data: &Value) -> Vec<(Vec<u8>, Vec<u8>)> {
    let pairs = data["header_list"].as_array().expect("a list").iter();
    pairs
        .map(|pair| {
            (
                pair[0].as_str().expect("a name").into(),
                header_value(&pair[1]),
            )
        })
        .collect()
}

/// Decodes a value of a `header_list`, which is either text or an object with `base64`.
fn header_value(value: &Value) -> Vec<u8> {
    if let Value::String(text) = value {
        return text.clone().into_bytes();
    }

    let encoded = value["base64"].as_str().expect("base64");
    STANDARD.decode(encoded).expect("base64")
}

fn assert_same(case: &EdgeCase, data: &Value, body: &[u8]) {
    let name = case.name;
    assert_eq!(data["provider_id"], format!("edge case {name}"));
    assert_eq!(data["method"], case.method, "{name}");
    assert_eq!(
        data["path"].as_str().map(str::as_bytes),
        Some(&case.target[..]),
        "{name}"
    );
    assert!(header_list(data) == case.headers, "{name}: {data}");
    assert!(body == case.body, "{name}: body");
    assert_eq!(
        data["body_sha256"],
        hex::encode(Sha256::digest(&case.body)),
        "{name}"
    );
}

#[tokio::test]
async fn edge_case_requests_are_unchanged_in_the_stream_and_the_fetch_routes() {
    let relay = Relay::builder(SOURCES).start(&STREAMING).await;
    relay
        .db
        .add_token(TOKEN, "listener", &["one", "credentials"])
        .await;
    let ingest = relay.address(Program::Ingest);
    let subscribe = relay.address(Program::Subscribe);

    let edge_cases = EdgeCase::all("/ingest/one", signed);
    assert!(edge_cases.len() >= 60, "{}", edge_cases.len());
    let mut live = listen(subscribe, "one", 0).await;
    let authorization = format!("Bearer {TOKEN}");
    let bearer = [("Authorization", authorization.as_str())];

    for case in &edge_cases {
        let mut connection = RawConnection::connect(ingest).await;
        let response = case
            .send(&mut connection)
            .await
            .unwrap_or_else(|error| panic!("{}: {error}", case.name));
        assert_eq!(response.status, 200, "{}: {}", case.name, response.text());

        let message = live.next_message(TIMEOUT).await;
        let data = message.json();
        let path = format!("/subscribe/one/events/{}", message.sequence());
        let fetched = get(subscribe, &format!("{path}/body"), &bearer).await;
        assert_eq!(fetched.status, 200, "{}", case.name);
        let body = match data["body"].as_str().expect("a body") {
            "@ref" => {
                assert_eq!(data["body_ref"], format!("{path}/body"), "{}", case.name);
                assert_eq!(data["body_bytes"], case.body.len(), "{}", case.name);
                fetched.body.clone()
            }
            inline => STANDARD.decode(inline).expect("base64"),
        };

        assert_same(case, &data, &body);
        assert!(fetched.body == case.body, "{}: the body route", case.name);
        assert_eq!(
            fetched.header("content-encoding"),
            None,
            "{}: clients must not decode the body",
            case.name
        );

        let mut item = get(subscribe, &path, &bearer).await.json();
        let members = item.as_object_mut().expect("an object");
        members.retain(|name, _| name != "deliveries" && name != "duplicates");
        assert_eq!(item, data, "{}: the fetch route", case.name);
    }

    // Read the events again, now from the database instead of the ring in memory.
    let mut second_stream = listen(subscribe, "one", 0).await;
    let messages = second_stream.collect_until(edge_cases.len(), TIMEOUT).await;
    for (case, message) in edge_cases.iter().zip(messages) {
        let inline = message.json()["body"]
            .as_str()
            .and_then(|body| STANDARD.decode(body).ok());
        assert_same(
            case,
            &message.json(),
            inline.as_deref().unwrap_or(&case.body),
        );
    }
}

#[tokio::test]
async fn edge_case_requests_are_pushed_unchanged() {
    let relay = github_relay("").start(&PUSHING).await;
    relay
        .add_subscription(
            "one",
            "hook",
            &["--preserve-method", "--forward-credentials"],
        )
        .await;
    let edge_cases = EdgeCase::all("/ingest/one", signed);

    for case in &edge_cases {
        let mut connection = RawConnection::connect(relay.address(Program::Ingest)).await;
        let response = case
            .send(&mut connection)
            .await
            .unwrap_or_else(|e| panic!("{}: {e}", case.name));
        assert_eq!(response.status, 200, "{}: {}", case.name, response.text());
    }

    let mut requests = relay.receiver.wait_for(edge_cases.len(), TIMEOUT).await;
    assert_eq!(requests.len(), edge_cases.len());

    // Requests are pushed concurrently, so they can arrive out of order.
    requests.sort_by_key(|request| {
        request
            .header("x-hooks-sequence")
            .and_then(|text| text.parse::<u64>().ok())
    });

    for (case, request) in edge_cases.iter().zip(&mut requests) {
        // The push worker adds a User-Agent if the provider sent none.
        request
            .head
            .headers
            .retain(|(name, value)| name != "User-Agent" || !value.starts_with(b"hooks/"));

        case.assert_arrived(request);
        assert!(
            request
                .head
                .headers
                .iter()
                .any(|(name, _)| name == "X-Hooks-Event-Id"),
            "{}",
            case.name
        );
    }
}

/// The names of a request's headers, without those that begin with `X-Hooks-`.
fn names_without_the_relays(request: &Request) -> String {
    let names: Vec<&str> = request
        .head
        .headers
        .iter()
        .map(|(name, _)| name.as_str())
        .filter(|name| !name.starts_with("X-Hooks-"))
        .collect();
    names.join(" ")
}

/// `EdgeCase::assert_arrived` ignores most of these headers, so it would not notice if one stayed.
#[tokio::test]
async fn headers_of_the_connection_and_forged_ones_are_removed() {
    let relay = shop_relay().start(&Program::ALL).await;
    relay.add_subscription("shop", "app", &[]).await;

    let headers = [
        ("X-Api-Key", KEY),
        ("User-Agent", "provider"),
        ("Connection", "keep-alive, X-Hop"),
        ("X-Hop", "1"),
        ("Keep-Alive", "timeout=5"),
        ("TE", "trailers"),
        ("Trailer", "X-Sum"),
        ("Upgrade", "h2c"),
        ("Proxy-Authorization", "Basic dTpw"),
        ("Accept-Encoding", "gzip"),
        ("X-Hooks-Event-Id", "forged"),
        ("X-Hooks-Unknown", "forged"),
        ("X_Hooks_Source", "forged"),
        ("x_hooks_replay", "forged"),
        ("Authorization", "Basic dTpw"),
        ("Cookie", "a=1"),
        ("x-KEPT", "1"),
    ];
    let webhook = http::request("PUT", "/ingest/shop", &headers, b"{}");
    let response = exchange(relay.address(Program::Ingest), &webhook).await;
    assert_eq!(response.sequence(), 1);
    relay.receiver.wait_for(1, TIMEOUT).await;

    let url = relay.receiver.url("/replayed");
    relay.ctl(&["replay", "shop/1", "--to", &url]).await;

    let pushed = &relay.receiver.requests_to("/app")[0];
    assert_eq!(pushed.method(), "POST");
    assert_eq!(
        names_without_the_relays(pushed),
        "Host User-Agent x-KEPT Content-Length"
    );

    // An administrator's replay keeps the method and the credentials.
    let replayed = &relay.receiver.requests_to("/replayed")[0];
    assert_eq!(replayed.method(), "PUT");
    assert_eq!(
        names_without_the_relays(replayed),
        "Host X-Api-Key User-Agent Authorization Cookie x-KEPT Content-Length"
    );

    let host = relay.receiver.address().to_string();
    for request in [pushed, replayed] {
        assert_eq!(request.header("Host"), Some(host.as_str()));
        for (name, value) in &request.head.headers {
            assert_ne!(value, b"forged", "{}: {name}", request.path());
        }
    }
}

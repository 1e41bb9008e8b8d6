//! Reading events does not give the right to send them (ADR 29).

use crate::receiver_outage::arrivals;
use crate::support::{KEY, store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawResponse, get};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::sign;
use serde_json::{Value, json};

const DOOR: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const COOKIE: (&str, &str) = ("Cookie", "session=of-a-browser");

async fn listener(relay: &Relay, scopes: &[&str]) -> String {
    let created = relay
        .call(
            ADMIN,
            "POST",
            "/api/tokens",
            json!({"name": "a", "scopes": scopes}),
        )
        .await;
    plaintext(&created)
}

/// Creates a token that belongs to the user of `token`.
async fn create_own_token(relay: &Relay, token: &str, kind: &str, scopes: &[&str]) -> RawResponse {
    let body = json!({"name": "a", "kind": kind, "scopes": scopes});
    relay.call(token, "POST", "/api/me/tokens", body).await
}

/// The token in the response to its creation.
fn plaintext(response: &RawResponse) -> String {
    response.json()["plaintext"]
        .as_str()
        .expect("a token")
        .to_owned()
}

async fn read(relay: &Relay, token: &str, path: &str) -> RawResponse {
    let path = format!("/subscribe/{path}");
    let bearer = format!("Bearer {token}");
    let response = get(
        relay.address(Program::Subscribe),
        &path,
        &[("Authorization", &bearer)],
    )
    .await;
    assert_eq!(response.status, 200, "{path}: {}", response.text());
    response
}

/// The key in the first event of `door`, as this token gets it.
async fn key_for(relay: &Relay, token: &str) -> Value {
    read(relay, token, "door/events/1").await.json()["headers"]["X-Api-Key"].clone()
}

/// Signs in, and returns the value for `Cookie`.
pub async fn cookie_of_ada(relay: &Relay) -> String {
    let login = json!({"email": "ada@example.com", "password": "a long enough phrase"});
    let signed_in = relay.call(ADMIN, "POST", "/api/auth/login", login).await;

    let cookies = signed_in
        .head
        .headers
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case("set-cookie"));
    let cookies: Vec<_> = cookies
        .map(|(_, value)| String::from_utf8_lossy(value))
        .collect();
    cookies
        .iter()
        .filter_map(|value| value.split(';').next())
        .collect::<Vec<_>>()
        .join("; ")
}

fn assert_masked(text: &str) {
    assert!(
        text.contains("***") && !text.contains(KEY) && !text.contains("of-a-browser"),
        "{text}"
    );
}

#[tokio::test]
async fn reader_gets_no_key_on_any_route() {
    let relay = whole_relay(DOOR).await;
    let plain = listener(&relay, &["door"]).await;
    let trusted = listener(&relay, &["door", "credentials"]).await;
    let (_, member) = relay.user("ada", "member", &["door"]).await;
    store_event(&relay, "door", &[COOKIE], b"{}").await;

    let mut streams = Vec::new();
    for token in [&*plain, &*member, &*trusted, ADMIN] {
        streams.push(relay.listen(token, "door?since=0").await);
    }

    // The first message is caught up with, the second is live, and the third is a replay.
    for step in 0..3 {
        if step == 1 {
            store_event(&relay, "door", &[COOKIE], b"[]").await;
        } else if step == 2 {
            relay.ctl(&["replay", "door/1", "--listeners"]).await;
        }

        for (number, stream) in streams.iter_mut().enumerate() {
            let message = stream.next_message(TIMEOUT).await.data;
            match number {
                0 | 1 => assert_masked(&message),
                _ => assert!(
                    message.contains(KEY) && message.contains(COOKIE.1),
                    "{message}"
                ),
            }
        }
    }

    assert_eq!(key_for(&relay, &trusted).await, KEY);
    for token in [&plain, &member] {
        for path in ["door/events/1", "door/export"] {
            assert_masked(&read(&relay, token, path).await.text());
        }
    }

    // Neither a filter nor a search confirms a guess.
    let guess = "%7B%22headers%22:%7B%22x-api-key%22:%7B%22$startsWith%22:%22key%22%7D%7D%7D";
    for query in [
        format!("where={guess}"),
        format!("q={guess}"),
        format!("q={KEY}"),
    ] {
        let search = read(&relay, &plain, &format!("door/events?{query}")).await;
        assert_eq!(search.json()["items"], json!([]));
    }

    let mut guessing = relay
        .listen(&plain, &format!("door?since=0&where={guess}"))
        .await;
    assert_eq!(
        guessing.next_message(TIMEOUT).await.json()["reason"],
        "start"
    );
    assert_eq!(
        guessing.next_message(TIMEOUT).await.json()["reason"],
        "filtered"
    );
}

#[tokio::test]
async fn only_administrators_grant_and_keep_the_scope_credentials() {
    let relay = whole_relay(DOOR).await;
    store_event(&relay, "door", &[], b"{}").await;
    relay.user("root", "admin", &[]).await;
    let (id, ada) = relay.user("ada", "admin", &[]).await;
    let with_credentials = ["door", "credentials"];

    let lesser = plaintext(&create_own_token(&relay, &ada, "pat", &["account"]).await);
    assert_eq!(key_for(&relay, &lesser).await, "***");
    let response = create_own_token(&relay, &lesser, "listener", &with_credentials).await;
    assert_eq!(response.status, 403);

    let trusted = plaintext(&create_own_token(&relay, &ada, "listener", &with_credentials).await);
    let mut stream = relay.listen(&trusted, "door?since=0").await;
    assert!(stream.next_message(TIMEOUT).await.data.contains(KEY));

    let path = format!("/api/users/{id}");
    let change = json!({"role": "member", "sources": ["door"]});
    assert_eq!(relay.call(ADMIN, "PATCH", &path, change).await.status, 200);
    stream.to_end(TIMEOUT).await;
    assert_eq!(key_for(&relay, &trusted).await, "***");
    let response = create_own_token(&relay, &ada, "listener", &with_credentials).await;
    assert_eq!(response.status, 403);

    let response = relay
        .call(ADMIN, "PATCH", &path, json!({"sources": ["credentials"]}))
        .await;
    assert_eq!(response.status / 100, 4);

    let source = json!({"name": "credentials", "verifier": "github", "secret": KEY});
    let response = relay.call(ADMIN, "POST", "/api/sources", source).await;
    assert!(response.text().contains("reserved"));
}

/// The first message that a new listener of `door` gets with this token.
async fn first_message(relay: &Relay, token: &str) -> Value {
    let mut stream = relay.listen(token, "door?since=0").await;
    stream.next_message(TIMEOUT).await.json()
}

#[tokio::test]
async fn keys_of_an_earlier_and_of_a_later_scheme_are_masked() {
    let relay = whole_relay(DOOR).await;
    store_event(&relay, "door", &[("X-Next", "the-next-key")], b"{}").await;

    let relay = relay
        .restart(&with_sources("  door: {verifier: github, secret: KEY}"))
        .await;
    let token = listener(&relay, &["door"]).await;

    let before = first_message(&relay, &token).await;
    assert_eq!(before["headers"]["X-Api-Key"], "***");
    assert_eq!(before["headers"]["X-Next"], "the-next-key");

    // As ingest does for a new scheme. Subscribe still has the message in memory.
    relay
        .db
        .execute(
            "update sources set credentials = credentials || '{header:X-Next}'",
            &[],
        )
        .await;
    let after = first_message(&relay, &token).await;
    assert_eq!(after["headers"]["X-Next"], "***");
}

/// Replays both events of `door` to a path of the receiver, and returns hooksctl's messages.
async fn replay_both(relay: &Relay, token: &str, path: &str, options: &[&str]) -> String {
    let url = relay.receiver.url(path);
    let args = [&["replay", "-y", "door", "1..2", "--to", &url], options].concat();
    let env = [("HOOKS_TOKEN", token), ("X_API_KEY", "local-key")];

    relay
        .try_ctl_with(&args, &env)
        .await
        .expect_success()
        .stderr
}

#[tokio::test]
async fn masked_key_is_not_sent_and_is_reported_once() {
    let relay = whole_relay(DOOR).await;
    let token = listener(&relay, &["door"]).await;
    for body in [b"{}", b"[]"] {
        store_event(&relay, "door", &[], body).await;
    }

    let stderr = replay_both(&relay, &token, "/without", &[]).await;
    assert_eq!(
        stderr
            .matches("--header 'X-Api-Key: env:X_API_KEY'")
            .count(),
        1,
        "{stderr}"
    );

    let header = ["--header", "X-Api-Key: env:X_API_KEY"];
    let stderr = replay_both(&relay, &token, "/with", &header).await;
    assert!(!stderr.contains("masked"), "{stderr}");

    for request in relay.receiver.wait_for(4, TIMEOUT).await {
        assert_eq!(
            request.header("X-Api-Key"),
            (request.path() == "/with").then_some("local-key")
        );
    }
}

#[tokio::test]
async fn response_that_repeats_a_forwarded_key_is_stored_without_it() {
    let relay = whole_relay(DOOR).await;
    relay.receiver.respond(
        "/echo",
        Script::status(200).body("got key-of-the-source and of-a-browser"),
    );
    relay
        .push_add(
            "door",
            "echo",
            &["--forward-credentials", "--record-response", "200"],
        )
        .await;

    store_event(&relay, "door", &[COOKIE], b"{}").await;
    relay
        .db
        .wait_for("select count(*) from attempts", "1")
        .await;
    let id: String = relay
        .db
        .query_one("select id from deliveries", &[])
        .await
        .get(0);

    let delivery = relay
        .get(ADMIN, &format!("/api/deliveries/{id}"))
        .await
        .text();
    assert!(delivery.contains("got *** and ***"), "{delivery}");
}

#[tokio::test]
async fn credential_in_a_body_is_exact_for_readers_masked_on_pages_and_warned_of() {
    let relay = whole_relay(&format!(
        "{DOOR}\n  graph: {{verifier: microsoft_graph, secret: KEY}}"
    ))
    .await;
    let body = json!({"value": [{"clientState": KEY, "changeType": "created"}]}).to_string();
    for _ in 0..2 {
        store_event(&relay, "graph", &[], body.as_bytes()).await;
    }
    let (id, _) = relay.user("ada", "member", &["graph"]).await;
    let token = listener(&relay, &["graph"]).await;

    assert_eq!(
        read(&relay, &token, "graph/events/1/body").await.text(),
        body
    );

    let cookie = cookie_of_ada(&relay).await;
    for page in ["2", "2?view=text", "2?view=curl", "2/compare?with=1"] {
        let path = format!("/events/graph/{page}");
        let shown = get(
            relay.address(Program::Inspector),
            &path,
            &[("Cookie", &cookie)],
        )
        .await;
        // The test's own header has the key, too. Pages mask it by its name.
        assert!(
            shown.status == 200 && !shown.text().contains(KEY),
            "{page}: {}",
            shown.text()
        );
    }

    let create = ["tokens", "add", "--scope", "door,graph"];
    for output in [
        relay.ctl(&create).await,
        relay.try_ctl_on_database(&create).await,
        relay
            .ctl(&["users", "invites", "add", "--scope", "door,graph"])
            .await,
        relay
            .ctl(&["users", "update", &id, "--scope", "door,graph"])
            .await,
    ] {
        assert!(
            output.stderr.contains("warning: Events of graph have"),
            "{}",
            output.stderr
        );
    }
}

#[tokio::test]
async fn token_in_the_field_of_notions_handshake_is_warned_of() {
    let relay = whole_relay(
        "
  kofi: {verifier: {type: token, from: 'json:/verification_token'}, secret: KEY}
  page: {verifier: notion, secret: KEY}",
    )
    .await;
    let body = json!({"verification_token": KEY}).to_string();
    store_event(&relay, "kofi", &[], body.as_bytes()).await;

    let create = ["tokens", "add", "--scope", "kofi,page"];
    for output in [
        relay.ctl(&create).await,
        relay.try_ctl_on_database(&create).await,
    ] {
        assert!(output.stderr.contains("Events of kofi have"), "{output:?}");
        assert!(!output.stderr.contains("Events of page"), "{output:?}");
    }
}

#[tokio::test]
async fn key_that_is_repeated_in_the_path_and_query_is_masked() {
    let relay =
        whole_relay("  door: {verifier: {type: token, from: 'query:key'}, secret: KEY}").await;
    let (_, member) = relay.user("ada", "member", &["door"]).await;
    relay.push_add("door", "app", &["--preserve-path"]).await;

    let target = format!("door/{KEY}?key={KEY}&copy={KEY}&{KEY}=1&page=2");
    relay.post(&target, &[], b"{}").await.sequence();

    assert_masked(&first_message(&relay, &member).await.to_string());
    for path in ["door/events", "door/events/1", "door/export"] {
        assert_masked(&read(&relay, &member, path).await.text());
    }
    for path in ["/api/events?source=door", "/api/events/door/1"] {
        assert_masked(&relay.get(&member, path).await.text());
    }

    let path = "/api/events/completions?source=door&prefix=query.";
    let names = relay.get(&member, path).await.text();
    assert!(names.contains("page") && !names.contains(KEY), "{names}");

    let pushed = &relay.receiver.wait_for(1, TIMEOUT).await[0];
    assert_eq!(
        pushed.header("X-Hooks-Original-Path"),
        Some("/ingest/door/***?page=2")
    );
}

/// A request that PayPal's scheme accepts, with its certificate.
fn paypal_vector() -> Value {
    include_str!("../../vectors/signatures.json")
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line.trim_end_matches(',')).ok())
        .find(|vector| vector["provider"] == "paypal" && vector["expect"] == "ok")
        .expect("a vector")
}

/// The HMAC of a text with [`KEY`], in hexadecimal digits.
fn hmac_of(text: &str) -> String {
    let headers = sign::github(KEY, "1", "push", text.as_bytes());
    let signature = headers
        .iter()
        .find_map(|(_, value)| value.strip_prefix("sha256="));
    signature.expect("a signature").to_owned()
}

/// Checks that the member Ada cannot get or guess a header of the source's first event.
async fn assert_hidden(relay: &Relay, token: &str, source: &str, name: &str, value: &str) {
    // The start has no character that a page or URL would escape.
    let start = &value[..20];
    let mut shown = Vec::new();
    for path in ["events/1", "export"] {
        shown.push(read(relay, token, &format!("{source}/{path}")).await.text());
    }

    let cookie = cookie_of_ada(relay).await;
    for path in [
        format!("/api/events/{source}/1"),
        format!("/events/{source}/1?view=headers"),
        format!("/events/{source}/1?view=curl"),
        format!("/events/export?source={source}"),
    ] {
        let page = get(
            relay.address(Program::Inspector),
            &path,
            &[("Cookie", &cookie)],
        )
        .await;
        assert_eq!(page.status, 200, "{path}");
        shown.push(page.text());
    }
    for text in shown {
        assert!(!text.contains(start), "{text}");
    }

    let guess =
        format!("%7B%22headers%22:%7B%22{name}%22:%7B%22$startsWith%22:%22{start}%22%7D%7D%7D");
    for parameter in ["where", "q"] {
        let search = read(
            relay,
            token,
            &format!("{source}/events?{parameter}={guess}"),
        )
        .await;
        assert_eq!(search.json()["items"], json!([]));
    }
}

/// Checks that a member sees the receiver's echo of the signature `value` only masked.
async fn assert_echo_is_masked(relay: &Relay, member: &str, source: &str, value: &str) {
    let delivered = format!("from deliveries where source = '{source}' and state = 'delivered'");
    relay
        .db
        .wait_for(&format!("select count(*) {delivered}"), "1")
        .await;
    let id: String = relay
        .db
        .query_one(&format!("select id {delivered}"), &[])
        .await
        .get(0);
    let path = format!("/api/deliveries/{id}");

    let delivery = relay.get(member, &path).await.text();
    assert!(delivery.contains("got ***"), "{delivery}");

    // A response that was recorded before the location was known.
    let unmasked =
        format!("update attempts set response = 'old {value}' where delivery_id = '{id}'");
    relay.db.execute(&unmasked, &[]).await;
    let delivery = relay.get(member, &path).await.text();
    assert!(delivery.contains("old ***"), "{delivery}");
}

#[tokio::test]
async fn weak_signature_reaches_receivers_but_no_reader() {
    let vector = paypal_vector();
    let paypal = json!({
        "preset": "paypal",
        "webhook_id": vector["secret"],
        "certificate": vector["cert_pem"],
    });
    let partial =
        json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{json:/event_type}"});
    let relay = whole_relay(&format!(
        "  pay: {{verifier: {paypal}}}\n  part: {{verifier: {partial}, secret: KEY}}"
    ))
    .await;
    let (_, member) = relay.user("ada", "member", &["pay", "part"]).await;
    let trusted = listener(&relay, &["pay", "part", "credentials"]).await;

    let body =
        br#"{"id":"WH-2WR32451HC0233532-67976317FL4543714","event_type":"PAYMENT.SALE.COMPLETED"}"#;
    let mut headers: Vec<(String, String)> =
        serde_json::from_value(vector["headers"].clone()).expect("pairs");
    headers.push(("X-Sig".into(), hmac_of("PAYMENT.SALE.COMPLETED")));
    let headers: Vec<(&str, &str)> = headers
        .iter()
        .map(|(name, value)| (&**name, &**value))
        .collect();
    let signatures = [
        ("pay", "paypal-transmission-sig", headers[4].1),
        ("part", "x-sig", headers[5].1),
    ];

    let script = "function handler(webhook) { webhook.headers['x-seen'] = \
        JSON.stringify(webhook.headers); return webhook; }";
    let script = relay
        .config
        .add_file("copy.js", script)
        .display()
        .to_string();

    for (source, name, value) in signatures {
        let path = format!("/{source}");
        relay
            .receiver
            .respond(&path, Script::status(200).body(format!("got {value}")));
        relay
            .push_add(
                source,
                source,
                &["--record-response", "500", "--transform", &script],
            )
            .await;
        assert_eq!(relay.post(source, &headers, body).await.status / 100, 2);

        let pushed = &arrivals(&relay, &path, 1).await[0];
        assert_eq!(pushed.header(name), Some(value));
        assert!(!pushed.header("x-seen").expect("a copy").contains(value));

        assert_echo_is_masked(&relay, &member, source, value).await;

        for (token, expected) in [(&member, None), (&trusted, Some(value))] {
            let mut stream = relay.listen(token, &format!("{source}?since=0")).await;
            let message = stream.next_message(TIMEOUT).await.data;
            assert_eq!(message.contains(value), expected.is_some());

            let replay = ["replay", source, "1", "--to", &relay.receiver.url("/local")];
            relay
                .try_ctl_with(&replay, &[("HOOKS_TOKEN", token)])
                .await
                .expect_success();
            let replayed = relay.receiver.requests().pop().expect("a request");
            assert_eq!(replayed.header(name), expected);
        }
        assert_hidden(&relay, &member, source, name, value).await;

        // A genuine signature is also in a request that was damaged on its way.
        let response = relay.post(source, &headers, br#"{"event_type":"a"}"#).await;
        assert_eq!(response.status, 401);
        let stored = format!(
            "select max(position('{value}' in headers)) from rejected_requests
             where source = '{source}'"
        );
        relay.db.wait_for(&stored, "0").await;
    }

    // Workers would remove a location that begins with `header:`.
    let recorded = "select string_agg(place, ' ') from sources, unnest(credentials) place";
    relay.db.wait_for(recorded, "weak_header:X-Sig").await;

    let relay = relay.restart(&with_sources(DOOR)).await;
    for (source, name, value) in signatures {
        assert_hidden(&relay, &member, source, name, value).await;
    }
}

#[tokio::test]
async fn signed_form_field_does_not_vouch_for_json_around_it() {
    let yaml = with_sources("  code: {verifier: gitea, secret: KEY}");
    let relay = Relay::builder(&yaml).start(&[Program::Ingest]).await;
    let signature = hmac_of("{}");

    let headers = [
        ("Content-Type", "application/x-www-form-urlencoded"),
        ("X-Gitea-Signature", &signature),
    ];

    for (body, is_accepted) in [
        ("payload=%7B%7D", true),
        (r#"{"ref":"forged","a":"&payload=%7B%7D&"}"#, false),
        ("payload=%7B%7D&payload=forged", false),
    ] {
        let response = relay.post("code", &headers, body.as_bytes()).await;
        assert_eq!(response.status == 200, is_accepted, "{body}");
    }
}

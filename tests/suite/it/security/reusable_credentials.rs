//! Reading events does not give the right to send them
//! (docs/design/verification.md#masked-credentials).

use crate::support::receiver_outage::arrivals;
use crate::support::reusable_credentials::{
    COOKIE, DOOR, assert_masked, cookie_of_ada, hmac_of, key_for, listener, read,
};
use crate::support::{KEY, store_event, whole_relay, with_sources};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::get;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use serde_json::{Value, json};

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

/// Replays both events of `door` to a path of the receiver, and returns hooksctl's messages.
async fn replay_both(relay: &Relay, token: &str, path: &str, options: &[&str]) -> String {
    let url = relay.receiver.url(path);
    let args = [&["replay", "-y", "door/1..2", "--to", &url], options].concat();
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

/// A request that PayPal's scheme accepts, with its certificate.
fn paypal_vector() -> Value {
    include_str!("../../../vectors/signatures.json")
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line.trim_end_matches(',')).ok())
        .find(|vector| vector["provider"] == "paypal" && vector["expect"] == "ok")
        .expect("a vector")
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
        format!("/events/{source}/1?tab=headers"),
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
        "timestamp": {"max_age": null},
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
            .add_subscription(
                source,
                source,
                &["--recorded-response-bytes", "500", "--transform", &script],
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

            let event = format!("{source}/1");
            let replay = ["replay", &event, "--to", &relay.receiver.url("/local")];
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

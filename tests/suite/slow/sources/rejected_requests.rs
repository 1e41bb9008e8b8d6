//! Genuine requests are accepted in every form, and operators see all others.

use crate::support::{KEY, post_with_key, push_relay, store_event, whole_relay};
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{exchange, get, request};
use hooks_testkit::relay::{ADMIN, Program};
use hooks_testkit::sign::{hmac_sha256, now};

const SOURCES: &str = "
  door: {verifier: generic_api_key, secret: KEY, body_size_limit: 1KiB}
  mail: {verifier: mailgun, secret: KEY}
  basic: {verifier: generic_basic, secret: 'user:password'}
  shop: {verifier: publish}
";

fn multipart_field(name: &str, more: &str, value: &str) -> String {
    format!("--xyz\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n{value}\r\n")
}

/// Builds the body of a Mailgun webhook that is signed with `key`.
fn mail(key: &str, attachment_bytes: usize) -> Vec<u8> {
    let time = now().to_string();
    let token = "token-of-this-mail";
    let signature = hex::encode(hmac_sha256(
        key.as_bytes(),
        format!("{time}{token}").as_bytes(),
    ));

    let parts = [
        multipart_field("subject", "", "Invoice"),
        multipart_field(
            "attachment-1",
            "; filename=\"invoice.pdf\"",
            &"x".repeat(attachment_bytes),
        ),
        multipart_field("timestamp", "", &time),
        multipart_field("token", "", token),
        multipart_field("signature", "", &signature),
    ];
    (parts.concat() + "--xyz--\r\n").into_bytes()
}

#[tokio::test]
async fn mail_with_an_attachment_is_verified_and_filtered() {
    let relay = push_relay(SOURCES).await;
    relay
        .add_subscription(
            "mail",
            "invoices",
            &["--where", "subject=Invoice attachment-1=*.pdf"],
        )
        .await;
    let multipart = [("Content-Type", "multipart/form-data; boundary=xyz")];
    let body = mail(KEY, 2 << 20);

    assert_eq!(store_event(&relay, "mail", &multipart, &body).await, 1);
    assert!(relay.receiver.wait_for(1, TIMEOUT).await[0].body == body);

    let response = post_with_key(&relay, "mail", &multipart, &mail("another key", 10)).await;
    assert_eq!(response.text(), "bad_signature\n");

    // Whoever has the token and the signature can send any mail.
    let stored = "select convert_from(body, 'UTF8') ~ 'Invoice'
        and convert_from(body, 'UTF8') !~ 'token-of' from rejected_requests";
    relay.db.wait_for(stored, "true").await;
}

#[tokio::test]
async fn basic_source_asks_for_the_password() {
    let relay = push_relay(SOURCES).await;

    let response = post_with_key(&relay, "basic", &[], b"{}").await;
    assert_eq!(response.status, 401);
    assert_eq!(
        response.header("www-authenticate"),
        Some("Basic realm=\"hooks\"")
    );

    let response = post_with_key(&relay, "mail", &[], b"{}").await;
    assert_eq!(response.header("www-authenticate"), None);
}

#[tokio::test]
async fn doctor_shows_every_rejection_and_unknown_sources() {
    let relay = whole_relay(SOURCES).await;
    let ingest = relay.address(Program::Ingest);

    let response = get(ingest, "/ingest/door", &[("X-Api-Key", KEY)]).await;
    assert_eq!(response.status, 405);

    let response = post_with_key(&relay, "door", &[], &[b'x'; 2000]).await;
    assert_eq!(response.status, 413);

    let response = exchange(
        ingest,
        &request(
            "POST",
            "/publish/shop",
            &[("Authorization", "Bearer hk_old")],
            b"",
        ),
    )
    .await;
    assert_eq!(response.status, 401);

    for name in ["dor", "dor"]
        .map(String::from)
        .into_iter()
        .chain((0..200).map(|n| format!("scan-{n}")))
    {
        assert_eq!(post_with_key(&relay, &name, &[], b"").await.status, 404);
    }

    let verdicts =
        "select string_agg(verdict || ' ' || status, ', ' order by id) from rejected_requests";
    relay
        .db
        .wait_for(
            verdicts,
            "method_not_allowed 405, too_large 413, no_token 401",
        )
        .await;
    relay
        .db
        .wait_for(
            "select requests from unknown_sources where name = 'dor'",
            "2",
        )
        .await;
    relay
        .db
        .wait_for("select count(*) <= 40 from unknown_sources", "true")
        .await;

    let response = relay.get(ADMIN, "/api/sources/door/rejected").await;
    assert!(!response.text().contains(KEY));

    relay
        .db
        .wait_for("select count(*) from rejecting_sources", "2")
        .await;
    let doctor = relay.try_ctl_on_database(&["doctor"]).await.stdout;
    for part in ["door: 1 request was rejected: too large", " dor (2)"] {
        assert!(doctor.contains(part), "{part}: {doctor}");
    }

    for (source, advice) in [("door", "body_size_limit"), ("shop", "publish token")] {
        let explained = relay
            .try_ctl_with(&["sources", "explain", source], &[])
            .await;
        assert!(explained.stdout.contains(advice), "{explained:?}");
    }
}

#[tokio::test]
async fn malformed_requests_are_counted_and_listed_without_their_content() {
    let relay = whole_relay(SOURCES).await;
    let json = ("Content-Type", "application/json");
    let repeated = [json, json, ("X-Api-Key", KEY)];

    for (bytes, status) in [
        (request("POST", "/ingest/nowhere", &repeated, b""), 400),
        (request("POST", "/elsewhere/door", &repeated, b""), 400),
        (request("POST", "/ingest/door/a?b=c", &repeated, b"{}"), 400),
        (request("POST", "/publish/shop", &[("X", ""); 99], b""), 431),
        (request("GET", "http://me@host/ingest/basic", &[], b""), 400),
        (b"POST /ingest/mail?text=a b HTTP/1.1\r\n".to_vec(), 400),
    ] {
        let response = exchange(relay.address(Program::Ingest), &bytes).await;
        assert_eq!(response.status, status);
    }

    let listed = "select coalesce(string_agg(
            verdict || ' ' || convert_from(target || headers || body, 'UTF8'), ', ' order by id), '')
        from rejected_requests";
    let expected = "repeated_content_type /ingest/door, headers_too_large /publish/shop, \
        invalid_http /ingest/basic, invalid_http /ingest/mail";
    relay.db.wait_for(listed, expected).await;

    let counted = "select count(*) from source_rejections where total = 1";
    relay.db.wait_for(counted, "4").await;
    let rejecting = "select count(*) from rejecting_sources where source = 'door'";
    relay.db.wait_for(rejecting, "1").await;

    let doctor = relay.try_ctl_on_database(&["doctor"]).await.stdout;
    assert!(doctor.contains("repeated content type"), "{doctor}");
}

#[tokio::test]
async fn push_to_its_own_source_ends_after_three_hops() {
    let relay = push_relay(SOURCES).await;
    relay
        .ctl(&[
            "subscriptions",
            "add",
            "door",
            &relay.ingest().url("/ingest/door").await,
            "--forward-credentials",
        ])
        .await;

    store_event(&relay, "door", &[], b"{}").await;

    relay
        .db
        .wait_for(
            "select string_agg(distinct verdict || ' ' || status, '') from rejected_requests",
            "loop 508",
        )
        .await;
    relay.db.wait_for("select count(*) from events", "3").await;
}

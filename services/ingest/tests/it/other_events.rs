//! Requests that share a deduplication key, but may be different events: by their URL, by their
//! secret or by their type.

use crate::support::duplicates::{mail, signature};
use crate::support::holding::Outage;
use crate::support::{SECRET, create_past_days, event_count, hub, ingest_on, ingest_with};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Relay;
use hooks_testkit::sign::{self, Headers, STANDARD_WEBHOOKS_SECRET, now};
use time::{Duration, OffsetDateTime};

const SOURCES: &str = "
sources:
  hub: {verifier: github, secret: s3cret-of-the-tests}
  pay: {verifier: stripe, secret: s3cret-of-the-tests}
  two: {verifier: stripe, secrets: [s3cret-of-the-tests, another-s3cret-of-the-tests]}
  coins: {verifier: coinbase_commerce, secret: s3cret-of-the-tests}
  mail: {verifier: mailgun, secret: s3cret-of-the-tests}
  lab: {verifier: gitlab, secret: s3cret-of-the-tests}
  signing-lab: {verifier: gitlab_signing_token, secret: whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw}
  door:
    verifier: {type: token, from: 'query:key'}
    secrets: [s3cret-of-the-tests, another-s3cret-of-the-tests]
  mixed:
    verifier: {preset: coinbase_commerce, event_type: ['header:X-Type', 'json:/event/type']}
    secret: s3cret-of-the-tests
  fenced:
    verifier: {combine: all, of: [{type: ip, allow: [127.0.0.0/8]}, coinbase_commerce]}
    secret: s3cret-of-the-tests
";
const OTHER_SECRET: &str = "another-s3cret-of-the-tests";

/// A body that suits every source. The keys of 2.0.0 below depend on it.
const BODY: &str =
    r#"{"id":"evt_1","type":"paid","api_version":"v1","event":{"id":"0","type":"paid"}}"#;

fn headers(pairs: &[(&str, &str)]) -> Headers {
    let pairs = pairs.iter();
    pairs
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn coinbase(body: &str) -> Headers {
    headers(&[("X-CC-Webhook-Signature", &signature(body))])
}

fn stripe(secret: &str) -> Headers {
    sign::stripe(secret, now(), BODY.as_bytes())
}

fn gitlab() -> Headers {
    headers(&[("X-Gitlab-Token", SECRET), ("Idempotency-Key", "d")])
}

async fn send(relay: &Relay, target: &str, headers: &Headers, body: &str) -> i64 {
    let response = relay.post_signed(target, headers, body.as_bytes()).await;
    response.sequence()
}

/// Sends [`BODY`] to each target, and checks the sequence of its event. Then sends all again as
/// samples, which another statement stores.
async fn assert_sequences(relay: &Relay, requests: &[(&str, &Headers, i64)]) {
    for extra in [Vec::new(), headers(&[("X-Hooks-Sample", "1")])] {
        for (target, headers, expected) in requests {
            let headers = [headers.as_slice(), &extra].concat();
            let sequence = send(relay, target, &headers, BODY).await;
            assert_eq!(sequence, *expected, "{target} with {headers:?}");
        }
    }
}

#[tokio::test]
async fn event_is_stored_and_redelivered_for_each_url() {
    let relay = ingest_with(SOURCES).await;
    let event = hub("d", BODY.as_bytes());

    let requests = [
        ("hub/review", &event, 1),
        ("hub/triage", &event, 2),
        ("hub/triage?team=a", &event, 3),
        ("hub/triage?team=b", &event, 4),
        ("hub", &event, 5),
    ];
    assert_sequences(&relay, &requests).await;

    relay.db.age_events("hub", "11 seconds").await;
    let response = relay
        .post_signed("hub/triage", &event, BODY.as_bytes())
        .await;
    assert_eq!(response.text(), "already stored as 2, delivered again\n");
}

#[tokio::test]
async fn retry_with_a_new_credential_in_its_url_is_a_duplicate() {
    let relay = ingest_with(SOURCES).await;
    let key = headers(&[("Idempotency-Key", "d")]);

    let requests = [
        ("door?key=s3cret-of-the-tests&team=a", &key, 1),
        ("door?team=a&key=another-s3cret-of-the-tests", &key, 1),
        ("door?key=s3cret-of-the-tests&team=b", &key, 2),
        ("door/back?key=another-s3cret-of-the-tests&team=a", &key, 3),
    ];
    assert_sequences(&relay, &requests).await;
}

#[tokio::test]
async fn captured_request_with_a_signed_time_or_id_is_a_duplicate_at_any_url() {
    let relay = ingest_with(SOURCES).await;
    let first = sign::stripe(SECRET, now() - 10, BODY.as_bytes());
    let retry = stripe(SECRET);
    let coins = coinbase(BODY);

    let requests = [
        ("pay/a", &first, 1),
        ("pay/b", &first, 1),
        ("pay?b", &retry, 1),
        ("two/a", &first, 1),
        ("two/b", &retry, 1),
        ("coins", &coins, 1),
        ("coins/b", &coins, 1),
        ("fenced", &coins, 1),
        ("fenced/b", &coins, 1),
    ];
    assert_sequences(&relay, &requests).await;
}

#[tokio::test]
async fn endpoint_with_its_own_secret_and_url_gets_its_own_event() {
    let relay = ingest_with(SOURCES).await;
    let billing = stripe(SECRET);
    let crm = stripe(OTHER_SECRET);

    let requests = [
        ("two/billing", &billing, 1),
        // A retry after a rotation.
        ("two/billing", &crm, 1),
        ("two/crm", &crm, 2),
        ("two/captured", &billing, 1),
        ("two/captured", &crm, 2),
    ];
    assert_sequences(&relay, &requests).await;
}

#[tokio::test]
async fn removing_one_of_two_signatures_makes_no_new_event() {
    let relay = ingest_with(SOURCES).await;
    let time = now();
    let [old, new] = [SECRET, OTHER_SECRET].map(|key| sign::stripe(key, time, BODY.as_bytes()));
    let (_, new_signature) = new[0].1.split_once(',').expect("a time and a signature");
    let both = headers(&[(&old[0].0, &format!("{},{new_signature}", old[0].1))]);

    let requests = [("two", &both, 1), ("two/a", &old, 1), ("two/b", &new, 1)];
    assert_sequences(&relay, &requests).await;
}

#[tokio::test]
async fn erased_event_does_not_come_back_through_any_url() {
    let relay = ingest_with(SOURCES).await;
    let event = hub("d", BODY.as_bytes());
    send(&relay, "hub/review", &event, BODY).await;

    let erase = "select erase_events('{hub}', '{1}')";
    relay.db.execute(erase, &[]).await;

    let requests = [("hub/review", &event, 1), ("hub/triage", &event, 1)];
    assert_sequences(&relay, &requests).await;
}

#[tokio::test]
async fn events_with_one_id_and_different_signed_types_are_all_stored() {
    let relay = ingest_with(SOURCES).await;
    let types = ["created", "confirmed", "failed", "pending"];

    for source in ["coins", "fenced"] {
        for attempt in [1, 2] {
            for (expected, name) in (1..).zip(types) {
                let event = serde_json::json!({
                    "attempt_number": attempt,
                    "event": {"id": "00000000-0000-0000-0000-000000000000", "type": name},
                });
                let body = event.to_string();
                let sequence = send(&relay, source, &coinbase(&body), &body).await;
                assert_eq!(sequence, expected, "{source}: {body}");
            }
        }
    }
}

#[tokio::test]
async fn unsigned_type_and_type_of_a_one_time_token_are_not_compared() {
    let relay = ingest_with(SOURCES).await;
    let typed = |name| [coinbase(BODY), headers(&[("X-Type", name)])].concat();

    let requests = [
        ("mixed", &typed("a"), 1),
        ("mixed", &typed("b"), 1),
        ("mixed", &coinbase(BODY), 1),
    ];
    assert_sequences(&relay, &requests).await;

    let time = now();
    for (target, event) in [("mail", "opened"), ("mail/other", "failed")] {
        let body = mail(time, "7ab", event);
        assert_eq!(send(&relay, target, &Vec::new(), &body).await, 1);
    }
}

#[tokio::test]
async fn resend_on_gitlab_delivers_the_event_again() {
    let relay = ingest_with(SOURCES).await;
    let signed = |at| sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, "d", at, BODY.as_bytes());

    for (source, first, resent) in [
        ("lab", gitlab(), gitlab()),
        ("signing-lab", signed(now() - 11), signed(now())),
    ] {
        send(&relay, source, &first, BODY).await;
        relay.db.age_events(source, "11 seconds").await;

        let response = relay.post_signed(source, &resent, BODY.as_bytes()).await;

        assert_eq!(response.text(), "already stored as 1, delivered again\n");
    }
    let replays = "select count(*) from replay_requests";
    relay.db.wait_for(replays, "2").await;
}

/// The held webhooks are stored as one batch.
#[tokio::test]
async fn held_webhooks_are_told_apart_like_stored_ones() {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let yaml = format!("ingest: {{commit_deadline: 1s}}{SOURCES}");
    let relay = ingest_on(db, &proxy.url(&url), &yaml).await;
    let outage = Outage { relay, proxy };

    let event = hub("d", BODY.as_bytes());
    let key = headers(&[("Idempotency-Key", "d")]);
    let other_type = BODY.replace("paid", "failed");
    let requests = [
        ("hub/review", event.clone(), BODY),
        ("hub/triage", event.clone(), BODY),
        ("hub/triage", event, BODY),
        ("coins", coinbase(BODY), BODY),
        ("coins/captured", coinbase(BODY), BODY),
        ("coins", coinbase(&other_type), &other_type),
        ("door?key=s3cret-of-the-tests", key.clone(), BODY),
        ("door?key=another-s3cret-of-the-tests", key, BODY),
    ];

    outage.begin().await;
    let rejections = requests
        .iter()
        .map(|(target, headers, body)| outage.reject(target, headers, body.as_bytes()));
    futures_util::future::join_all(rejections).await;
    outage.end().await;
    outage.wait_for_held(0).await;

    for (source, expected) in [("hub", 2), ("coins", 2), ("door", 1)] {
        let count = event_count(&outage.relay, source).await;
        assert_eq!(count, expected, "{source}");
    }
}

/// Ingest 2.0.0 has stored these keys for these requests.
#[tokio::test]
async fn retry_of_an_event_that_the_previous_release_stored_is_a_duplicate() {
    let relay = ingest_with(SOURCES).await;
    create_past_days(&relay).await;
    let github = hub("d", BODY.as_bytes());

    for (source, path_and_query, event_type, request, key) in [
        (
            "hub",
            "/review",
            Some("push"),
            github.clone(),
            "b6786fb48855aea86af1e17e6c0a68b3ecbb63ad9c36f80dead7613926585bfa",
        ),
        (
            "two",
            "",
            Some("paid"),
            stripe(SECRET),
            "5496b8a0ea732713fb376ac7ae1811d510bc442d866c3200b34811c177c81d8d",
        ),
        (
            "coins",
            "",
            Some("paid"),
            coinbase(BODY),
            "3ff24ae01942f2d08fb4605c83a22649c7ce6239d72b3c31324f4e02c779fef0",
        ),
        (
            "lab",
            "",
            None,
            gitlab(),
            "b6786fb48855aea86af1e17e6c0a68b3ecbb63ad9c36f80dead7613926585bfa",
        ),
        (
            "door",
            "?key=s3cret-of-the-tests",
            None,
            headers(&[("Idempotency-Key", "d")]),
            "146e6ebfc7e6ad3f59bc497279d71396bb92b4605fb9d3e54680f6f13f6dd857",
        ),
    ] {
        let event = NewEvent {
            received_at: Some(OffsetDateTime::now_utc() - Duration::hours(20)),
            path_and_query,
            event_type,
            ..NewEvent::of(source)
        };
        relay.db.append(&event).await;
        let set_key = "update events set dedupe_key = decode($2, 'hex') where source = $1";
        relay.db.execute(set_key, &[&source, &key]).await;

        let target = format!("{source}{path_and_query}");
        assert_sequences(&relay, &[(&target, &request, 1)]).await;
    }

    // "Redeliver" brings the event that 2.0.0 has dropped.
    assert_eq!(send(&relay, "hub/triage", &github, BODY).await, 2);
}

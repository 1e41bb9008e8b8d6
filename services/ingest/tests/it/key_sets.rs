//! Sends the tokens of Google Pub/Sub to ingest, which fetches their keys over HTTPS from a test
//! server. That server has Google's host name, and a certificate that only these tests trust.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures_util::future::join_all;
use hooks_core::config::{Service, parse};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_core::timing::clock::{Clock, ClockHand};
use hooks_ingest::app::{self, Running};
use hooks_ingest::dependencies::Dependencies;
use hooks_ingest::http::fetch::HttpFetch;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair, RsaPublicKeyComponents};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use time::{Duration, OffsetDateTime};

const GOOGLE: &str = "www.googleapis.com";
const KEYS: &str = "/oauth2/v3/certs";
const AUDIENCE: &str = "https://relay.example/ingest/mail";
const ACCOUNT: &str = "push@project.iam.gserviceaccount.com";
const SIGNING_KEY: &[u8] = include_bytes!("../../../../tests/vectors/signing_key.der");

fn key_pair() -> RsaKeyPair {
    RsaKeyPair::from_pkcs8(SIGNING_KEY).expect("a key")
}

/// A token that Google would have issued at this time.
fn token(kid: &str, issued_at: OffsetDateTime) -> String {
    let header = json!({"alg": "RS256", "kid": kid, "typ": "JWT"});
    let claims = json!({
        "iss": "https://accounts.google.com",
        "aud": AUDIENCE,
        "email": ACCOUNT,
        "email_verified": true,
        "iat": issued_at.unix_timestamp(),
        "exp": issued_at.unix_timestamp() + 3600,
    });
    let input = [header, claims]
        .map(|part| URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".");

    let key = key_pair();
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(
        &RSA_PKCS1_SHA256,
        &SystemRandom::new(),
        input.as_bytes(),
        &mut signature,
    )
    .expect("a signature");
    format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature))
}

/// Ingest with the source `mail`, and the server of its keys.
struct Rig {
    db: TestDb,
    running: Running,
    google: Receiver,
    hand: ClockHand,
}

impl Rig {
    async fn start() -> Self {
        let db = TestDb::create().await;
        let certificate = Certificate::self_signed(&[GOOGLE]);
        let pem = certificate.pem();
        let google = Receiver::start_tls(certificate).await;

        let root = reqwest::Certificate::from_pem(pem.as_bytes()).expect("a certificate");
        let client = || {
            reqwest::Client::builder()
                .no_proxy()
                .tls_certs_only([root])
                .resolve(GOOGLE, google.address())
        };
        let fetch = HttpFetch::with_builder(client, TIMEOUT).expect("a client");
        let (clock, hand) = Clock::fixed(OffsetDateTime::now_utc());
        let dependencies = Dependencies {
            clock,
            fetch: Some(Arc::new(fetch)),
            ..Dependencies::default()
        };

        let verifier =
            json!({"preset": "google_pubsub", "audience": AUDIENCE, "service_account": ACCOUNT});
        let sources = json!({"mail": {"verifier": verifier}});
        let text = json!({"database_url": db.url_for("ingest"), "sources": sources}).to_string();
        let config = parse(
            "hooks.yaml",
            &text,
            Path::new("."),
            Service::Ingest,
            &|_| None,
        )
        .expect("a good file");
        let running = app::build(config, &Addresses::free(), dependencies)
            .await
            .expect("it starts");

        until(TIMEOUT, "ingest to be ready", async || {
            let ready = request("GET", "/readyz", &[], b"");
            exchange(running.runtime.admin_address, &ready).await.status == 200
        })
        .await;

        Self {
            db,
            running,
            google,
            hand,
        }
    }

    /// Publishes the key of the tests under these ids.
    fn publish(&self, kids: &[&str]) {
        let key = RsaPublicKeyComponents::<Vec<u8>>::from(key_pair().public());
        let modulus = URL_SAFE_NO_PAD.encode(&key.n);
        let exponent = URL_SAFE_NO_PAD.encode(&key.e);
        let keys: Vec<Value> = kids
            .iter()
            .map(|kid| json!({"kty": "RSA", "kid": kid, "n": modulus, "e": exponent}))
            .collect();

        let body = json!({"keys": keys}).to_string();
        self.google.respond(KEYS, Script::status(200).body(body));
    }

    fn advance(&self, duration: Duration) {
        self.hand.set(self.hand.get() + duration);
    }

    fn fetches(&self) -> usize {
        self.google.requests_to(KEYS).len()
    }

    /// Posts a body with a token, and returns the status.
    async fn post(&self, token: &str, body: &[u8]) -> u16 {
        let authorization = format!("Bearer {token}");
        let headers = [("Authorization", authorization.as_str())];
        let webhook = request("POST", "/ingest/mail", &headers, body);
        exchange(self.running.runtime.address, &webhook)
            .await
            .status
    }

    /// Posts a message with a new token of this key, and returns the status.
    async fn send(&self, kid: &str) -> u16 {
        self.post(&token(kid, self.hand.get()), b"{}").await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn large_message_with_an_old_token_is_stored_once_and_without_a_signed_time() {
    let rig = Rig::start().await;
    rig.publish(&["first"]);
    let old_token = token("first", rig.hand.get() - Duration::minutes(59));
    let data = "QUJD".repeat(300_000);

    for (id, attempt) in [("1", 1), ("1", 2), ("2", 1)] {
        let body = json!({
            "message": {"messageId": id, "publishTime": "2026-01-01T00:00:00Z", "data": data},
            "subscription": "projects/p/subscriptions/s",
            "deliveryAttempt": attempt,
        });
        assert_eq!(rig.post(&old_token, body.to_string().as_bytes()).await, 200);
    }

    let sql = "select count(*), count(provider_timestamp) from events where source = 'mail'";
    let row = rig.db.query_one(sql, &[]).await;
    assert_eq!((row.get::<_, i64>(0), row.get::<_, i64>(1)), (2, 0));
    assert_eq!(rig.fetches(), 1);

    rig.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_keys_get_503_and_cause_one_fetch_a_minute() {
    let rig = Rig::start().await;
    rig.publish(&["first"]);
    let invented: Vec<String> = (0..10).map(|number| format!("invented-{number}")).collect();

    for expected_fetches in [1, 2] {
        let statuses = join_all(invented.iter().map(|kid| rig.send(kid))).await;
        assert_eq!(statuses, [503; 10]);

        rig.advance(Duration::seconds(59));
        assert_eq!(rig.send("another").await, 503);
        assert_eq!(rig.send("first").await, 200);
        assert_eq!(rig.fetches(), expected_fetches);

        rig.advance(Duration::SECOND);
    }

    rig.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_key_works_after_a_minute_and_a_withdrawn_one_ends_after_an_hour() {
    let rig = Rig::start().await;
    rig.publish(&["first"]);
    assert_eq!(rig.send("first").await, 200);

    rig.publish(&["first", "second"]);
    assert_eq!(rig.send("second").await, 503);
    rig.advance(Duration::MINUTE);
    assert_eq!(rig.send("second").await, 200);

    // The set is refreshed in the background.
    rig.publish(&["second"]);
    rig.advance(Duration::HOUR);
    until(TIMEOUT, "the withdrawn key to fail", async || {
        rig.send("first").await == 503
    })
    .await;
    assert_eq!(rig.send("second").await, 200);
    assert_eq!(rig.fetches(), 3);

    rig.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn known_key_works_for_a_day_while_the_key_server_is_silent_or_fails() {
    let rig = Rig::start().await;
    rig.publish(&["first"]);
    assert_eq!(rig.send("first").await, 200);

    rig.google.respond(KEYS, Script::hang());
    rig.advance(Duration::hours(23));
    assert_eq!(rig.send("first").await, 200);
    rig.google.wait_for(2, TIMEOUT).await;
    assert_eq!(rig.send("second").await, 503);
    assert_eq!(rig.send("first").await, 200);

    rig.google.respond(KEYS, Script::status(500));
    rig.advance(Duration::HOUR);
    assert_eq!(rig.send("first").await, 503);

    rig.publish(&["first"]);
    rig.advance(Duration::MINUTE);
    assert_eq!(rig.send("first").await, 200);

    rig.running.stop().await;
}

//! Fetches keys over HTTPS from a test server that has the providers' host names and a certificate
//! that only these tests trust. Also tests an Amazon SNS subscription from its confirmation to its
//! first event.

use crate::support::fetch::{
    AMAZON, NAMES, PLAID, Providers, at, fetcher, get, providers, trusting,
};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hooks_core::config::{Service, parse};
use hooks_core::service::{Addresses, RunningService as _};
use hooks_ingest::app::{self, Running};
use hooks_ingest::dependencies::Dependencies;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use hooks_verify::{
    Fetch, FetchRequest, KeyRequest, KeyStore, OwnedRequest, Verifier, VerifierSettings,
};
use rcgen::{CertificateParams, KeyPair};
use ring::rand::SystemRandom;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _, RSA_PKCS1_SHA256, RsaKeyPair,
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:orders";

/// An RSA key, because ring cannot generate one. Used only in these tests.
const SIGNING_KEY: &[u8] = include_bytes!("../../../../tests/vectors/signing_key.der");

fn signing_certificate() -> String {
    let key = KeyPair::try_from(SIGNING_KEY).expect("a key");
    let params = CertificateParams::new(vec![AMAZON.to_owned()]).expect("a name");
    params.self_signed(&key).expect("signed").pem()
}

#[tokio::test]
async fn fetch_sends_get_and_post_to_a_trusted_server() {
    let server = providers().await;
    server.respond("/cert.pem", Script::status(200).body("the response"));
    let fetch = trusting(&server);

    assert_eq!(
        get(&fetch, at(AMAZON, "/cert.pem")).await,
        Ok(b"the response".to_vec())
    );

    let posted = FetchRequest {
        url: at(PLAID, "/cert.pem"),
        json: Some("{\"a\":1}".into()),
    };
    assert_eq!(
        fetch.fetch(posted).await.expect("a response"),
        b"the response"
    );

    let requests = server.requests();
    assert_eq!(requests[0].method(), "GET");
    assert_eq!(requests[0].header("host"), Some(AMAZON));
    assert_eq!(requests[1].method(), "POST");
    assert_eq!(requests[1].json(), json!({"a": 1}));
    assert_eq!(requests[1].header("content-type"), Some("application/json"));
}

#[tokio::test]
async fn fetch_requires_tls_and_a_trusted_certificate() {
    let server = providers().await;
    server.respond_elsewhere(Script::status(200).body("not to be read"));
    let fetch = trusting(&server);

    assert!(
        get(&fetch, at("sns.other-name.amazonaws.com", "/"))
            .await
            .is_err(),
        "a name it has no certificate for"
    );

    let stranger = Certificate::self_signed(&NAMES).pem();
    let distrusting = fetcher(&server, &stranger, TIMEOUT);
    assert!(
        get(&distrusting, at(AMAZON, "/")).await.is_err(),
        "an authority that nobody trusts"
    );

    let plain = Receiver::start().await;
    let unencrypted = format!("http://{AMAZON}:{}/", plain.address().port());
    assert!(get(&fetch, unencrypted).await.is_err(), "without TLS");

    assert!(server.requests().is_empty() && plain.requests().is_empty());
}

#[tokio::test]
async fn fetch_times_out() {
    let server = providers().await;
    server.respond_elsewhere(Script::hang());
    let fetch = fetcher(&server, &server.pem, Duration::from_millis(300));

    // On a busy machine, the time can end before the request is sent.
    hooks_testkit::until(TIMEOUT, "a request without a response", async || {
        assert!(get(&fetch, at(AMAZON, "/")).await.is_err());
        !server.requests().is_empty()
    })
    .await;
}

fn sns(keys: &Arc<KeyStore>) -> Verifier {
    let settings = VerifierSettings {
        verifier: json!({"preset": "sns", "topic_arns": [TOPIC]}),
        keys: Some(keys.clone()),
        ..VerifierSettings::default()
    };
    Verifier::compile(&settings).expect("compiles").verifier
}

/// Builds an SNS message. Its signature covers the fields in `signed`, in this order.
fn message(kind: &str, more: &[(&str, &str)], signed: &[&str]) -> OwnedRequest {
    let mut message = json!({
        "Type": kind,
        "MessageId": "22b80b92-fdea-4c2c-8f9d-bdfb0c7bf324",
        "TopicArn": TOPIC,
        "Message": "Zoë's order",
        "Timestamp": OffsetDateTime::now_utc().format(&Rfc3339).expect("a time"),
        "SignatureVersion": "2",
        "SigningCertURL": at(AMAZON, "/SimpleNotificationService-1.pem"),
    });
    for (name, value) in more {
        message[name] = json!(value);
    }

    let text: String = signed
        .iter()
        .map(|name| format!("{name}\n{}\n", message[name].as_str().unwrap_or_default()))
        .collect();
    let key = RsaKeyPair::from_pkcs8(SIGNING_KEY).expect("a key");
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(
        &RSA_PKCS1_SHA256,
        &SystemRandom::new(),
        text.as_bytes(),
        &mut signature,
    )
    .expect("signed");
    message["Signature"] = json!(STANDARD.encode(&signature));

    OwnedRequest {
        method: "POST".into(),
        target: "/ingest/orders".into(),
        headers: vec![(
            b"Content-Type".to_vec(),
            b"text/plain; charset=UTF-8".to_vec(),
        )],
        body: message.to_string().into_bytes(),
        remote_addr: None,
    }
}

fn notification() -> OwnedRequest {
    message(
        "Notification",
        &[],
        &["Message", "MessageId", "Timestamp", "TopicArn", "Type"],
    )
}

fn confirmation(subscribe_url: &str) -> OwnedRequest {
    let more = [("Token", "t0ken"), ("SubscribeURL", subscribe_url)];
    let signed = [
        "Message",
        "MessageId",
        "SubscribeURL",
        "Timestamp",
        "Token",
        "TopicArn",
        "Type",
    ];
    message("SubscriptionConfirmation", &more, &signed)
}

const PEM: &str = "/SimpleNotificationService-1.pem";

#[tokio::test]
async fn certificate_is_fetched_once_a_day_and_survives_an_outage() {
    let server = providers().await;
    server.respond(PEM, Script::status(200).body(signing_certificate()));
    let fetch = trusting(&server);
    let keys = Arc::new(KeyStore::new());
    let verifier = sns(&keys);
    let sent = notification();
    let now = OffsetDateTime::now_utc();

    assert_eq!(
        verifier.verify(&sent.as_request(), now).as_str(),
        "config_error"
    );

    let key_request = verifier
        .required_keys(&sent.as_request())
        .pop()
        .expect("a certificate");
    assert!(
        matches!(&key_request, KeyRequest::Certificate { url } if *url == at(AMAZON, PEM)),
        "{key_request:?}"
    );

    for hours in [0, 1, 23] {
        keys.fill(
            &key_request,
            None,
            &fetch,
            now + time::Duration::hours(hours),
        )
        .await;
        assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");
    }
    assert_eq!(server.requests_to(PEM).len(), 1);

    server.respond(PEM, Script::status(503));
    keys.fill(&key_request, None, &fetch, now + time::Duration::hours(25))
        .await;
    assert_eq!(server.requests_to(PEM).len(), 2);
    assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");
}

#[tokio::test]
async fn failed_fetch_is_retried_after_a_minute() {
    let server = providers().await;
    for failure in [
        Script::status(500),
        Script::status(200).body("no certificate"),
    ] {
        let keys = Arc::new(KeyStore::new());
        let verifier = sns(&keys);
        let sent = notification();
        let fetch = trusting(&server);
        let key_request = verifier
            .required_keys(&sent.as_request())
            .pop()
            .expect("a certificate");
        let now = OffsetDateTime::now_utc();

        server.clear();
        server.respond(PEM, failure);
        for seconds in [0, 30, 59] {
            keys.fill(
                &key_request,
                None,
                &fetch,
                now + time::Duration::seconds(seconds),
            )
            .await;
        }

        assert_eq!(server.requests_to(PEM).len(), 1);
        assert_eq!(
            verifier.verify(&sent.as_request(), now).as_str(),
            "config_error"
        );

        server.respond(PEM, Script::status(200).body(signing_certificate()));
        keys.fill(
            &key_request,
            None,
            &fetch,
            now + time::Duration::seconds(61),
        )
        .await;
        assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");
    }
}

/// What the verifier would fetch for an unauthenticated client's message that names this
/// certificate.
fn named_by_attacker(verifier: &Verifier, url: &str) -> Option<KeyRequest> {
    let sent = message("Notification", &[("SigningCertURL", url)], &[]);
    verifier.required_keys(&sent.as_request()).pop()
}

#[test]
fn certificate_is_not_fetched_from_a_bucket_or_for_another_topic() {
    let verifier = sns(&Arc::new(KeyStore::new()));

    assert!(named_by_attacker(&verifier, &at(AMAZON, PEM)).is_some());
    for host in ["sns.s3.amazonaws.com", "sns.s3-us-west-2.amazonaws.com"] {
        assert!(
            named_by_attacker(&verifier, &at(host, PEM)).is_none(),
            "{host}"
        );
    }

    let other = message(
        "Notification",
        &[("TopicArn", "arn:aws:sns:eu-west-1:1:other")],
        &[],
    );
    assert!(verifier.required_keys(&other.as_request()).is_empty());
}

/// Responds to every request with the same certificate, without a network.
#[derive(Debug)]
struct ConstantFetch(String);

impl Fetch for ConstantFetch {
    fn fetch(&self, _: FetchRequest) -> hooks_verify::FetchFuture<'_> {
        Box::pin(std::future::ready(Ok(self.0.clone().into_bytes())))
    }
}

#[tokio::test]
async fn attackers_cannot_evict_a_certificate_or_prevent_its_refresh() {
    let fetch = ConstantFetch(signing_certificate());
    let keys = Arc::new(KeyStore::new());
    let verifier = sns(&keys);
    let sent = notification();
    let now = OffsetDateTime::now_utc();
    let genuine = verifier
        .required_keys(&sent.as_request())
        .pop()
        .expect("a certificate");
    keys.fill(&genuine, None, &fetch, now).await;
    assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");

    let later = now + time::Duration::hours(25);
    let mut fetched = 0;
    for number in 0..2000_u32 {
        let key_request = KeyRequest::Certificate {
            url: at(AMAZON, &format!("/{number}.pem")),
        };
        keys.fill(
            &key_request,
            Some(IpAddr::V4((number / 10).into())),
            &fetch,
            later,
        )
        .await;
        fetched += usize::from(keys.is_fresh(&key_request, later));
    }

    assert_eq!(fetched, 64 * 8);
    assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");

    keys.fill(&genuine, None, &fetch, later).await;
    assert!(keys.is_fresh(&genuine, later));
}

/// Counts requests and never responds.
#[derive(Debug, Default)]
struct HangingFetch(std::sync::atomic::AtomicUsize);

impl Fetch for HangingFetch {
    fn fetch(&self, _: FetchRequest) -> hooks_verify::FetchFuture<'_> {
        self.0.fetch_add(1, std::sync::atomic::Ordering::SeqCst);
        Box::pin(std::future::pending())
    }
}

#[tokio::test]
async fn stalled_fetches_of_an_attacker_are_few_and_do_not_delay_a_genuine_one() {
    use futures_util::FutureExt as _;
    let hanging_fetch = HangingFetch::default();
    let keys = Arc::new(KeyStore::new());
    let verifier = sns(&keys);
    let sent = notification();
    let now = OffsetDateTime::now_utc();
    let invented: Vec<_> = (0..50)
        .map(|n| KeyRequest::Certificate {
            url: at(AMAZON, &format!("/{n}.pem")),
        })
        .collect();

    let mut stalled = Vec::new();
    for (key_request, network) in invented.iter().zip(0..) {
        let sender = IpAddr::from([0x2001, 0xdb8, 1, network, 0, 0, 0, 1_u16]);
        let mut fill = Box::pin(keys.fill(key_request, Some(sender), &hanging_fetch, now));
        let _ = fill.as_mut().now_or_never();
        stalled.push(fill);
    }
    assert_eq!(hanging_fetch.0.load(std::sync::atomic::Ordering::SeqCst), 8);

    let genuine = verifier
        .required_keys(&sent.as_request())
        .pop()
        .expect("a certificate");
    let fetch = ConstantFetch(signing_certificate());

    assert!(
        keys.fill(&genuine, Some(IpAddr::from([192, 0, 2, 1_u8])), &fetch, now)
            .now_or_never()
            .is_some()
    );
    assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");
    drop(stalled);
}

/// A P-256 key pair, and its public key in the format of Plaid's API.
fn plaid_key() -> (EcdsaKeyPair, Value) {
    let random = SystemRandom::new();
    let pkcs8 =
        EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).expect("a key");
    let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_ref(), &random)
        .expect("a key");

    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let public = json!({
        "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": "key-1",
        "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y),
        "created_at": 1, "expired_at": null,
    });
    (key, json!({"key": public, "request_id": "r"}))
}

#[tokio::test]
async fn plaid_key_is_requested_with_its_id_and_the_account_credentials() {
    let server = providers().await;
    let (key, response) = plaid_key();
    let path = "/webhook_verification_key/get";
    server.respond(path, Script::status(200).body(response.to_string()));

    let keys = Arc::new(KeyStore::new());
    let settings = VerifierSettings {
        verifier: json!({
            "preset": "plaid",
            "key_api": {"client_id": "the-client", "client_secret": "the-secret"},
        }),
        keys: Some(keys.clone()),
        ..VerifierSettings::default()
    };
    let verifier = Verifier::compile(&settings).expect("compiles").verifier;

    let now = OffsetDateTime::now_utc();
    let body = b"{\"webhook_type\":\"ITEM\"}";
    let body_hash = hex::encode(Sha256::digest(body));
    let claims = json!({"iat": now.unix_timestamp(), "request_body_sha256": body_hash});
    let header = json!({"alg": "ES256", "kid": "key-1", "typ": "JWT"});
    let input = format!(
        "{}.{}",
        URL_SAFE_NO_PAD.encode(header.to_string()),
        URL_SAFE_NO_PAD.encode(claims.to_string())
    );
    let signature = key
        .sign(&SystemRandom::new(), input.as_bytes())
        .expect("signed");
    let token = format!("{input}.{}", URL_SAFE_NO_PAD.encode(signature));

    let sent = OwnedRequest {
        method: "POST".into(),
        target: "/".into(),
        headers: vec![(b"Plaid-Verification".to_vec(), token.into_bytes())],
        body: body.to_vec(),
        remote_addr: None,
    };

    assert_eq!(
        verifier.verify(&sent.as_request(), now).as_str(),
        "config_error"
    );

    let key_request = verifier
        .required_keys(&sent.as_request())
        .pop()
        .expect("a key");
    keys.fill(&key_request, None, &trusting(&server), now).await;
    assert_eq!(verifier.verify(&sent.as_request(), now).as_str(), "ok");

    let requests = server.requests_to(path);
    assert_eq!(requests.len(), 1);
    assert_eq!(requests[0].header("host"), Some(PLAID));
    assert_eq!(
        requests[0].json(),
        json!({"client_id": "the-client", "secret": "the-secret", "key_id": "key-1"})
    );

    let debug = format!("{key_request:?}");
    assert!(!debug.contains("the-secret"), "{debug}");
}

struct SnsIngest {
    db: TestDb,
    running: Running,
}

impl SnsIngest {
    /// Starts ingest with one Amazon SNS source, whose keys come from `server`.
    async fn start(server: &Providers) -> Self {
        let db = TestDb::create().await;
        let text = format!(
            "database_url: {}\nsources:\n  orders: {{verifier: {{preset: aws_sns, topic_arns: ['{TOPIC}']}}}}\n",
            db.url_for("ingest")
        );
        let config = parse(
            "hooks.yaml",
            &text,
            Path::new("."),
            Service::Ingest,
            &|_| None,
        )
        .expect("a good file");

        let dependencies = Dependencies {
            fetch: Some(Arc::new(trusting(server))),
            ..Dependencies::default()
        };
        let running = app::build(config, &Addresses::free(), dependencies)
            .await
            .expect("it starts");

        until(TIMEOUT, "ingest to be ready", async || {
            let response = exchange(
                running.runtime.admin_address,
                &request("GET", "/readyz", &[], b""),
            )
            .await;
            if response.status == 200 {
                Ok(())
            } else {
                Err(response.text())
            }
        })
        .await;

        Self { db, running }
    }

    async fn post(&self, parts: &OwnedRequest) -> RawResponse {
        let headers = [("Content-Type", "text/plain; charset=UTF-8")];
        exchange(
            self.running.runtime.address,
            &request("POST", &parts.target, &headers, &parts.body),
        )
        .await
    }

    async fn wait_for_outcome(&self, expected: &str) {
        let query =
            "select coalesce(string_agg(outcome, ';'), '') from handshakes where source = 'orders'";
        until(TIMEOUT, &format!("a handshake {expected}"), async || {
            let outcomes: String = self.db.query_one(query, &[]).await.get(0);
            if outcomes.contains(expected) {
                Ok(())
            } else {
                Err(outcomes)
            }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sns_signature_with_another_body_makes_no_new_event() {
    let server = providers().await;
    server.respond(PEM, Script::status(200).body(signing_certificate()));
    let ingest = SnsIngest::start(&server).await;
    let with_first_member = |member: &str| {
        let mut request = notification();
        request.body = [b"{", member.as_bytes(), b",", &request.body[1..]].concat();
        request
    };

    for member in [r#""Message":"x""#, r#""meſſage":"x""#, r#""subject":"x""#] {
        let response = ingest.post(&with_first_member(member)).await;
        assert!((400..500).contains(&response.status), "{member}");
    }

    // This has the signed text of a message with the id `1` and the subject `x`.
    let moved_subject = message(
        "Notification",
        &[("MessageId", "1\nSubject\nx")],
        &["Message", "MessageId", "Timestamp", "TopicArn", "Type"],
    );
    assert!((400..500).contains(&ingest.post(&moved_subject).await.status));

    let replayed = with_first_member(r#""MessageAttributes":{}"#);
    assert_eq!(ingest.post(&notification()).await.status, 200);
    assert_eq!(ingest.post(&replayed).await.status, 200);
    let row = ingest
        .db
        .query_one("select count(*) from events", &[])
        .await;
    assert_eq!(row.get::<_, i64>(0), 1);

    ingest.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sns_subscription_is_confirmed_and_its_events_are_stored() {
    let server = providers().await;
    server.respond(PEM, Script::status(200).body(signing_certificate()));
    let ingest = SnsIngest::start(&server).await;

    let response = ingest
        .post(&confirmation(&at(
            AMAZON,
            "/?Action=ConfirmSubscription&Token=t0ken",
        )))
        .await;
    assert_eq!((response.status, response.text()), (200, String::new()));
    ingest.wait_for_outcome("confirmed").await;

    let confirmed = server.requests_to("/");
    assert_eq!(confirmed.len(), 1);
    assert_eq!(
        confirmed[0].target(),
        "/?Action=ConfirmSubscription&Token=t0ken"
    );

    assert_eq!(ingest.post(&notification()).await.status, 200);
    let row = ingest
        .db
        .query_one(
            "select provider_id, event_type, provider_timestamp from events",
            &[],
        )
        .await;
    assert_eq!(
        row.get::<_, &str>("provider_id"),
        "22b80b92-fdea-4c2c-8f9d-bdfb0c7bf324"
    );
    assert_eq!(row.get::<_, &str>("event_type"), "Notification");
    assert_eq!(server.requests_to(PEM).len(), 1, "one certificate for both");

    ingest.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sns_confirmation_is_sent_only_to_amazon_and_failures_are_recorded() {
    let server = providers().await;
    server.respond(PEM, Script::status(200).body(signing_certificate()));
    server.respond("/", Script::status(403));
    let ingest = SnsIngest::start(&server).await;

    let elsewhere = ingest
        .post(&confirmation(&format!("https://{PLAID}/?Token=t0ken")))
        .await;
    assert_eq!(
        (elsewhere.status, elsewhere.text()),
        (401, "malformed\n".into())
    );
    ingest.wait_for_outcome("rejected: SubscribeURL").await;

    let response = ingest
        .post(&confirmation(&at(AMAZON, "/?Token=t0ken")))
        .await;
    assert_eq!(response.status, 200);
    ingest
        .wait_for_outcome("not confirmed: the provider responded with 403")
        .await;

    let hosts: Vec<_> = server
        .requests_to("/")
        .iter()
        .map(|r| r.header("host").map(str::to_owned))
        .collect();
    assert_eq!(hosts, [Some(AMAZON.to_owned())]);

    let events: i64 = ingest
        .db
        .query_one("select count(*) from events", &[])
        .await
        .get(0);
    assert_eq!(events, 0);

    ingest.running.stop().await;
}

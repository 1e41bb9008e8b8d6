//! Type `jws` with RS256: the preset `google_pubsub`, and how its key set is cached.

use crate::doctor::{Case, examine};
use crate::keys::encoding::Encoding;
use crate::keys::mac::{Hash, MacKey};
use crate::request::recorded::OwnedRequest;
use crate::{
    Fetch, FetchFuture, FetchRequest, KeyRequest, KeyStore, Message, Signer, SourceCredential,
    Verdict, Verifier, VerifierSettings, stale_after,
};
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair, RsaPublicKeyComponents};
use serde_json::{Value, json};
use std::sync::Arc;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
const SECONDS: i64 = NOW.unix_timestamp();
const GOOGLE_KEYS: &str = "https://www.googleapis.com/oauth2/v3/certs";
const AUDIENCE: &str = "https://relay.example/ingest/mail";
const ACCOUNT: &str = "push@project.iam.gserviceaccount.com";

fn key_pair() -> RsaKeyPair {
    RsaKeyPair::from_pkcs8(include_bytes!(
        "../../../../../tests/vectors/signing_key.der"
    ))
    .unwrap()
}

fn encode(bytes: &[u8]) -> String {
    Encoding::Base64Url.encode(bytes)
}

/// The public half of [`key_pair`].
fn jwk(kid: &str) -> Value {
    let key = RsaPublicKeyComponents::<Vec<u8>>::from(key_pair().public());
    json!({"kty": "RSA", "kid": kid, "n": encode(&key.n), "e": encode(&key.e)})
}

/// An object with some members replaced. `null` removes one.
fn with(mut object: Value, changes: &Value) -> Value {
    let members = object.as_object_mut().unwrap();
    members.extend(changes.as_object().unwrap().clone());
    members.retain(|_, value| !value.is_null());
    object
}

/// The signed text of a genuine token, with changes to its header and claims.
fn signing_input(header: &Value, claims: &Value) -> String {
    let genuine_claims = json!({
        "iss": "https://accounts.google.com",
        "aud": AUDIENCE,
        "email": ACCOUNT,
        "email_verified": true,
        "iat": SECONDS,
        "exp": SECONDS + 3600,
    });
    let header = with(json!({"alg": "RS256", "kid": "first"}), header);
    let claims = with(genuine_claims, claims);

    [header, claims]
        .map(|part| encode(part.to_string().as_bytes()))
        .join(".")
}

fn token(header: &Value, claims: &Value) -> String {
    let input = signing_input(header, claims);
    let key = key_pair();
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(
        &RSA_PKCS1_SHA256,
        &SystemRandom::new(),
        input.as_bytes(),
        &mut signature,
    )
    .unwrap();
    format!("{input}.{}", encode(&signature))
}

fn request(token: &str) -> OwnedRequest {
    OwnedRequest {
        method: "POST".into(),
        target: "/in".into(),
        headers: vec![("Authorization".into(), format!("Bearer {token}").into())],
        body: b"{}".to_vec(),
        remote_addr: None,
    }
}

fn google() -> Value {
    json!({"preset": "google_pubsub", "audience": AUDIENCE, "service_account": ACCOUNT})
}

fn settings(verifier: Value) -> VerifierSettings {
    VerifierSettings {
        verifier,
        ..VerifierSettings::default()
    }
}

/// The preset with this one key, so that nothing is fetched.
fn with_key(key: &Value) -> VerifierSettings {
    settings(with(google(), &json!({"key_set": {"keys": [key]}})))
}

fn verdict(settings: &VerifierSettings, token: &str) -> Verdict {
    let verifier = Verifier::compile(settings).unwrap().verifier;
    verifier.verify(&request(token).as_request(), NOW)
}

#[test]
fn only_tokens_for_this_audience_from_this_account_are_accepted() {
    for (claims, expected) in [
        (json!({}), "ok"),
        (json!({"iss": "accounts.google.com"}), "ok"),
        (json!({"iss": "https://issuer.example"}), "bad_signature"),
        (json!({"iss": null}), "bad_signature"),
        (json!({"aud": ["another", AUDIENCE]}), "ok"),
        (json!({"aud": format!("{AUDIENCE}/")}), "bad_signature"),
        (json!({"aud": []}), "bad_signature"),
        (json!({"aud": null}), "bad_signature"),
        (json!({"email": format!("x{ACCOUNT}")}), "bad_signature"),
        (json!({"email": [ACCOUNT]}), "bad_signature"),
        (json!({"email": null}), "bad_signature"),
        (json!({"email_verified": false}), "bad_signature"),
        (json!({"email_verified": "false"}), "bad_signature"),
        (json!({"email_verified": null}), "bad_signature"),
        (json!({"iat": SECONDS - 3900, "exp": SECONDS - 300}), "ok"),
        (
            json!({"iat": SECONDS - 3901, "exp": SECONDS - 301}),
            "stale",
        ),
        (json!({"iat": SECONDS + 300}), "ok"),
        (json!({"iat": SECONDS + 301}), "future"),
        (json!({"exp": null}), "malformed"),
        (json!({"iat": null}), "malformed"),
        (json!({"padding": "x".repeat(64 * 1024)}), "malformed"),
    ] {
        let verdict = verdict(&with_key(&jwk("first")), &token(&json!({}), &claims));
        assert_eq!(verdict.as_str(), expected, "{claims}");
    }
}

#[test]
fn token_cannot_choose_its_algorithm() {
    let key = jwk("first");
    let mut forged = vec![
        format!("{}.", signing_input(&json!({"alg": "none"}), &json!({}))),
        format!("{}.", signing_input(&json!({}), &json!({}))),
    ];
    for header in [
        json!({"alg": "none"}),
        json!({"alg": "RS512"}),
        json!({"alg": null}),
        json!({"kid": null}),
        json!({"crit": ["b64"]}),
    ] {
        forged.push(token(&header, &json!({})));
    }

    let input = signing_input(&json!({"alg": "HS256"}), &json!({}));
    for public_key in [key_pair().public().as_ref(), key.to_string().as_bytes()] {
        let mac = MacKey::new(Hash::Sha256, public_key).digest(input.as_bytes());
        forged.push(format!("{input}.{}", encode(&mac)));
    }

    for token in forged {
        let verdict = verdict(&with_key(&key), &token);
        assert_eq!(verdict.as_str(), "bad_signature", "{token}");
    }
}

#[test]
fn token_cannot_bring_its_own_key() {
    // Another modulus, so the key of the tests is a stranger's.
    let trusted = with(jwk("first"), &json!({"n": encode(&[0xff; 256])}));
    let fetching = Verifier::compile(&settings(google())).unwrap().verifier;

    for header in [
        json!({"jwk": jwk("first")}),
        json!({"jku": "https://stranger.example/keys"}),
        json!({"x5u": "https://stranger.example/key.pem"}),
    ] {
        let token = token(&header, &json!({}));
        let verdict = verdict(&with_key(&trusted), &token);
        assert_eq!(verdict.as_str(), "bad_signature", "{header}");

        let keys = fetching.required_keys(&request(&token).as_request());
        assert!(
            matches!(&keys[..], [KeyRequest::KeySet { url, .. }] if url == GOOGLE_KEYS),
            "{keys:?}"
        );
    }
}

#[test]
fn incomplete_settings_name_their_key() {
    let custom = json!({"type": "jws", "algorithm": "RS256", "signature": "header:X-Token"});
    let custom_google = with(custom.clone(), &json!({"key_set_url": GOOGLE_KEYS}));
    let changed = |changes: Value| with(google(), &changes);
    let key_set = |changes: Value| json!({"key_set": {"keys": [with(jwk("first"), &changes)]}});
    let mut emptied = google();
    emptied["service_account"] = Value::Null;

    for (verifier, key) in [
        (json!("google_pubsub"), "audience"),
        (emptied, "service_account"),
        (changed(json!({"service_account": ""})), "service_account"),
        (changed(json!({"service_account": []})), "service_account"),
        (changed(json!({"audience": [AUDIENCE, ""]})), "audience"),
        (custom_google, "service_account"),
        (custom, "key_set_url"),
        (
            changed(json!({"key_set_url": "http://a.example"})),
            "key_set_url",
        ),
        (
            changed(json!({"key_set_url": "https://u:p@a.example"})),
            "key_set_url",
        ),
        (changed(key_set(json!({"use": "enc"}))), "key_set"),
        (changed(key_set(json!({"alg": "PS256"}))), "key_set"),
        (changed(json!({"algorithm": "HS256"})), "key_set_url"),
        (changed(json!({"signature": "query:token"})), "prefix"),
    ] {
        let errors = Verifier::compile(&settings(verifier.clone())).unwrap_err();
        let path = format!("verifier.{key}");
        assert!(
            errors.iter().any(|error| error.key == path),
            "{verifier}: {errors:?}"
        );
    }
}

/// Backfill would skip an event with a signed time of an hour ago, and push would try to renew it.
#[test]
fn key_set_that_accepts_every_customer_gets_a_warning() {
    let acme = json!({
        "type": "jws", "algorithm": "RS256", "signature": "header:Authorization",
        "key_set_url": "https://acme.example/keys", "issuer": "https://acme.example",
    });

    for (changes, should_warn) in [
        (json!({}), true),
        (json!({"key_set": {"keys": [jwk("first")]}}), true),
        (json!({"claims": {}}), true),
        (json!({"audience": AUDIENCE}), false),
        (json!({"service_account": ACCOUNT}), false),
        (json!({"claims": {"tenant": "ours"}}), false),
    ] {
        let compiled = Verifier::compile(&settings(with(acme.clone(), &changes))).unwrap();
        let warnings = compiled.warnings.join("\n");
        let has_warned = warnings.contains("audience is not set");
        assert_eq!(has_warned, should_warn, "{changes}");
    }
}

#[test]
fn token_is_an_expiring_credential_and_gives_the_event_no_time() {
    let settings = with_key(&jwk("first"));

    let verdict = verdict(&settings, &token(&json!({}), &json!({})));
    assert!(matches!(verdict, Verdict::Ok(event) if event.timestamp.is_none()));
    assert_eq!(stale_after(&settings), Ok(None));
    assert!(
        Verifier::compile(&settings)
            .unwrap()
            .verifier
            .renewals()
            .is_empty()
    );

    let credential = SourceCredential::of(&settings.verifier).unwrap();
    assert_eq!(credential.headers, ["Authorization"]);
    assert!(credential.expires);
}

#[test]
fn explanation_names_the_setting_and_no_secret() {
    let signed = |header: Value, claims: Value| request(&token(&header, &claims));
    let mut unsigned = request("");
    unsigned.headers.clear();

    for (request, advice) in [
        (signed(json!({}), json!({"aud": "other"})), "`audience`"),
        (
            signed(json!({}), json!({"email": "other"})),
            "`service_account`",
        ),
        (signed(json!({"alg": "none"}), json!({})), "did not sign"),
        (signed(json!({"kid": "other"}), json!({})), "did not sign"),
        (unsigned, "Enable authentication"),
    ] {
        let diagnosis = examine(&Case {
            settings: &with_key(&jwk("first")),
            request: &request,
            now: NOW,
            others: &[],
        });

        let text = diagnosis.reasons.join(" ");
        assert!(diagnosis.certain && text.contains(advice), "{text}");
        assert!(!text.contains("secret"), "{text}");
    }
}

#[test]
fn signer_writes_the_prefix_and_the_parties() {
    let mut settings = settings(json!({
        "type": "jws",
        "algorithm": "HS256",
        "signature": "header:Authorization",
        "prefix": "Bearer ",
        "issuer": "shop",
        "audience": AUDIENCE,
        "service_account": ACCOUNT,
    }));
    settings.secrets = vec!["a-secret-of-the-tests".into()];
    let message = Message {
        method: "POST",
        url: AUDIENCE,
        headers: &[],
        body: b"{}",
        id: "1",
        event_type: None,
        now: NOW,
    };

    let signed = Signer::from_settings(&settings)
        .unwrap()
        .sign(&message)
        .unwrap();

    let token = signed.headers[0].1.strip_prefix("Bearer ").unwrap();
    assert_eq!(verdict(&settings, token).as_str(), "ok");
}

/// Publishes a key set, and counts its fetches. Without a set, it never responds.
#[derive(Debug, Default)]
struct KeyServer {
    set: Mutex<Option<Value>>,
    fetches: Mutex<usize>,
}

impl Fetch for KeyServer {
    fn fetch(&self, _request: FetchRequest) -> FetchFuture<'_> {
        *self.fetches.lock() += 1;
        match &*self.set.lock() {
            Some(set) => Box::pin(std::future::ready(Ok(set.to_string().into_bytes()))),
            None => Box::pin(std::future::pending()),
        }
    }
}

/// A verifier that fetches its keys.
struct Rig {
    verifier: Verifier,
    store: Arc<KeyStore>,
    server: KeyServer,
}

impl Rig {
    fn new(verifier: Value) -> Self {
        let store = Arc::new(KeyStore::new());
        let settings = VerifierSettings {
            keys: Some(store.clone()),
            ..settings(verifier)
        };
        let rig = Self {
            verifier: Verifier::compile(&settings).unwrap().verifier,
            store,
            server: KeyServer::default(),
        };
        rig.publish(&[jwk("first")]);
        rig
    }

    fn publish(&self, keys: &[Value]) {
        *self.server.set.lock() = Some(json!({"keys": keys}));
    }

    /// The verdict on a token of this key some seconds after [`NOW`], and the fetches so far.
    async fn send(&self, kid: &str, seconds: i64) -> (&'static str, usize) {
        let now = NOW + Duration::seconds(seconds);
        let request = request(&token(&json!({"kid": kid}), &json!({"exp": i32::MAX})));

        for key in self.verifier.required_keys(&request.as_request()) {
            self.store.fill(&key, None, &self.server, now).await;
        }
        let verdict = self.verifier.verify(&request.as_request(), now);
        (verdict.as_str(), *self.server.fetches.lock())
    }
}

#[tokio::test]
async fn set_is_replaced_every_hour_and_for_an_unknown_key_every_minute() {
    let rig = Rig::new(google());
    assert_eq!(rig.send("first", 0).await, ("ok", 1));

    rig.publish(&[jwk("first"), jwk("second")]);
    assert_eq!(rig.send("second", 59).await, ("config_error", 1));
    assert_eq!(rig.send("invented", 60).await, ("config_error", 2));
    assert_eq!(rig.send("second", 61).await, ("ok", 2));

    rig.publish(&[jwk("second")]);
    assert_eq!(rig.send("first", 3659).await, ("ok", 2));
    assert_eq!(rig.send("first", 3660).await, ("config_error", 3));
}

#[tokio::test]
async fn known_key_outlasts_failed_fetches_for_a_day() {
    let rig = Rig::new(google());
    assert_eq!(rig.send("first", 0).await, ("ok", 1));

    rig.publish(&[]);
    assert_eq!(rig.send("first", 3600).await, ("ok", 2));
    assert_eq!(rig.send("first", 3659).await, ("ok", 2));
    assert_eq!(rig.send("first", 86_399).await, ("ok", 3));
    assert_eq!(rig.send("first", 86_400).await, ("config_error", 3));
}

#[tokio::test]
async fn only_an_unknown_key_waits_for_a_running_fetch() {
    let rig = Rig::new(google());
    assert_eq!(rig.send("first", 0).await, ("ok", 1));

    *rig.server.set.lock() = None;
    let mut refresh = Box::pin(rig.send("first", 3600));
    assert_eq!((&mut refresh).now_or_never(), None);

    assert_eq!(rig.send("first", 3600).now_or_never(), Some(("ok", 2)));
    assert_eq!(rig.send("second", 3600).now_or_never(), None);
}

#[tokio::test]
async fn each_part_of_a_combination_gets_its_key_set() {
    let other = json!({"key_set_url": "https://other.example/keys", "audience": "other"});
    let rig = Rig::new(json!({"combine": "any", "of": [with(google(), &other), google()]}));

    assert_eq!(rig.send("first", 0).await, ("ok", 2));
}

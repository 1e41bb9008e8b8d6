//! Tokens of the App Store, under a root of our own. `tests/e2e/provider-sdks` compares such
//! verdicts with those of Apple's library.

use crate::keys::encoding::Encoding;
use crate::request::recorded::OwnedRequest;
use crate::{Rejection, Verdict, VerifiedEvent, Verifier, VerifierSettings};
use rcgen::{BasicConstraints, CertificateParams, CustomExtension, DnType, IsCa, Issuer, KeyPair};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use serde_json::{Value, json};
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

const NOW: OffsetDateTime = datetime!(2023-11-14 22:13:20 UTC);
const LEAF_EXTENSION: [u64; 8] = [1, 2, 840, 113_635, 100, 6, 11, 1];
const INTERMEDIATE_EXTENSION: [u64; 8] = [1, 2, 840, 113_635, 100, 6, 2, 1];

fn authority(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

fn extension(id: &[u64]) -> Vec<CustomExtension> {
    const DER_NULL: [u8; 2] = [5, 0];
    vec![CustomExtension::from_oid_content(id, DER_NULL.to_vec())]
}

/// What to put into the certificates of a token. The default is what Apple does.
struct Plan {
    intermediate: CertificateParams,
    leaf: CertificateParams,
    root_issues_leaf: bool,
}

/// Stands in for Apple.
struct Store {
    root_pem: String,
    certificates: Vec<String>,
    key: EcdsaKeyPair,
}

impl Store {
    fn new() -> Self {
        Self::with(|_| {})
    }

    fn with(change: impl FnOnce(&mut Plan)) -> Self {
        let mut plan = Plan {
            intermediate: authority("Intermediate"),
            leaf: CertificateParams::default(),
            root_issues_leaf: false,
        };
        plan.intermediate.custom_extensions = extension(&INTERMEDIATE_EXTENSION);
        plan.leaf.custom_extensions = extension(&LEAF_EXTENSION);
        change(&mut plan);

        let authority_key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        let root_key = authority_key();
        let root = authority("Root").self_signed(&root_key).unwrap();
        let root_issuer = Issuer::new(authority("Root"), root_key);

        let intermediate_key = authority_key();
        let intermediate = plan
            .intermediate
            .signed_by(&intermediate_key, &root_issuer)
            .unwrap();
        let issuer = if plan.root_issues_leaf {
            root_issuer
        } else {
            Issuer::new(plan.intermediate, intermediate_key)
        };

        let leaf_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let leaf = plan.leaf.signed_by(&leaf_key, &issuer).unwrap();
        let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
        let key =
            EcdsaKeyPair::from_pkcs8(algorithm, leaf_key.serialized_der(), &SystemRandom::new());

        let chain = [&leaf, &intermediate, &root];
        Self {
            root_pem: root.pem(),
            certificates: chain.map(|one| Encoding::Base64.encode(one.der())).to_vec(),
            key: key.unwrap(),
        }
    }

    fn token(&self, claims: &Value) -> String {
        self.token_with(&json!({"alg": "ES256", "x5c": self.certificates}), claims)
    }

    fn token_with(&self, header: &Value, claims: &Value) -> String {
        let part = |value: &Value| Encoding::Base64Url.encode(value.to_string().as_bytes());
        let text = format!("{}.{}", part(header), part(claims));
        let signature = self
            .key
            .sign(&SystemRandom::new(), text.as_bytes())
            .unwrap();
        format!("{text}.{}", Encoding::Base64Url.encode(signature.as_ref()))
    }

    /// The verdict of a source in production that trusts this store's root.
    fn verify(&self, body: &str, now: OffsetDateTime) -> Verdict {
        let mut verifier = production();
        verifier["certificate"] = json!(self.root_pem);
        verify(verifier, body, now)
    }

    fn accepted(&self, body: &str, now: OffsetDateTime) -> VerifiedEvent {
        match self.verify(body, now) {
            Verdict::Ok(event) => event,
            other => panic!("{other:?}"),
        }
    }

    fn rejection(&self, body: &str) -> Rejection {
        match self.verify(body, NOW) {
            Verdict::Rejected(rejection) => rejection,
            other => panic!("{other:?}"),
        }
    }
}

fn production() -> Value {
    json!({"preset": "app_store", "bundle_id": "com.example.app", "environment": "production", "app_id": "7"})
}

fn settings(verifier: Value) -> VerifierSettings {
    VerifierSettings {
        verifier,
        ..VerifierSettings::default()
    }
}

fn verify(verifier: Value, body: &str, now: OffsetDateTime) -> Verdict {
    let request = OwnedRequest {
        method: "POST".into(),
        target: "/".into(),
        headers: Vec::new(),
        body: body.into(),
        remote_addr: None,
    };
    let verifier = Verifier::compile(&settings(verifier)).unwrap().verifier;
    verifier.verify(&request.as_request(), now)
}

fn notification() -> Value {
    json!({
        "notificationType": "DID_RENEW",
        "notificationUUID": "002e14d5",
        "signedDate": NOW.unix_timestamp() * 1000,
        "data": {"bundleId": "com.example.app", "environment": "Production", "appAppleId": 7},
    })
}

fn body(token: &str) -> String {
    json!({"signedPayload": token}).to_string()
}

#[test]
fn id_type_and_time_come_from_the_token_and_not_from_the_body() {
    let store = Store::new();
    let token = store.token(&notification());
    let padded =
        json!({"signedPayload": token, "notificationType": "REFUND", "notificationUUID": "x"});

    let event = store.accepted(&padded.to_string(), NOW);

    assert_eq!(event.provider_id.as_deref(), Some("002e14d5"));
    assert_eq!(event.event_type.as_deref(), Some("DID_RENEW"));
    assert_eq!(event.timestamp, Some(NOW));
}

#[test]
fn last_retry_is_a_duplicate_although_its_certificate_has_expired() {
    let store = Store::with(|plan| plan.leaf.not_after = NOW + Duration::HOUR);
    let last_retry = NOW + Duration::hours(157);

    let first = store.accepted(&body(&store.token(&notification())), NOW);
    let retry = store.accepted(&body(&store.token(&notification())), last_retry);

    let key = |event: &VerifiedEvent, body| {
        Some(event.dedupe.as_ref()?.key(event.duplicate_policy, body))
    };
    assert_eq!(
        key(&first, &[1; 32]).unwrap(),
        key(&retry, &[2; 32]).unwrap()
    );
    assert!(first.min_dedupe_window > Some((last_retry - NOW).unsigned_abs()));
}

#[test]
fn chain_must_be_that_of_the_app_store() {
    type Change = fn(&mut Plan);
    let cases: [(Change, &str); 6] = [
        (
            |plan| plan.leaf.custom_extensions.clear(),
            "lack the extensions",
        ),
        (
            |plan| plan.intermediate.custom_extensions.clear(),
            "lack the extensions",
        ),
        (|plan| plan.root_issues_leaf = true, "lack the extensions"),
        (
            |plan| plan.intermediate.is_ca = IsCa::ExplicitNoCa,
            "do not lead to",
        ),
        (
            |plan| plan.leaf.not_after = NOW - Duration::DAY,
            "was not valid",
        ),
        (
            |plan| plan.intermediate.not_before = NOW + Duration::DAY,
            "was not valid",
        ),
    ];

    for (change, detail) in cases {
        let store = Store::with(change);
        let rejection = store.rejection(&body(&store.token(&notification())));
        assert!(rejection.detail.contains(detail), "{rejection:?}");
    }
}

#[test]
fn root_that_a_token_brings_is_not_trusted() {
    let forged = body(&Store::new().token(&notification()));

    assert_eq!(verify(production(), &forged, NOW).as_str(), "bad_signature");
    assert!(
        Store::new()
            .rejection(&forged)
            .advice
            .unwrap()
            .contains("`certificate` replaces")
    );
}

#[test]
fn header_must_name_es256_and_three_certificates() {
    let store = Store::new();
    let x5c = &store.certificates;

    for header in [
        json!({"alg": "none", "x5c": x5c}),
        json!({"alg": "HS256", "x5c": x5c}),
        json!({"alg": "ES256", "x5c": x5c, "crit": ["b64"]}),
        json!({"alg": "ES256", "x5c": x5c[..2]}),
        json!({"alg": "ES256", "x5c": {"0": x5c[0], "1": x5c[1], "2": x5c[2]}}),
    ] {
        let rejection = store.rejection(&body(&store.token_with(&header, &notification())));
        assert!(
            rejection.detail.contains("ES256 and three"),
            "{rejection:?}"
        );
    }
}

#[test]
fn signed_token_for_something_else_is_rejected_with_advice() {
    let store = Store::new();
    let with = |name: &str, value: Value| {
        let mut claims = notification();
        claims["data"][name] = value;
        claims
    };
    let transaction = notification()["data"].take();

    for (claims, advice) in [
        (
            with("bundleId", json!("com.example.other")),
            "correct `bundle_id`",
        ),
        (with("appAppleId", json!(8)), "Set `app_id`"),
        (with("appAppleId", Value::Null), "Set `app_id`"),
        (
            with("environment", json!("Sandbox")),
            "`environment: sandbox`",
        ),
        (with("environment", json!("Xcode")), "something else"),
        (transaction, "such as a transaction"),
    ] {
        let rejection = store.rejection(&body(&store.token(&claims)));
        assert_eq!(rejection.reason.as_str(), "bad_signature");
        assert!(rejection.advice.unwrap().contains(advice), "{rejection:?}");
    }
}

#[test]
fn second_token_cannot_hide_beside_a_genuine_one() {
    let store = Store::new();
    let token = store.token(&notification());

    for name in [
        "signedPayload",
        r"signed\u0050ayload",
        "SIGNEDPAYLOAD",
        "ſignedPayload",
    ] {
        let rejection = store.rejection(&format!(
            r#"{{"{name}": "a.b.c", "signedPayload": "{token}"}}"#
        ));
        assert!(rejection.detail.contains("more than once"), "{name}");
    }
}

/// Each of these would be accepted after more work.
#[test]
fn long_token_or_chain_is_rejected_before_any_signature_is_checked() {
    let store = Store::new();
    let x5c = &store.certificates;
    let mut long_claims = notification();
    long_claims["padding"] = json!("x".repeat(200_000));
    let long_header = json!({"alg": "ES256", "x5c": x5c, "padding": "x".repeat(30_000)});
    let long_chain = json!({"alg": "ES256", "x5c": [x5c[0], x5c[1], x5c[1], x5c[2]]});

    for (token, detail) in [
        (store.token(&long_claims), "is longer than"),
        (
            store.token_with(&long_header, &notification()),
            "is not a signed token",
        ),
        (
            store.token_with(&long_chain, &notification()),
            "three certificates",
        ),
    ] {
        let rejection = store.rejection(&body(&token));
        assert!(rejection.detail.contains(detail), "{rejection:?}");
    }
}

#[test]
fn app_must_be_named_in_the_settings() {
    for (key, value) in [
        ("bundle_id", Value::Null),
        ("bundle_id", json!("")),
        ("bundle_id", json!("com.example.app ")),
        ("environment", Value::Null),
        ("environment", json!("xcode")),
        ("app_id", Value::Null),
        ("app_id", json!("id7")),
        ("certificate", json!("not PEM")),
    ] {
        let mut verifier = production();
        verifier[key] = value;

        let errors = Verifier::compile(&settings(verifier)).unwrap_err();

        let keys: Vec<&str> = errors.iter().map(|error| error.key.as_str()).collect();
        assert_eq!(keys, [format!("verifier.{key}")]);
    }

    let sandbox = json!({"preset": "app_store", "bundle_id": "a", "environment": "sandbox"});
    assert!(
        Verifier::compile(&settings(sandbox))
            .unwrap()
            .warnings
            .is_empty()
    );
}

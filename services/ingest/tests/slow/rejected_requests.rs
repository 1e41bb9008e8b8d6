//! Rejected requests and handshakes are recorded after the response and within limits. The secret
//! of a handshake is stored before the response.

use crate::support::rejected_requests::{SOURCES, start, wait_for_rows};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Signal;
use hooks_testkit::relay::{KEYS, Program};
use hooks_testkit::{TIMEOUT, sign};
use hooks_verify::presets;
use serde_json::Value;

/// A request that contains a credential, and the body that must be stored.
struct Carrier {
    source: &'static str,
    verifier: &'static str,
    extra_settings: &'static str,
    query: &'static str,
    headers: &'static [(&'static str, &'static str)],
    body: &'static [u8],
    stored: &'static [u8],
}

/// The credential in all [`CARRIERS`]. It is not in the configuration.
const OFFERED: &str = "0ffered-by-someone";
const FORM: (&str, &str) = ("Content-Type", "application/x-www-form-urlencoded");

const CARRIERS: &[Carrier] = &[
    carrier("gitlab", "gitlab", &[("X-Gitlab-Token", OFFERED)]),
    carrier(
        "telegram",
        "telegram",
        &[("X-Telegram-Bot-Api-Secret-Token", OFFERED)],
    ),
    carrier(
        "generic_api_key",
        "generic_api_key",
        &[("X-Api-Key", OFFERED)],
    ),
    carrier("okta", "okta", &[("Authorization", OFFERED)]),
    // user:0ffered-by-someone
    carrier(
        "postmark",
        "postmark",
        &[("Authorization", "Basic dXNlcjowZmZlcmVkLWJ5LXNvbWVvbmU=")],
    ),
    carrier(
        "chargebee",
        "chargebee",
        &[("Authorization", "Basic dXNlcjowZmZlcmVkLWJ5LXNvbWVvbmU=")],
    ),
    carrier(
        "generic_basic",
        "generic_basic",
        &[("authorization", "basic dXNlcjowZmZlcmVkLWJ5LXNvbWVvbmU=")],
    ),
    carrier(
        "bearer",
        "bearer",
        &[("Authorization", "Bearer 0ffered-by-someone")],
    ),
    carrier(
        "alertmanager",
        "alertmanager",
        &[("Authorization", "Bearer 0ffered-by-someone")],
    ),
    carrier(
        "cloudevents",
        "cloudevents",
        &[("Authorization", "Bearer 0ffered-by-someone")],
    ),
    Carrier {
        query: "?a=b&access_token=0ffered-by-someone&c=d",
        ..carrier("cloudquery", "cloudevents", &[])
    },
    Carrier {
        query: "?access%5Ftoken=0ffered-by-someone",
        ..carrier("cloudescaped", "cloudevents", &[])
    },
    Carrier {
        body: concat!(
            r#"{ "value": [{"clientState" : "0ffered-by-someone", "id":1},"#,
            r#"{"clientState":"0ffered-by-someone"}] }"#
        )
        .as_bytes(),
        stored: br#"{ "value": [{"clientState" : "***", "id":1},{"clientState":"***"}] }"#,
        ..carrier("microsoft_graph", "microsoft_graph", &[])
    },
    Carrier {
        body: b"a=b&token=0ffered-by-someone&c=%20d",
        stored: b"a=b&token=***&c=%20d",
        ..carrier("form", "{type: token, from: 'form:token'}", &[FORM])
    },
    // This token does not cover the body, so anybody who has it could reuse it with another body.
    carrier(
        "jwt",
        "{type: jws, algorithm: HS256, signature: 'header:X-Token'}",
        &[("X-Token", "e30.0ffered-by-someone.e30")],
    ),
    carrier(
        "google_pubsub",
        "{preset: google_pubsub, audience: a, service_account: b}",
        &[("Authorization", "Bearer e30.0ffered-by-someone.e30")],
    ),
    // Secrets in handshakes that are no longer accepted.
    Carrier {
        body: br#"{"verification_token":"0ffered-by-someone","x":1}"#,
        stored: br#"{"verification_token":"***","x":1}"#,
        ..carrier("notion", "notion", &[])
    },
    carrier("asana", "asana", &[("X-Hook-Secret", OFFERED)]),
    Carrier {
        extra_settings: ", verify_token: the-token-of-meta",
        query: "?hub.challenge=1&hub.verify_token=0ffered-by-someone",
        ..carrier("meta", "meta", &[])
    },
];

const fn carrier(
    source: &'static str,
    verifier: &'static str,
    headers: &'static [(&'static str, &'static str)],
) -> Carrier {
    Carrier {
        source,
        verifier,
        extra_settings: "",
        query: "",
        headers,
        body: b"{}",
        stored: b"{}",
    }
}

impl Carrier {
    fn line(&self) -> String {
        let Self {
            source,
            verifier,
            extra_settings,
            ..
        } = self;
        format!(
            "  {source}: {{verifier: {verifier}, secret: 'user:another-s3cret'{extra_settings}}}\n"
        )
    }

    /// Meta sends its handshake with GET.
    fn method(&self) -> &'static str {
        if self.source == "meta" { "GET" } else { "POST" }
    }
}

#[tokio::test]
async fn credentials_of_every_preset_are_masked_and_the_rest_is_stored() {
    let lines: String = CARRIERS.iter().map(Carrier::line).collect();
    let relay = start(&format!("sources:\n{lines}"), KEYS).await;

    for carrier in CARRIERS {
        let target = format!("/ingest/{}{}", carrier.source, carrier.query);
        let response = exchange(
            relay.address(Program::Ingest),
            &request(carrier.method(), &target, carrier.headers, carrier.body),
        )
        .await;
        assert_eq!(
            response.status,
            401,
            "{}: {}",
            carrier.source,
            response.text()
        );

        // Ingest drops rejected requests if too many wait, so send one at a time.
        wait_for_rows(&relay, "rejected_requests", carrier.source, 1).await;
        let sql = "select target, headers, body, reasons from rejected_requests where source = $1";
        let row = relay.db.query_one(sql, &[&carrier.source]).await;
        let text = |column: &str| String::from_utf8_lossy(row.get::<_, &[u8]>(column)).into_owned();
        let reasons: Vec<String> = row.get("reasons");
        let all = format!(
            "{} {} {} {reasons:?}",
            text("target"),
            text("headers"),
            text("body")
        );

        for part in [OFFERED, "dXNlcjowZmZlcmVk"] {
            assert!(!all.contains(part), "{}: {all}", carrier.source);
        }
        assert_eq!(
            row.get::<_, &[u8]>("body"),
            carrier.stored,
            "{}",
            carrier.source
        );
    }
}

/// Whether requests or handshakes for this verifier contain a reusable credential.
fn sends_credentials(verifier: &Value) -> bool {
    let has_token = matches!(verifier["type"].as_str(), Some("token" | "basic"));
    let has_reusable_jws = verifier["type"] == "jws" && verifier.get("body_hash").is_none();

    let handshakes = verifier["challenge"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let has_handshake_secret = handshakes.iter().any(|handshake| {
        handshake.get("store_secret").is_some() || handshake.get("check").is_some()
    });

    has_token || has_reusable_jws || has_handshake_secret
}

/// Fails when a new preset is missing in [`CARRIERS`].
#[test]
fn carriers_cover_every_preset_that_sends_credentials() {
    for preset in presets().filter(|preset| preset.alias_of.is_none()) {
        let tables = match preset.verifier {
            Value::Array(list) => list.clone(),
            single => vec![single.clone()],
        };
        let carries = tables.iter().any(sends_credentials);

        assert!(
            !carries || CARRIERS.iter().any(|carrier| carrier.source == preset.name),
            "{}",
            preset.name
        );
    }
}

/// Many sources make a reload slow enough for requests to arrive during it.
#[tokio::test]
async fn reload_keeps_captured_secrets() {
    let line = |n: usize| format!("  s{n}: {{verifier: github, secret: s3cret-of-the-tests}}\n");
    let many: String = (0..300).map(line).collect();
    let relay = start(&format!("{SOURCES}{many}"), KEYS).await;
    let response = relay
        .post("task", &[("X-Hook-Secret", "captured-in-the-test")], b"{}")
        .await;
    assert_eq!(response.status, 204);

    let digest = hex::encode(sign::hmac_sha256(b"captured-in-the-test", b"{}"));
    for round in 0..hooks_testkit::small_or_full(5, 20) {
        relay.ingest().signal(Signal::Hup);
        for _ in 0..20 {
            let response = relay
                .post("task", &[("X-Hook-Signature", &digest)], b"{}")
                .await;
            assert_eq!(
                response.status,
                200,
                "in round {round}: {}",
                response.text()
            );
        }
    }
}

#[tokio::test]
async fn handshake_secret_survives_a_refresh_that_began_before_it() {
    let relay = start(SOURCES, KEYS).await;

    // Each refresh reads this view, so it waits for the lock after it has taken its snapshot.
    let gate = relay.db.client().await;
    let close = "create or replace view hooks_relay.renewing_subscriptions as
            select id, coalesce(source, 'none') as source, true as has_secrets
            from pg_advisory_xact_lock_shared(7) left join hooks_relay.subscriptions on false;
        select pg_advisory_lock(7)";
    gate.batch_execute(close).await.expect("close the gate");
    let waiting_refreshes = "select count(*) from pg_locks
        where locktype = 'advisory' and objid = 7 and not granted
            and database = (select oid from pg_database where datname = current_database())";
    relay.db.wait_for(waiting_refreshes, "1").await;

    let response = relay
        .post("task", &[("X-Hook-Secret", "captured-in-the-test")], b"{}")
        .await;
    assert_eq!(response.status, 204);

    // Once the next refresh waits, ingest has applied the outdated one.
    let admit_one = "select pg_advisory_unlock(7); select pg_advisory_lock(7)";
    gate.batch_execute(admit_one).await.expect("open the gate");
    relay.db.wait_for(waiting_refreshes, "1").await;

    let digest = hex::encode(sign::hmac_sha256(b"captured-in-the-test", b"{}"));
    let response = relay
        .post("task", &[("X-Hook-Signature", &digest)], b"{}")
        .await;
    assert_eq!(response.status, 200);
}

#[tokio::test]
async fn flood_of_unsigned_requests_writes_few_lines_to_the_log() {
    let relay = crate::support::start_ingest().await;

    for _ in 0..200 {
        relay.post("pay", &[], b"{}").await;
        relay.post("unknown", &[], b"{}").await;
    }
    // The flood must not hide another source's rejections.
    relay.post("hub", &[], b"{}").await;

    relay.ingest().wait_log("source=hub", TIMEOUT).await;
    let logs = relay.ingest().logs();
    assert!(logs.contains("further rejected requests of pay"), "{logs}");
    for text in ["request not accepted", "request for unknown source"] {
        // A slow machine may get into a second minute.
        assert!(logs.matches(text).count() < 25, "{logs}");
    }
}

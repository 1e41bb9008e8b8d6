//! Tests what the rows of lists say, and the list beside an event.

use crate::support::event_pages::{assert_order, deliver, page_text, subscribe};
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

const PULL_REQUEST: &[u8] =
    br#"{"action":"opened","pull_request":{"number":12},"repository":{"full_name":"acme/<shop>"}}"#;

#[tokio::test]
async fn rows_say_what_happened() {
    let sources = "sources:\n  alpha: {verifier: github}\n  beta: {verifier: stripe}\n";
    let app = TestApp::open_with(&format!(
        "push: {{allow_destinations: [loopback]}}\n{sources}"
    ))
    .await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let opened = Stored {
        kind: Some("pull_request"),
        body: PULL_REQUEST,
        ..Stored::default()
    };
    let large = json!({"action": "closed", "text": "x".repeat(200_000)}).to_string();
    app.store(
        "alpha",
        "2 days",
        &[
            opened,
            Stored {
                body: large.as_bytes(),
                ..opened
            },
        ],
    )
    .await;

    let invoice =
        br#"{"data":{"object":{"customer":"cus_123","amount_paid":2599,"currency":"eur"}}}"#;
    let paid = Stored {
        kind: Some("invoice.paid"),
        body: invoice,
        ..Stored::default()
    };
    app.store("beta", "1 minute", &[paid]).await;

    let page = async |path: &str| page_text(&app.visit(As::Browser(&ada), path).await);
    assert_order(
        &page("/events").await,
        &[
            "beta/1 invoice.paid cus_123",
            "25.99 EUR",
            "alpha/2 pull_request Stored",
            "alpha/1 pull_request opened acme/&lt;shop&gt; #12",
        ],
    );

    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let delivery = deliver(&app, &id, 1, "failed", 503).await;
    for path in [
        "/events?state=failures".to_owned(),
        format!("/subscriptions/{id}"),
        format!("/deliveries/{delivery}"),
    ] {
        assert_order(&page(&path).await, &["pull_request opened "]);
    }
}

#[test]
fn every_sample_of_a_provider_has_a_summary() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../hooksctl/samples");
    for entry in std::fs::read_dir(folder).expect("the samples") {
        let path = entry.expect("an entry").path();
        let name = path
            .file_stem()
            .and_then(|name| name.to_str())
            .expect("a name");
        let sample: Value =
            serde_json::from_slice(&std::fs::read(&path).expect("a file")).expect("JSON");

        let fields = hooks_verify::preset(name).and_then(|preset| preset.summary);
        for body in bodies_of(&sample) {
            let facts = fields
                .map(|fields| fields.read(None, &body).facts)
                .unwrap_or_default();

            assert_eq!(facts.is_empty(), name == "generic", "{name}: {body}");
        }
    }
}

/// The body of a sample, or one for each of its types, which add members to it.
fn bodies_of(sample: &Value) -> Vec<Value> {
    let Some(types) = sample["types"].as_object() else {
        return vec![sample["body"].clone()];
    };

    let mut bodies = Vec::new();
    for members in types.values() {
        let mut body = sample["body"].as_object().expect("a body").clone();
        body.extend(members.as_object().expect("members").clone());
        bodies.push(Value::Object(body));
    }
    bodies
}

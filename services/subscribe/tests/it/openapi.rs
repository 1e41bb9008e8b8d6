//! The OpenAPI document.

use crate::support::{TestApp, signed_event};
use hooks_subscribe::openapi::{DEFAULT_SERVER, text};
use hooks_testkit::generated;
use serde_json::Value;
use std::collections::BTreeSet;

#[test]
fn checked_in_openapi_document_is_current() {
    generated::assert_current(
        concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json"),
        &text(DEFAULT_SERVER),
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn openapi_document_is_served_without_a_token() {
    let relay = TestApp::start().await;

    let response = relay.get_as("/openapi.json", None).await;

    assert_eq!(response.status, 200);
    assert_eq!(response.json()["servers"][0]["url"], Value::from("/"));
}

fn member_names(object: &Value, schema_name: &str) -> BTreeSet<String> {
    object
        .as_object()
        .expect(schema_name)
        .keys()
        .cloned()
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_have_the_documented_members() {
    let relay = TestApp::start().await;
    relay.writer.append(&signed_event(None)).await;
    let document: Value = serde_json::from_str(&text(DEFAULT_SERVER)).expect("JSON");

    let list = relay.get("/subscribe/render/events").await.json();
    let count = relay.get("/subscribe/render/count").await.json();
    let sources = relay.get("/subscribe").await.json();
    let mut event = relay.get("/subscribe/render/events/1").await.json();

    // `EventDetail` is an `Event` with further members.
    let further = &document["components"]["schemas"]["EventDetail"]["allOf"][1]["properties"];
    for name in further.as_object().expect("members").keys() {
        event
            .as_object_mut()
            .and_then(|members| members.shift_remove(name))
            .expect(name);
    }

    for (name, response) in [
        ("EventSummaryPage", &list),
        ("EventSummary", &list["items"][0]),
        ("Event", &event),
        ("EventCount", &count),
        ("SourceList", &sources),
    ] {
        let schema = &document["components"]["schemas"][name];
        let described = member_names(&schema["properties"], name);
        let given = member_names(response, name);
        let optional = BTreeSet::from(
            [
                "body_ref",
                "body_bytes",
                "scheme_headers",
                "credential_headers",
                "next",
                "hints",
                "searched_to",
                "unreadable",
            ]
            .map(str::to_owned),
        );

        assert!(given.is_subset(&described), "{name}: {given:?}");
        assert!(
            described
                .difference(&given)
                .all(|left| optional.contains(left)),
            "{name}: {given:?}"
        );
    }
}

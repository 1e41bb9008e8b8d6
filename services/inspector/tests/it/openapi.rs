//! Tests the API description.

use crate::support::test_app::{As, TestApp};
use hooks_inspector::http::openapi::{DEFAULT_SERVER, text};
use hooks_inspector::routes::table;
use hooks_testkit::generated;
use serde_json::Value;

#[test]
fn checked_in_description_is_current() {
    generated::assert_current(
        concat!(env!("CARGO_MANIFEST_DIR"), "/openapi.json"),
        &text(table(), DEFAULT_SERVER),
    );
}

/// For a docstring on an inlined member, utoipa adds the condition that the member is an object.
#[test]
fn no_schema_combines_conditions() {
    assert!(!text(table(), DEFAULT_SERVER).contains("allOf"));
}

/// Client generators turn operation ids into function names.
#[test]
fn references_resolve_and_operation_ids_are_unique() {
    let document: Value = serde_json::from_str(&text(table(), DEFAULT_SERVER)).expect("JSON");
    let mut names = Vec::new();
    let mut references = Vec::new();
    collect(&document, &mut names, &mut references);

    let count = names.len();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), count, "operation ids are unique");

    let is_action = |name: &String| name.len() > 4 && name.chars().all(|c| c.is_ascii_alphabetic());
    assert!(names.iter().all(is_action), "{names:?}");

    for reference in references {
        let name = reference
            .strip_prefix("#/components/schemas/")
            .expect("a schema");
        assert!(
            document["components"]["schemas"].get(name).is_some(),
            "{reference} does not exist"
        );
    }
    assert!(count > 50, "{count} operations");
}

/// Collects the operation ids and the `$ref`s below a JSON value.
fn collect(value: &Value, names: &mut Vec<String>, references: &mut Vec<String>) {
    match value {
        Value::Object(map) => {
            names.extend(
                map.get("operationId")
                    .and_then(Value::as_str)
                    .map(str::to_owned),
            );
            references.extend(map.get("$ref").and_then(Value::as_str).map(str::to_owned));
            for inner in map.values() {
                collect(inner, names, references);
            }
        }
        Value::Array(items) => {
            for inner in items {
                collect(inner, names, references);
            }
        }
        _ => {}
    }
}

/// Client generators reject boolean schemas and licenses without an identifier.
#[test]
fn description_suits_client_generators() {
    fn check(value: &Value, path: &str) {
        for (name, inner) in value.as_object().into_iter().flatten() {
            let schema = matches!(name.as_str(), "items" | "schema" | "not");
            assert!(!schema || inner.is_object(), "{path}/{name}: {inner}");
            check(inner, &format!("{path}/{name}"));
        }
        for inner in value.as_array().into_iter().flatten() {
            check(inner, path);
        }
    }

    let document: Value = serde_json::from_str(&text(table(), DEFAULT_SERVER)).expect("JSON");

    check(&document, "");
    assert_eq!(
        document["info"]["license"]["identifier"],
        "MIT OR Apache-2.0"
    );
}

/// A client generated from a running inspector must call that inspector.
#[tokio::test]
async fn served_description_names_the_address_it_was_fetched_from() {
    let app = TestApp::open().await;

    let response = app.get(As::Nobody, "/api/openapi.json").await;

    assert_eq!(response.status, 200);
    assert_eq!(response.json()["openapi"], Value::from("3.1.0"));
    assert_eq!(
        response.json()["servers"][0]["url"],
        format!("http://{}", app.address())
    );
}

/// Only changes with a browser's session need the CSRF token.
#[test]
fn description_requires_the_csrf_token_for_changes_with_a_session() {
    let document: Value = serde_json::from_str(&text(table(), DEFAULT_SERVER)).expect("JSON");
    let security = |path: &str, method: &str| document["paths"][path][method]["security"].clone();

    let with_csrf = serde_json::json!([{"token": []}, {"session": [], "csrf": []}]);
    assert_eq!(security("/api/subscriptions", "post"), with_csrf);
    assert_eq!(
        security("/api/subscriptions", "get"),
        serde_json::json!([{"token": []}, {"session": []}])
    );
}

#[test]
fn query_body_and_response_are_described_by_the_types_of_the_handler() {
    let document: Value = serde_json::from_str(&text(table(), DEFAULT_SERVER)).expect("JSON");
    let list = &document["paths"]["/api/tokens"]["get"];
    let create = &document["paths"]["/api/tokens"]["post"];
    let schema = |part: &Value| part["content"]["application/json"]["schema"]["$ref"].clone();

    assert_eq!(
        schema(&list["responses"]["200"]),
        "#/components/schemas/TokenPage"
    );
    assert_eq!(
        schema(&create["requestBody"]),
        "#/components/schemas/NewToken"
    );
    assert_eq!(
        schema(&create["responses"]["201"]),
        "#/components/schemas/CreatedToken"
    );

    let kind = list["parameters"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|parameter| parameter["name"] == "kind");
    assert_eq!(
        kind.expect("a parameter")["schema"]["enum"],
        serde_json::json!(["listener", "pat", "publish"])
    );
}

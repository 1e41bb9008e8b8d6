//! Checks the response to an action that is audited.

use hooks_testkit::http::RawResponse;
use serde_json::Value;

/// Asserts that a request succeeded, and returns its JSON body, or null if it has none.
pub fn successful_json(response: &RawResponse) -> Value {
    assert!(
        (200..300).contains(&response.status),
        "{} {}",
        response.status,
        response.text()
    );

    if response.body.is_empty() {
        Value::Null
    } else {
        response.json()
    }
}

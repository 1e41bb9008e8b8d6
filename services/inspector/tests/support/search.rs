//! Stores events, and searches them through the API.

use super::events::all;
use super::test_app::{Stored, TestApp};
use serde_json::Value;
use url::form_urlencoded::byte_serialize;

/// Sources whose credentials have names that do not look like one.
pub const SOURCES: &str = "sources:
  alpha: {verifier: {type: token, from: 'header:X-Passphrase'}}
  beta: {verifier: microsoft_graph}
";

/// The sequences that a search finds on all its pages, oldest first.
pub async fn search(app: &TestApp, token: &str, text: &str) -> Vec<i64> {
    let path = format!(
        "/api/events?limit=500&q={}",
        byte_serialize(text.as_bytes()).collect::<String>()
    );
    all(app, token, &path)
        .await
        .into_iter()
        .rev()
        .map(|(_, sequence)| sequence)
        .collect()
}

pub async fn store(app: &TestApp, source: &str, age: &str, bodies: &[Value]) {
    let texts: Vec<String> = bodies.iter().map(Value::to_string).collect();
    let events: Vec<_> = texts
        .iter()
        .map(|text| Stored::with_body(text.as_bytes()))
        .collect();
    app.store(source, age, &events).await;
}

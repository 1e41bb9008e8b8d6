//! Reads lists of events from the API.

use super::test_app::{As, TestApp};
use serde_json::Value;

/// The source and sequence of each event in a page of the API's list.
pub fn sequences(list: &Value) -> Vec<(String, i64)> {
    let events = list["items"].as_array().expect("a list").iter();
    events
        .map(|e| {
            (
                e["source"].as_str().unwrap_or_default().to_owned(),
                e["sequence"].as_i64().unwrap_or(0),
            )
        })
        .collect()
}

/// Returns the source and sequence of every listed event, following `next` to the end.
pub async fn all(app: &TestApp, token: &str, path: &str) -> Vec<(String, i64)> {
    let mut path = path.to_owned();
    let mut seen = Vec::new();
    for _ in 0..200 {
        let page = app.get(As::Token(token), &path).await;
        assert_eq!(page.status, 200, "{path}: {}", page.text());

        let page = page.json();
        seen.extend(sequences(&page));
        match page["next"].as_str() {
            Some(next) => path = next.to_owned(),
            None => return seen,
        }
    }
    panic!("the pages do not end");
}

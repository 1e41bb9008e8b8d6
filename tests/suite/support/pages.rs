//! Reads the text of the console's pages.

use hooks_testkit::relay::{ADMIN, Relay};

#[track_caller]
pub fn assert_has(text: &str, parts: &[&str]) {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(text.contains(part), "{part}: {text}");
    }
}

/// The text of a page, with a space for each tag.
pub async fn page(relay: &Relay, path: &str) -> String {
    let html = relay.get(ADMIN, path).await.text();
    html.split('<')
        .filter_map(|part| Some(part.split_once('>')?.1))
        .collect::<Vec<_>>()
        .join(" ")
}

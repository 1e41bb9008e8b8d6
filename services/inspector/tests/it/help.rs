//! Tests the documents that the inspector serves.

use crate::support::help::links;
use crate::support::test_app::{As, TestApp};

#[tokio::test]
async fn guide_shows_its_screenshots() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let path = "/help/screenshots/set-up-alerts.png";
    let file = include_bytes!("../../../../docs/screenshots/set-up-alerts.png");

    let page = app
        .get(As::Browser(&admin), "/help/operate/monitoring")
        .await;
    assert!(page.text().contains(&format!("<img src=\"{path}\"")));

    let image = app.get(As::Browser(&admin), path).await;
    assert_eq!(image.header("content-type"), Some("image/png"));
    assert_eq!(image.body, file);
}

#[tokio::test]
async fn search_ranks_sections_and_says_when_it_is_incomplete() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;

    for (query, best, text) in [
        (
            "ROTATING+secret%3F",
            Some("/help/operate/team#rotate-secrets"),
            "<mark>",
        ),
        (
            "choose+a+key",
            Some("/help/concepts/ordering#choose-a-key"),
            "Ordering › Choose a key",
        ),
        (
            "system+events",
            Some("/help/reference/problems#types-of-system-events"),
            "Problems and alerts › Types of system events",
        ),
        (
            "set+how+long+events",
            Some("/help/operate/retention#set-how-long-events-are-kept"),
            "The best 25 of",
        ),
        (
            "secret+%22%3E%3Cb%3E%C3%9F",
            None,
            "value=\"secret &quot;&gt;&lt;b&gt;ß\"",
        ),
        ("secret+zebra", None, "No section contains"),
        ("a+a+a+a+a+a+a+a+a+a+a+a+a", None, "at most 12 words"),
    ] {
        let page = app
            .get(As::Browser(&admin), &format!("/help?q={query}"))
            .await
            .text();

        let first = page
            .split("class=\"found\"")
            .nth(1)
            .and_then(|result| links(result).next());
        assert_eq!(first, best, "{query}");
        assert!(page.contains(text), "{query}");
    }
}

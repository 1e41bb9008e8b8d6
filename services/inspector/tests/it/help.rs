//! Tests the documents that the inspector serves.

use crate::test_app::{As, TestApp};
use std::collections::BTreeMap;

/// The addresses of the links in a page.
fn links(page: &str) -> impl Iterator<Item = &str> {
    page.split("<a href=\"")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
}

/// Asserts that a document was rendered completely, and is listed in the sidebar.
fn assert_well_formed(path: &str, page: &str) {
    for leftover in ["<h1></h1>", " style=\"", "<!--"] {
        assert!(!page.contains(leftover), "{path}");
    }

    let relative_link = links(page).find(|link| !link.starts_with('/') && !link.contains("://"));
    assert_eq!(relative_link, None, "{path}");
    assert!(
        !page.contains("language-mermaid"),
        "{path}: draw the diagram in shared/docs/diagrams"
    );

    let sidebar = page
        .split("<nav class=\"documents\"")
        .nth(1)
        .expect("a sidebar");
    assert!(
        path == "/help" || sidebar.contains("aria-current"),
        "add {path} to shared/docs/README.md"
    );
}

#[tokio::test]
async fn every_link_in_the_guide_leads_to_a_page_and_its_heading() {
    let app = TestApp::open().await;
    app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    assert!(
        links(&app.get(As::Browser(&member), "/events").await.text()).any(|link| link == "/help")
    );

    let mut pages: BTreeMap<String, String> = BTreeMap::new();
    let mut queue = vec!["/help".to_owned()];
    while let Some(link) = queue.pop() {
        let (path, heading) = link.split_once('#').unwrap_or((&link, "main"));
        if !pages.contains_key(path) {
            let response = app.get(As::Browser(&member), path).await;
            let page = response.text();
            assert_eq!(response.status, 200, "{path}");
            assert_well_formed(path, &page);

            queue.extend(
                links(&page)
                    .filter(|link| link.starts_with("/help"))
                    .map(str::to_owned),
            );
            pages.insert(path.to_owned(), page);
        }

        assert!(pages[path].contains(&format!("id=\"{heading}\"")), "{link}");
    }

    assert!(
        pages["/help/providers/stripe"].contains("Stripe") && pages.len() > 50,
        "{:?}",
        pages.keys()
    );

    let response = app.get(As::Browser(&member), "/help/guides/nothing").await;
    assert_eq!(response.status, 404);
}

#[tokio::test]
async fn guide_shows_its_screenshots() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let path = "/help/screenshots/set-up-alerts.png";
    let file = include_bytes!("../../../../shared/docs/screenshots/set-up-alerts.png");

    let page = app.get(As::Browser(&admin), "/help/guides/alerts").await;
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
            Some("/help/guides/rotate-secrets"),
            "<mark>",
        ),
        (
            "choose+a+key",
            Some("/help/concepts/ordering#choose-a-key"),
            "Ordering › Choose a key",
        ),
        (
            "system+events",
            Some("/help/reference/system-events"),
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

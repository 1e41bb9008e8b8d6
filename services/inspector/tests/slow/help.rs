//! Tests the documents that the inspector serves.

use crate::support::help::links;
use crate::support::test_app::{As, TestApp};
use std::collections::BTreeMap;

/// Asserts that a document was rendered completely, and is listed in the sidebar.
fn assert_well_formed(path: &str, page: &str) {
    for leftover in ["<h1></h1>", " style=\"", "<!--"] {
        assert!(!page.contains(leftover), "{path}");
    }

    let relative_link = links(page).find(|link| !link.starts_with('/') && !link.contains("://"));
    assert_eq!(relative_link, None, "{path}");
    assert!(
        !page.contains("language-mermaid"),
        "{path}: draw the diagram in docs/diagrams"
    );

    let sidebar = page
        .split("<nav class=\"documents\"")
        .nth(1)
        .expect("a sidebar");
    assert!(
        path == "/help" || sidebar.contains("aria-current"),
        "add {path} to docs/README.md"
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
        pages["/help/reference/providers"].contains("Stripe") && pages.len() >= 39,
        "{:?}",
        pages.keys()
    );

    let is_folded = |path: &str| pages[path].contains("<summary><h3");
    assert!(is_folded("/help/reference/providers") && !is_folded("/help/guides/deliver"));

    let response = app.get(As::Browser(&member), "/help/guides/nothing").await;
    assert_eq!(response.status, 404);
}

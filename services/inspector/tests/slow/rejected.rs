//! Tests the API for rejected requests.

use crate::support::event_pages::{assert_order, page_text};
use crate::support::rejected::record_rejection;
use crate::support::test_app::{As, TestApp};

#[tokio::test]
async fn source_without_recorded_rejections_says_why() {
    let sources = "sources:\n  quiet: {verifier: github, record_rejected: false}\n  \
        alpha: {verifier: github}\n";
    let app = TestApp::open_with(sources).await;
    let admin = app.admin_token().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    for (source, off) in [("quiet", true), ("alpha", false)] {
        let none = app
            .get(
                As::Token(&admin),
                &format!("/api/sources/{source}/rejected/latest"),
            )
            .await;
        let page = app
            .get(As::Browser(&ada), &format!("/sources/{source}"))
            .await;

        assert_eq!(none.status, 404, "{}", page.text());
        assert_eq!(page.status, 200, "{}", page.text());
        for text in [none.text(), page.text()] {
            assert_eq!(
                text.contains("record_rejected: false"),
                off,
                "{source}: {text}"
            );
        }
    }

    // Requests recorded before the setting was turned off are still shown.
    record_rejection(&app, "quiet", "stale").await;
    let newest = app
        .get(As::Token(&admin), "/api/sources/quiet/rejected/latest")
        .await;
    assert_eq!(newest.status, 200, "{}", newest.text());
}

/// The first link of a page whose path begins like this.
fn link(page: &str, beginning: &str) -> String {
    let rest = page
        .split("href=\"")
        .find(|part| part.starts_with(beginning));
    let path = rest.and_then(|rest| rest.split('"').next());
    path.expect(beginning).replace("&amp;", "&")
}

/// To how many rejected requests of a source a page links.
fn linked_requests(page: &str, source: &str) -> usize {
    page.matches(&format!("href=\"/sources/{source}/rejected/"))
        .count()
}

#[tokio::test]
async fn cause_appears_on_only_one_page() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    record_rejection(&app, "alpha", "stale").await;
    record_rejection(&app, "beta", "stale").await;
    for n in 0..99 {
        record_rejection(&app, &format!("other{n}"), "stale").await;
    }
    record_rejection(&app, "alpha", "stale").await;

    let first = app.get(As::Browser(&ada), "/rejected").await.text();
    let older = link(&first, "/rejected?cursor=");
    let second = app.get(As::Browser(&ada), &older).await.text();

    assert!(first.contains(">2 requests<"), "{first}");
    for (page, expected) in [(first, [1, 0]), (second, [0, 1])] {
        let rows = ["alpha", "beta"].map(|source| linked_requests(&page, source));
        assert_eq!(rows, expected, "{page}");
    }
}

#[tokio::test]
async fn page_groups_rejected_requests_by_cause() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;

    let empty = app.get(As::Browser(&ada), "/rejected").await.text();
    assert!(empty.contains("No rejected requests."), "{empty}");

    record_rejection(&app, "beta", "stale").await;
    record_rejection(&app, "alpha", "stale").await;
    for _ in 0..99 {
        record_rejection(&app, "alpha", "bad_signature").await;
    }
    let causes = app.get(As::Browser(&ada), "/rejected").await;
    assert_order(
        &page_text(&causes),
        &[
            "Bad signature Why. alpha 401 99 requests",
            "Stale Why. alpha 401 1 request",
            "Stale Why. beta 401 1 request",
        ],
    );
    assert_eq!(linked_requests(&causes.text(), "alpha"), 2);
    assert!(causes.text().contains("/sources/alpha/rejected/101\""));

    let source = app.get(As::Browser(&ada), "/sources/alpha").await.text();
    assert_order(
        &source,
        &["/rejected?source=alpha\">100 requests", "The newest: Why."],
    );

    let one_cause = link(&causes.text(), "/rejected?source=alpha&amp;cause=");
    let requests = app.get(As::Browser(&ada), &one_cause).await.text();
    assert_eq!(linked_requests(&requests, "alpha"), 99, "{requests}");

    let shown = app
        .get(As::Browser(&ada), "/rejected?source=beta")
        .await
        .text();
    assert!(
        shown.contains("/sources/beta/rejected/") && !shown.contains("/sources/alpha/rejected/"),
        "{shown}"
    );

    assert_eq!(app.get(As::Browser(&member), "/rejected").await.status, 403);
}

#[tokio::test]
async fn rejected_request_names_the_secret_to_check() {
    let sources = "sources:\n  env: {verifier: github, secret: '${GITHUB_WEBHOOK_SECRET}'}\n  \
        file: {verifier: github, secret_file: github-secret}\n  \
        text: {verifier: github, secret: \"written down\"}\n";
    let app = TestApp::open_with(sources).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    for (source, name) in [
        ("env", "GITHUB_WEBHOOK_SECRET"),
        ("file", "github-secret"),
        ("text", "hooks.yaml"),
    ] {
        record_rejection(&app, source, "bad_signature").await;
        let id: i64 = app
            .db
            .query_one("select max(id) from rejected_requests", &[])
            .await
            .get(0);

        let page = app
            .get(
                As::Browser(&ada),
                &format!("/sources/{source}/rejected/{id}"),
            )
            .await
            .text();

        assert!(
            page.contains(&format!("Check that GitHub uses the secret in {name}.")),
            "{page}"
        );
        assert!(
            page.contains(&format!("hooksctl sources explain {source} {id}")),
            "{page}"
        );
    }
}

//! Tests the API for rejected requests.

use crate::event_pages::{assert_order, page_text};
use crate::test_app::{As, TestApp};
use hooks_core::event::encode_headers;
use serde_json::json;

async fn record_rejection(app: &TestApp, source: &str, verdict: &str) {
    let headers = encode_headers(&[
        (b"X-Sig".to_vec(), b"***".to_vec()),
        (b"x-sig".to_vec(), b"b".to_vec()),
    ]);
    app.db
        .execute(
            "insert into rejected_requests (source, verdict, status, certain, reasons,
                 method, target, headers, remote_addr, body, body_bytes)
             values ($1, $2, 401, true, '{why,more}', 'POST', '/ingest/x?a=1&access%5Ftoken=b',
                 $3, '192.0.2.7', 'body', 70000)",
            &[&source, &verdict, &headers],
        )
        .await;
}

#[tokio::test]
async fn rejected_requests_are_listed_and_shown_to_administrators() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    for verdict in ["stale", "bad_signature"] {
        record_rejection(&app, "alpha", verdict).await;
    }
    record_rejection(&app, "beta", "malformed").await;

    let list = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected")
        .await;
    assert_eq!(list.status, 200, "{}", list.text());
    let list = list.json()["items"].clone();
    let verdicts: Vec<_> = list
        .as_array()
        .unwrap()
        .iter()
        .map(|request| request["verdict"].clone())
        .collect();
    assert_eq!(verdicts, ["bad_signature", "stale"]);

    let path = format!("/api/sources/alpha/rejected/{}", list[1]["id"]);
    let shown = app.get(As::Token(&admin), &path).await.json();
    assert_eq!(shown["verdict"], "stale");
    assert_eq!(shown["reasons"], json!(["why", "more"]));
    assert_eq!(shown["headers"], json!([["X-Sig", "***"], ["x-sig", "b"]]));
    let target = "/ingest/x?a=1&access%5Ftoken=***";
    assert_eq!(shown["target"], json!(target));
    assert_eq!(shown["remote_addr"], "192.0.2.7");
    assert_eq!(shown["body_base64"], "Ym9keQ==");
    assert_eq!(shown["body_bytes"], 70000);

    let newest = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected/latest")
        .await
        .json();
    assert_eq!(newest["verdict"], "bad_signature");

    // Ids of another source, unknown ids and invalid ids.
    for id in [list[0]["id"].as_i64().unwrap() + 1, 0] {
        let path = format!("/api/sources/alpha/rejected/{id}");
        assert_eq!(app.get(As::Token(&admin), &path).await.status, 404);
    }
    let response = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected/x")
        .await;
    assert_eq!(response.status, 404);

    assert_eq!(app.get(As::Browser(&member), &path).await.status, 403);
}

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

//! Tests operators' actions on the pages, and the explanations there.

use crate::support::page_actions::{LOOPBACK, subscribe_with_backlog};
use crate::support::test_app::{As, Browser, TestApp};
use std::collections::BTreeSet;

/// Asserts that the pages and the API say why the subscription's only delivery is not sent.
async fn assert_waits_for_a_worker(app: &TestApp, ada: &Browser, id: &str) {
    for path in [&format!("/subscriptions/{id}"), "/subscriptions"] {
        let text = app.get(As::Browser(ada), path).await.text();
        assert!(
            text.contains("1 event is in the backlog: no push-worker runs."),
            "{path}: {text}"
        );
        assert!(!text.contains("s3cret"), "{path}");
    }

    let path = format!("/api/subscriptions/{id}/status");
    let status = app.get(As::Browser(ada), &path).await.json();
    assert_eq!(status["pending"], 1, "{status}");
    assert_eq!(status["attempts"], 0, "{status}");
    let message = status["status_message"].as_str().unwrap_or_default();
    assert!(message.ends_with("no push-worker runs."), "{status}");
}

#[tokio::test]
async fn subscription_shows_its_status_and_can_be_edited() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let id = subscribe_with_backlog(&app, &ada, 1).await;

    assert_waits_for_a_worker(&app, &ada, &id).await;

    let page = format!("/subscriptions/{id}");
    let paused = app
        .form(
            Some(&ada),
            &format!("{page}/pause"),
            &[("reason", "a move")],
        )
        .await;
    assert_eq!(paused.status, 303);
    let text = app.get(As::Browser(&ada), &page).await.text();
    let message =
        "1 event is in the backlog: sending is paused. It was paused by ada@example.com: a move.";
    assert!(text.contains(message), "{text}");

    let change = [
        ("name", "renamed"),
        ("url", ""),
        ("max_in_flight", "3"),
        ("rate", "2.5"),
        ("ordered", "true"),
        ("signing", "hooks"),
    ];
    let changed = app
        .form(Some(&ada), &format!("{page}/change"), &change)
        .await;
    assert_eq!(
        changed.header("location"),
        Some(format!("{page}/settings?done=changed").as_str()),
        "{}",
        changed.text()
    );

    let row = app
        .db
        .query_one(
            "select name, url, max_in_flight, rate, ordered from subscriptions",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, &str>("name"), "renamed");
    assert_eq!(row.get::<_, &str>("url"), "http://127.0.0.1:9/?key=s3cret");
    assert_eq!(row.get::<_, i32>("max_in_flight"), 3);
    assert_eq!(row.get::<_, Option<f32>>("rate"), Some(2.5));
    assert!(row.get::<_, bool>("ordered"));

    let elsewhere = [("rate", ""), ("url", "http://127.0.0.1:9/new?key=s3cret")];
    app.form(Some(&ada), &format!("{page}/change"), &elsewhere)
        .await;
    let audit = app
        .get(As::Browser(&ada), "/audit?action=subscription.update")
        .await
        .text();
    assert!(
        audit.contains("http://127.0.0.1:9")
            && !audit.contains(":9/new")
            && !audit.contains("s3cret"),
        "{audit}"
    );
    let rate: Option<f32> = app
        .db
        .query_one("select rate from subscriptions", &[])
        .await
        .get(0);
    assert_eq!(rate, None);

    let wrong = app
        .form(Some(&ada), &format!("{page}/change"), &[("rate", "fast")])
        .await;
    assert!(
        wrong.status == 400 && wrong.text().contains("rate"),
        "{}",
        wrong.text()
    );
}

#[tokio::test]
async fn assets_are_immutable_under_their_content_hash() {
    let app = TestApp::open().await;

    let page = app.get(As::Nobody, "/login").await.text();
    let named: BTreeSet<&str> = page
        .split('"')
        .filter(|part| part.starts_with("/assets/"))
        .collect();
    for extension in [".css", ".js", ".svg"] {
        assert!(
            named.iter().any(|path| path.ends_with(extension)),
            "{named:?}"
        );
    }

    for path in &named {
        let asset = app.get(As::Nobody, path).await;
        assert_eq!(asset.status, 200, "{path}");
        assert!(
            asset
                .header("cache-control")
                .is_some_and(|value| value.contains("immutable")),
            "{path}"
        );
        assert!(
            !asset
                .text()
                .replace("http://www.w3.org/2000/svg", "")
                .contains("http"),
            "{path}"
        );
    }

    // The page may come from another build. Serve the current file, but do not let browsers cache
    // it.
    let other = app
        .get(As::Nobody, "/assets/style.0123456789abcdef.css")
        .await;
    assert_eq!(other.status, 200);
    assert_eq!(other.header("cache-control"), Some("no-cache"));

    for path in [
        "/assets/styles.css",
        "/assets/style.css.map",
        "/assets/style",
        "/assets/..css",
    ] {
        assert_eq!(app.get(As::Nobody, path).await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn all_scripts_are_modules_in_the_folder_of_this_build() {
    let app = TestApp::open().await;
    let page = app.get(As::Nobody, "/login").await.text();
    let folder = page
        .split('"')
        .find_map(|part| part.strip_suffix("/load.js"))
        .expect("the loader");

    let sources = concat!(env!("CARGO_MANIFEST_DIR"), "/assets/scripts");
    for entry in std::fs::read_dir(sources).expect("the scripts") {
        let file_name = entry.expect("a script").file_name();
        let name = file_name.to_string_lossy();
        let tag = format!(r#"<script type="module" src="{folder}/{name}">"#);
        assert!(
            name.starts_with('.') || page.contains(&tag),
            "assets.rs does not list {name}"
        );
    }

    let unknown_script = format!("{folder}/nothing.js");
    for path in [
        "/assets/0123456789abcdef/load.js",
        "/assets/load.js",
        unknown_script.as_str(),
    ] {
        let response = app.get(As::Nobody, path).await;
        assert_eq!(response.status, 404, "{path}");
        assert_eq!(response.header("cache-control"), Some("no-store"), "{path}");
    }
}

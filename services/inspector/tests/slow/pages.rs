//! Tests the pages: permissions, escaping of untrusted data, and where forms lead.

use crate::support::help::links;
use crate::support::test_app::{As, PASSWORD, TestApp};
use hooks_testkit::http::RawResponse;

fn session_cookie(response: &RawResponse) -> String {
    response
        .header("set-cookie")
        .expect("a cookie")
        .split(';')
        .next()
        .unwrap_or_default()
        .to_owned()
}

#[tokio::test]
async fn sign_in_redirects_only_within_the_inspector() {
    let app = TestApp::open().await;
    app.user("admin", "ada@example.com", &[]).await;

    let asked = app.get(As::Nobody, "/events?source=alpha").await;
    assert_eq!(asked.status, 303);
    assert_eq!(
        asked.header("location"),
        Some("/login?next=%2Fevents%3Fsource%3Dalpha")
    );

    for (next, leads) in [
        ("/events?source=alpha", "/events?source=alpha"),
        ("//evil.example/", "/"),
        ("https://evil.example/", "/"),
        ("/\\evil.example", "/"),
        ("/\t/evil.example", "/"),
    ] {
        let fields = [
            ("email", "ada@example.com"),
            ("password", PASSWORD),
            ("next", next),
        ];
        let response = app.form(None, "/login", &fields).await;
        assert_eq!(response.status, 303, "{next}");
        assert_eq!(response.header("location"), Some(leads), "{next}");
        assert!(session_cookie(&response).starts_with("hooks_session="));
    }

    let wrong = app
        .form(
            None,
            "/login",
            &[
                ("email", "ada@example.com"),
                ("password", "wrong"),
                ("next", "/x"),
            ],
        )
        .await;
    assert_eq!(wrong.status, 401);
    assert!(
        wrong.text().contains("Invalid email or password.") && wrong.header("set-cookie").is_none()
    );

    let elsewhere = [
        ("Content-Type", "application/x-www-form-urlencoded"),
        ("Origin", "https://evil.example"),
    ];
    let body = format!(
        "email=ada%40example.com&password={}",
        PASSWORD.replace(' ', "+")
    );
    let response = app
        .send(As::Nobody, "POST", "/login", &elsewhere, body.as_bytes())
        .await;
    assert_eq!(response.status, 403);
}

#[tokio::test]
async fn pages_stay_under_the_path_of_the_public_url() {
    let app = TestApp::open_with("public_url: https://example.com/hooks").await;
    app.user("admin", "ada@example.com", &[]).await;
    let get = async |path: &str| {
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: example.com\r\nAccept: text/html\r\n\r\n");
        hooks_testkit::http::exchange(app.address(), request.as_bytes()).await
    };

    assert_eq!(
        get("/events").await.header("location"),
        Some("/hooks/login?next=%2Fevents")
    );

    let page = get("/login").await.text();
    assert!(
        page.contains(r#"src="/hooks/assets/"#) && page.contains(r#"action="/hooks/login""#),
        "{page}"
    );
    assert!(!page.contains(r#"="/assets/"#), "{page}");

    let response = app.get(As::Nobody, "/login").await;
    assert!(!response.text().contains("/hooks/"), "not on loopback");
}

#[tokio::test]
async fn without_managed_sources_the_page_links_to_the_providers() {
    let app = TestApp::open_with("managed_sources: false").await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let page = app.get(As::Browser(&ada), "/sources?new").await.text();
    assert!(!page.contains("id=\"new-source\""), "{page}");

    let path = "/help/reference/providers";
    let guide = app.get(As::Browser(&ada), path).await.text();
    let headings: Vec<&str> = links(&page)
        .filter_map(|link| link.strip_prefix(path)?.strip_prefix('#'))
        .collect();
    assert!(headings.contains(&"clerk") && headings.contains(&"all-presets"));
    for heading in headings {
        assert!(guide.contains(&format!("id=\"{heading}\"")), "{heading}");
    }
}

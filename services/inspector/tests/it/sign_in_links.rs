//! Sign-in links of `hooksctl dev`: one test for each condition under which they work.

use crate::support::test_app::{As, Browser, PASSWORD, TestApp};
use hooks_core::ExposeSecret as _;
use hooks_inspector::app::Dependencies;
use hooks_inspector_api::dev::{DevSettings, SignInLinks};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::RawResponse;
use std::fs::File;
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

/// An inspector as `dev` starts it.
struct DevInspector {
    app: TestApp,
    links: SignInLinks,
    folder: TempDir,
}

impl DevInspector {
    async fn start() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let links = SignInLinks::in_folder(folder.path());
        let dev = DevSettings {
            in_compose: false,
            links: links.clone(),
            ingest_url: Some("http://localhost:7700".into()),
            subscribe_url: None,
        };
        let dependencies = Dependencies {
            dev: Some(dev),
            ..Dependencies::default()
        };

        let hosts = "inspector: {hosts: [hooks.example.com]}\n\
             sources:\n  alpha: {verifier: github}\n";
        Self {
            app: TestApp::with(TestDb::create().await, hosts, dependencies).await,
            links,
            folder,
        }
    }

    fn code(&self) -> String {
        self.links
            .create()
            .expect("a link")
            .expose_secret()
            .to_owned()
    }

    async fn open(&self, code: &str, headers: &[(&str, &str)]) -> RawResponse {
        self.app
            .send(
                As::Nobody,
                "GET",
                &format!("/enter?code={code}"),
                headers,
                b"",
            )
            .await
    }

    /// Presses the button, as a browser does on a page without referrers.
    async fn press(&self, code: &str, headers: &[(&str, &str)]) -> RawResponse {
        let browser = [
            ("Content-Type", "application/x-www-form-urlencoded"),
            ("Origin", "null"),
            ("Sec-Fetch-Site", "same-origin"),
        ];
        let body = format!("code={code}");
        self.app
            .send(
                As::Nobody,
                "POST",
                "/enter",
                &[&browser, headers].concat(),
                body.as_bytes(),
            )
            .await
    }

    /// Presses the button and returns the session.
    async fn enter(&self) -> Browser {
        let response = self.press(&self.code(), &[]).await;
        assert_eq!(response.status, 303, "{}", response.text());
        assert_eq!(
            response.header("location"),
            Some("/"),
            "{}",
            response.text()
        );

        let cookie = response
            .header("set-cookie")
            .and_then(|text| text.split(';').next())
            .expect("a cookie");
        let page = self
            .app
            .send(As::Nobody, "GET", "/me", &[("Cookie", cookie)], b"")
            .await
            .text();
        let after = page
            .split_once("name=\"csrf_token\" value=\"")
            .expect("a form")
            .1;
        let csrf = after.split('"').next().expect("a token").to_owned();

        Browser {
            cookie: cookie.to_owned(),
            csrf,
            user_id: uuid::Uuid::nil(),
        }
    }
}

#[tokio::test]
async fn link_shows_one_button_and_works_once() {
    let inspector = DevInspector::start().await;
    let code = inspector.code();

    for _ in 0..2 {
        let page = inspector.open(&code, &[]).await;
        assert_eq!(page.status, 200);
        assert_eq!(page.text().matches("<button").count(), 1, "{}", page.text());
        assert_eq!(
            page.header("set-cookie"),
            None,
            "opening the link does not use it"
        );
    }

    let (first, second) = tokio::join!(inspector.press(&code, &[]), inspector.press(&code, &[]));
    let mut responses = [first.status, second.status];
    responses.sort_unstable();
    assert_eq!(responses, [303, 410], "of two requests, one signs in");

    let page = inspector.open(&code, &[]).await;
    assert!(
        page.status == 410 && page.text().contains("hooksctl open"),
        "{}",
        page.text()
    );

    let audited = inspector.app.audited().await;
    assert!(
        audited.contains(&("session.create".into(), "rejected".into())),
        "{audited:?}"
    );
}

#[tokio::test]
async fn link_expires() {
    let inspector = DevInspector::start().await;
    let code = inspector.code();

    let entry = std::fs::read_dir(inspector.folder.path().join("links"))
        .expect("the links")
        .next();
    let file = File::open(entry.expect("one").expect("readable").path()).expect("the link");
    file.set_modified(SystemTime::now() - Duration::from_secs(601))
        .expect("set its time");

    assert_eq!(inspector.open(&code, &[]).await.status, 410);
    assert_eq!(inspector.press(&code, &[]).await.status, 410);
}

#[tokio::test]
async fn other_hosts_and_forwarded_requests_are_rejected() {
    let inspector = DevInspector::start().await;
    let code = inspector.code();

    for header in [
        ("Host", "hooks.example.com"),
        ("Forwarded", "for=203.0.113.9"),
        ("X-Forwarded-For", "203.0.113.9"),
        ("X-Forwarded-Proto", "https"),
        ("Via", "1.1 tunnel"),
    ] {
        let page = inspector.open(&code, &[header]).await;
        let pressed = inspector.press(&code, &[header]).await;
        assert_eq!(page.status, 403, "{header:?}");
        assert_eq!(pressed.status, 403, "{header:?}");
    }

    assert_eq!(
        inspector.press(&code, &[]).await.status,
        303,
        "the link is still good"
    );
}

#[tokio::test]
async fn other_sites_cannot_press_the_button() {
    let inspector = DevInspector::start().await;
    let code = inspector.code();
    let elsewhere = [
        ("Origin", "https://evil.example"),
        ("Sec-Fetch-Site", "cross-site"),
    ];
    let form = ("Content-Type", "application/x-www-form-urlencoded");
    let headers = [&elsewhere[..], &[form]].concat();
    let body = format!("code={code}");

    let response = inspector
        .app
        .send(As::Nobody, "POST", "/enter", &headers, body.as_bytes())
        .await;

    assert_eq!(response.status, 403, "{}", response.text());
}

#[tokio::test]
async fn link_is_never_sent_as_a_referrer() {
    let inspector = DevInspector::start().await;
    let code = inspector.code();

    for response in [
        inspector.open(&code, &[]).await,
        inspector.press(&code, &[]).await,
    ] {
        assert_eq!(response.header("referrer-policy"), Some("no-referrer"));
    }

    let response = inspector.app.get(As::Nobody, "/login").await;
    assert_eq!(response.header("referrer-policy"), Some("same-origin"));
}

#[tokio::test]
async fn inspector_that_dev_did_not_start_has_no_links() {
    let app = TestApp::open().await;
    let folder = tempfile::tempdir().expect("a folder");
    let code = SignInLinks::in_folder(folder.path())
        .create()
        .expect("a link");

    let path = format!("/enter?code={}", code.expose_secret());
    assert_eq!(app.get(As::Nobody, &path).await.status, 404);

    let body = [("code", code.expose_secret())];
    assert_eq!(app.form(None, "/enter", &body).await.status, 404);
}

#[tokio::test]
async fn first_link_creates_an_administrator_without_a_password() {
    let inspector = DevInspector::start().await;
    let app = &inspector.app;
    let response = app.get(As::Nobody, "/login").await;
    assert!(response.text().contains("hooksctl open"));

    let browser = inspector.enter().await;
    let me = app.get(As::Browser(&browser), "/api/me").await.json();
    assert_eq!(me["role"], "admin");
    assert_eq!(me["email"], "developer@localhost");

    for password in ["!", PASSWORD] {
        let response = app.try_sign_in("developer@localhost", password, &[]).await;
        assert_eq!(response.status, 401, "{password:?}");
    }

    let account = app.get(As::Browser(&browser), "/me").await.text();
    assert!(
        account.contains("new_password") && !account.contains("current_password"),
        "{account}"
    );

    let set = app
        .form(
            Some(&browser),
            "/me/password",
            &[("new_password", PASSWORD)],
        )
        .await;
    assert_eq!(set.status, 303, "{}", set.text());
    app.sign_in("developer@localhost").await;

    // From now on, the password is needed to change it.
    let again = app
        .form(
            Some(&browser),
            "/me/password",
            &[("new_password", "another good one")],
        )
        .await;
    assert_eq!(again.status, 401);

    let response = app.get(As::Browser(&browser), "/me").await;
    assert!(response.text().contains("current_password"));
}

#[tokio::test]
async fn later_links_sign_in_as_the_first_administrator() {
    let inspector = DevInspector::start().await;
    let ada = inspector.app.user("admin", "ada@example.com", &[]).await;
    inspector.app.user("admin", "bob@example.com", &[]).await;

    let browser = inspector.enter().await;
    let me = inspector
        .app
        .get(As::Browser(&browser), "/api/me")
        .await
        .json();
    assert_eq!(me["email"], "ada@example.com");

    let response = inspector
        .press(&inspector.code(), &[("Cookie", &ada.cookie)])
        .await;
    assert_eq!(response.status, 303);
    assert_eq!(
        inspector.app.get(As::Browser(&ada), "/api/me").await.status,
        401,
        "its session has ended"
    );
}

async fn url(app: &TestApp, token: &str, source: &str) -> serde_json::Value {
    let path = format!("/api/sources/{source}");
    app.get(As::Token(token), &path).await.json()["url"].clone()
}

#[tokio::test]
async fn sources_have_the_address_on_this_machine() {
    let inspector = DevInspector::start().await;
    let app = &inspector.app;
    let admin = inspector.app.admin_token().await;

    assert_eq!(
        url(app, &admin, "alpha").await,
        "http://localhost:7700/ingest/alpha"
    );
}

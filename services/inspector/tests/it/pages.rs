//! Tests the pages: permissions, escaping of untrusted data, and where forms lead.

use crate::support::test_app::{As, Browser, PASSWORD, Stored, TestApp};
use hooks_testkit::http::RawResponse;
use std::collections::HashSet;

const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";
const EVIL: &str = "<script>alert(1)</script><img src=x onerror=alert(2)>\"'><svg/onload=alert(3)>";
const EVIL_ADDRESS: &str = "ada'`{}@example.com";
const EVIL_NAME: &str = "X-<script>alert(1)</script>";

/// Asserts that a page has no injected or inline code, and a policy that would block it.
fn assert_safe(page: &RawResponse) {
    let text = page.text();
    assert!(
        !text.contains("<script>alert")
            && !text.contains("<img src=x")
            && !text.contains("<svg/onload"),
        "{text}"
    );
    assert!(
        !text.contains("style=\"") && !text.contains("onclick"),
        "{text}"
    );

    let policy = page.header("content-security-policy").expect("a policy");
    assert!(
        policy.contains("script-src 'self'") && !policy.contains("unsafe"),
        "{policy}"
    );
}

fn assert_tags_are_closed(path: &str, page: &str) {
    // `<track` is counted as `<tr`, and has no end tag.
    let tolerance = page.matches("<track").count();

    for tag in ["table", "form", "div", "main", "nav", "tr", "td"] {
        let opened = page.matches(&format!("<{tag}")).count();
        let closed = page.matches(&format!("</{tag}>")).count();
        assert!(
            opened.abs_diff(closed) <= tolerance,
            "{path}: {opened} <{tag}> and {closed} ends"
        );
    }
}

/// Scripts and labels find an element by its id, and would get the wrong one of two.
fn assert_ids_are_unique(path: &str, page: &str) {
    let mut seen = HashSet::new();
    for rest in page.split(" id=\"").skip(1) {
        let (id, _) = rest.split_once('"').expect("a closing quote");
        assert!(seen.insert(id), "{path}: two elements have the id {id}");
    }
}

#[tokio::test]
async fn every_page_opens_for_an_administrator_and_is_well_formed() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let event = Stored {
        kind: Some("push"),
        body: b"{\"a\":1}",
        ..Stored::default()
    };
    app.store("alpha", "1 hour", &[event; 3]).await;

    let created = app
        .form(
            Some(&ada),
            "/subscriptions",
            &[
                ("source", "alpha"),
                ("url", "http://127.0.0.1:9/?key=s3cret"),
                ("name", "ci"),
            ],
        )
        .await;
    assert!(created.text().contains("whsec_"), "{}", created.text());
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let test = app
        .form(Some(&ada), &format!("/subscriptions/{id}/test"), &[])
        .await;
    let delivery = test.header("location").expect("a place").to_owned();

    let paths = [
        "/",
        "/?span=day",
        "/?span=week",
        "/help",
        "/events",
        "/events?q=a%3D1",
        "/events?q=%3D",
        "/events?q=a+or+b",
        "/events?state=failures",
        "/events?q=x&from=2026-05-09T14:00",
        "/events?last=15m&source=alpha",
        "/events?last=never",
        "/events/alpha/1",
        "/events/alpha/1?view=hex",
        "/events/alpha/1?tab=headers&state=failures",
        "/events/alpha/1?view=curl",
        "/events/alpha/1/replay",
        "/events/alpha/2/compare",
        "/events/replay?id=alpha/1&id=alpha/2",
        "/deliveries/retry",
        "/deliveries/cancel",
        "/events?state=waiting",
        "/events?q=x&counts=1",
        "/events/alpha/1?tab=deliveries",
        &format!("/events?subscription={id}"),
        &delivery,
        "/sources",
        "/sources/alpha",
        "/sources/alpha?span=hour",
        "/sources?new",
        "/sources?new=1&verifier=square&name=shop",
        "/sources/alpha/setup",
        "/rejected",
        "/rejected?source=alpha",
        "/subscriptions",
        "/subscriptions/new",
        "/subscriptions?alerts",
        &format!("/subscriptions/{id}"),
        &format!("/subscriptions/{id}/settings"),
        "/tokens",
        "/tokens?new",
        "/users",
        "/users?new",
        "/audit",
        "/me",
        "/me?new",
        "/device",
        "/device?user_code=AAAA-AAAA",
        "/login",
        "/signup?code=x",
    ];

    for path in paths {
        let page = app.get(As::Browser(&ada), path).await;

        let expected = if path == "/login" { 303 } else { 200 };
        assert_eq!(page.status, expected, "{path}: {}", page.text());
        assert_safe(&page);
        assert!(!page.text().contains("s3cret"), "{path}");
        assert_tags_are_closed(path, &page.text());
        assert_ids_are_unique(path, &page.text());
    }
}

/// Stores five events of `alpha` that carry scripts: as text, JSON, binary data, a form and SVG.
async fn store_hostile_events(app: &TestApp) {
    let json = format!("{{\"x\":{}}}", serde_json::Value::from(EVIL));
    let headers = [
        ("X-Evil", EVIL),
        (EVIL_NAME, "1"),
        ("Content-Type", "text/html"),
    ];
    for body in [
        EVIL.as_bytes(),
        json.as_bytes(),
        b"\x00\x01<script>alert(1)</script>",
    ] {
        app.store(
            "alpha",
            "1 hour",
            &[Stored {
                id: Some(EVIL),
                kind: Some(EVIL),
                headers: &headers,
                body,
            }],
        )
        .await;
    }

    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    let svg = [("Content-Type", "image/svg+xml")];
    let encoded = format!(
        "{}={}",
        "%3Cscript%3Ealert(1)%3C/script%3E", "%3Cimg%20src=x%20onerror=alert(2)%3E"
    );
    app.store(
        "alpha",
        "1 hour",
        &[Stored {
            headers: &form,
            body: encoded.as_bytes(),
            ..Stored::default()
        }],
    )
    .await;
    app.store(
        "alpha",
        "1 hour",
        &[Stored {
            headers: &svg,
            body: b"<svg xmlns='http://www.w3.org/2000/svg' onload='alert(1)'/>",
            ..Stored::default()
        }],
    )
    .await;
}

#[tokio::test]
async fn hostile_event_data_never_runs_as_script() {
    let app = TestApp::open().await;
    let ada = app.user("admin", EVIL_ADDRESS, &[]).await;
    store_hostile_events(&app).await;

    for n in 1..=5 {
        for view in [
            "",
            "?tab=headers",
            "?view=text",
            "?view=curl",
            "/compare?with=1",
        ] {
            assert_safe(
                &app.get(As::Browser(&ada), &format!("/events/alpha/{n}{view}"))
                    .await,
            );
        }

        let raw = app
            .get(
                As::Browser(&ada),
                &format!("/events/alpha/{n}/body?inline=1"),
            )
            .await;
        assert_eq!(
            raw.header("content-type"),
            Some("application/octet-stream"),
            "{n}"
        );
        assert_eq!(raw.header("x-content-type-options"), Some("nosniff"));
        assert!(
            raw.header("content-security-policy")
                .is_some_and(|policy| policy.contains("sandbox"))
        );
    }

    assert_safe(&app.get(As::Browser(&ada), "/events").await);

    let query = EVIL
        .bytes()
        .map(|byte| format!("%{byte:02X}"))
        .collect::<String>();
    for path in [
        "/events?q=",
        "/events?source=",
        "/audit?actor=",
        "/audit?action=",
        "/rejected?source=",
        "/sources?new=1&name=",
        "/sources?new=1&verifier=",
        "/subscriptions/new?url=",
        "/subscriptions/new?where=",
        "/subscriptions/new?where=type%3D",
        "/login?next=",
        "/signup?code=",
        "/device?user_code=",
        "/?done=",
        "/?done=replayed&n=",
        "/events?last=",
        "/events?from=",
        "/events/alpha/1?view=",
        "/events/alpha/1?q=",
        "/events/alpha/1/compare?with=",
        "/events/replay?id=",
    ] {
        assert_safe(&app.get(As::Browser(&ada), &format!("{path}{query}")).await);
        if path.starts_with("/login") || path.starts_with("/signup") {
            assert_safe(&app.get(As::Nobody, &format!("{path}{query}")).await);
        }
    }

    let accept = [("Accept", "text/html")];
    assert_safe(
        &app.send(As::Nobody, "GET", &format!("/{query}"), &accept, b"")
            .await,
    );
}

#[tokio::test]
async fn invited_member_signs_up_and_sees_only_their_source() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let event = Stored {
        kind: Some("seen"),
        body: b"{}",
        ..Stored::default()
    };
    app.store("alpha", "1 hour", &[event]).await;
    app.store(
        "beta",
        "1 hour",
        &[Stored {
            kind: Some("unseen"),
            ..event
        }],
    )
    .await;

    let invite = app
        .form(
            Some(&ada),
            "/users/invites",
            &[("role", "member"), ("scopes", "alpha")],
        )
        .await;
    let text = invite.text();
    let code = text
        .split("/signup?code=")
        .nth(1)
        .and_then(|rest| rest.split('<').next())
        .expect("a link");

    let fields = [
        ("code", code),
        ("email", "mem@example.com"),
        ("name", "Mem"),
        ("password", "short"),
    ];
    assert_eq!(app.form(None, "/signup", &fields).await.status, 400);

    let fields = [
        ("code", code),
        ("email", "mem@example.com"),
        ("name", "Mem"),
        ("password", PASSWORD),
    ];
    let joined = app.form(None, "/signup", &fields).await;
    assert_eq!(joined.status, 303, "{}", joined.text());
    assert_eq!(joined.header("location"), Some("/"), "{}", joined.text());

    let member = app.sign_in("mem@example.com").await;
    let list = app.get(As::Browser(&member), "/events").await.text();
    assert!(list.contains("seen") && !list.contains("unseen"), "{list}");
    assert!(
        !list.contains("/tokens") && !list.contains("/audit"),
        "{list}"
    );

    for path in ["/tokens", "/users", "/audit"] {
        assert_eq!(
            app.get(As::Browser(&member), path).await.status,
            403,
            "{path}"
        );
    }
    assert_eq!(
        app.get(As::Browser(&member), "/events/beta/1").await.status,
        404
    );
}

/// Submits a form that must succeed, and returns where it redirects.
async fn submit(app: &TestApp, browser: &Browser, path: &str, fields: &[(&str, &str)]) -> String {
    let response = app.form(Some(browser), path, fields).await;
    assert_eq!(response.status, 303, "{path}: {}", response.text());
    response.header("location").unwrap_or_default().to_owned()
}

/// Creates, pauses and resumes a subscription, retries its delivery, and deletes it.
async fn use_subscription_forms(app: &TestApp, ada: &Browser) {
    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", "p"),
    ];
    app.form(Some(ada), "/subscriptions", &fields).await;
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);

    let location = submit(app, ada, &format!("/subscriptions/{id}/pause"), &[]).await;
    assert_eq!(location, format!("/subscriptions/{id}?done=paused"));
    let location = submit(app, ada, &format!("/subscriptions/{id}/resume"), &[]).await;
    assert_eq!(location, format!("/subscriptions/{id}?done=resumed"));

    submit(app, ada, "/events/alpha/1/replay", &[("to", "all")]).await;
    let fail =
        "update deliveries set state = 'failed', failure = 'exhausted', completed_at = now()";
    app.db.execute(fail, &[]).await;
    let plan_path = format!("/deliveries/retry?subscription={id}");
    let plan = app.get(As::Browser(ada), &plan_path).await;
    assert!(
        plan.status == 200 && plan.text().contains("Retry 1 delivery"),
        "{}",
        plan.text()
    );

    let fields = [("subscription", id.as_str()), ("all", "1")];
    let location = submit(app, ada, "/deliveries/retry", &fields).await;
    let outcome = format!("/events?subscription={id}&state=failures&retried=");
    assert!(location.starts_with(&outcome), "{location}");
    let delivery = app.db.query_one("select state from deliveries", &[]).await;
    assert_eq!(delivery.get::<_, &str>("state"), "pending");

    let location = submit(app, ada, &format!("/subscriptions/{id}/delete"), &[]).await;
    assert_eq!(location, "/subscriptions?done=deleted");
}

#[tokio::test]
async fn forms_work_and_require_the_csrf_token() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 2])
        .await;

    assert_eq!(
        submit(&app, &ada, "/events/alpha/1/replay", &[("to", "listeners")]).await,
        "/events/alpha/1?done=replayed"
    );

    let token = app
        .form(
            Some(&ada),
            "/tokens",
            &[
                ("name", "ci"),
                ("scopes", "alpha"),
                ("kind", "listener"),
                ("days", "7"),
            ],
        )
        .await;
    assert!(token.text().contains("hk_"), "{}", token.text());
    let id: uuid::Uuid = app
        .db
        .query_one("select id from tokens where name = 'ci'", &[])
        .await
        .get(0);
    assert_eq!(
        submit(&app, &ada, &format!("/tokens/{id}/revoke"), &[]).await,
        "/tokens?done=revoked"
    );

    use_subscription_forms(&app, &ada).await;

    let forged = Browser {
        csrf: "x".into(),
        ..ada.clone()
    };
    let response = app
        .form(
            Some(&forged),
            "/tokens",
            &[("name", "n"), ("scopes", "alpha")],
        )
        .await;
    assert_eq!(response.status, 403);

    let long = "x".repeat(70_000);
    let response = app
        .form(
            Some(&ada),
            "/tokens",
            &[("name", &long), ("scopes", "alpha")],
        )
        .await;
    assert_eq!(response.status, 413);

    let out = app.form(Some(&ada), "/logout", &[]).await;
    assert_eq!(out.status, 303);
    assert_eq!(out.header("location"), Some("/login"));
    assert_eq!(app.get(As::Nobody, "/logout").await.status, 405);
}

#[tokio::test]
async fn pairing_is_approved_on_the_page() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let started = app
        .call(
            As::Nobody,
            "POST",
            "/api/auth/device/start",
            serde_json::json!({"scopes": ["alpha", "account"]}),
        )
        .await
        .json();
    let code = started["user_code"].as_str().expect("a code");

    let page = app
        .get(
            As::Browser(&ada),
            &format!("/device?user_code={}", code.to_lowercase()),
        )
        .await
        .text();
    assert!(
        page.contains(code) && page.contains("value=\"alpha\"") && page.contains("127.0.0.1"),
        "{page}"
    );

    // Without any selected scope, nothing is granted.
    let none = [
        ("user_code", code),
        ("password", PASSWORD),
        ("action", "approve"),
    ];
    assert_eq!(app.form(Some(&ada), "/device", &none).await.status, 400);

    let some = [
        ("user_code", code),
        ("password", PASSWORD),
        ("action", "approve"),
        ("granted_scopes", "alpha"),
    ];
    let response = app.form(Some(&ada), "/device", &some).await;
    assert_eq!(response.header("location"), Some("/device?done=approved"));

    let polled = app
        .call(
            As::Nobody,
            "POST",
            "/api/auth/device/poll",
            serde_json::json!({"device_code": started["device_code"]}),
        )
        .await;
    assert_eq!(polled.json()["scopes"], serde_json::json!(["alpha"]));
}

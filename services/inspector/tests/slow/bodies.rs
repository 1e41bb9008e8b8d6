//! Request bodies may only contain the members that the API description lists.

use crate::support::test_app::{As, Browser, Stored, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_inspector::http::openapi::{DEFAULT_SERVER, text};
use hooks_inspector::http::route::Route;
use hooks_inspector::routes::table;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, request};
use serde_json::{Value, json};
use std::time::Duration;

/// The schema of a route's body; null if it takes none.
fn body_schema(document: &Value, route: &Route) -> Value {
    let operation = &document["paths"][route.path][route.method.as_str().to_lowercase()];
    let reference = &operation["requestBody"]["content"]["application/json"]["schema"]["$ref"];
    let name = reference
        .as_str()
        .and_then(|reference| reference.strip_prefix("#/components/schemas/"));
    name.map(|name| document["components"]["schemas"][name].clone())
        .unwrap_or_default()
}

/// Sends an unknown member. Returns what is wrong with the response, if anything.
async fn unknown_member_error(
    app: &TestApp,
    admin: &Browser,
    route: &Route,
    schema: &Value,
) -> Option<String> {
    let nil = uuid::Uuid::nil().to_string();
    let path = ["{id}", "{code}"]
        .iter()
        .fold(route.path.to_owned(), |path, part| path.replace(part, &nil));
    let path = path.replace("{source}", "alpha").replace("{sequence}", "1");

    let mut body = json!({"no_such_member": 1});
    // Without these two members, the request would be rejected because they are missing.
    if route.path == "/api/subscriptions" {
        body["source"] = json!("alpha");
        body["url"] = json!("https://example.com/");
    }

    let response = app
        .call(As::Browser(admin), route.method.as_str(), &path, body)
        .await;

    let message = response.json()["error"]["message"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let mut known_members = schema["properties"]
        .as_object()
        .into_iter()
        .flat_map(|all| all.keys());
    let is_rejected =
        response.status == 400 && message.starts_with("no_such_member: is not a member");
    let lists_known_members = known_members.all(|name| message.contains(name.as_str()));
    let schema_is_closed = schema.is_null() || schema["additionalProperties"] == json!(false);
    if is_rejected && lists_known_members && schema_is_closed {
        return None;
    }

    Some(format!(
        "{} {path}: {} {message}; {schema}",
        route.method.as_str(),
        response.status
    ))
}

#[tokio::test]
async fn unknown_body_member_is_rejected_and_the_known_ones_are_listed() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let document: Value =
        serde_json::from_str(&text(table(), DEFAULT_SERVER)).expect("a description");

    let mut errors = Vec::new();
    for route in table()
        .iter()
        .filter(|route| !route.is_page() && route.changes())
    {
        let schema = body_schema(&document, route);
        errors.extend(unknown_member_error(&app, &admin, route, &schema).await);
    }

    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[tokio::test]
async fn body_is_optional_exactly_where_the_description_says_so() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    let nil = uuid::Uuid::nil().to_string();

    for route in table() {
        let Some(body) = &route.operation.body else {
            continue;
        };
        let path = route
            .path
            .replace("{id}", &nil)
            .replace("{source}", "alpha")
            .replace("{sequence}", "1");
        let response = app
            .call(
                As::Browser(&admin),
                route.method.as_str(),
                &path,
                Value::Null,
            )
            .await;

        assert_eq!(
            response.status == 400,
            body.is_required,
            "{path}: {}",
            response.text()
        );
    }
}

/// A name with bidirectional or terminal control characters can look like another one in a list.
#[tokio::test]
async fn names_with_invisible_or_control_characters_are_rejected() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 minute", &[Stored::default()]).await;

    let url = "https://example.com/";
    let subscription = json!({"source": "alpha", "url": url, "name": "receiver"});
    let created = app
        .call(
            As::Browser(&admin),
            "POST",
            "/api/subscriptions",
            subscription,
        )
        .await
        .json();
    let subscription = format!(
        "/api/subscriptions/{}",
        created["id"].as_str().expect("an id")
    );
    let user = format!("/api/users/{}", admin.user_id);

    for odd in [
        "a\u{202e}gnp",
        "a\u{2066}",
        "a\u{200b}",
        "a\nb",
        "a\u{1b}[2J",
    ] {
        for (method, path, body, field) in [
            (
                "POST",
                "/api/tokens",
                json!({"name": odd, "scopes": ["alpha"]}),
                "name",
            ),
            (
                "POST",
                "/api/me/tokens",
                json!({"name": odd, "scopes": ["account"]}),
                "name",
            ),
            ("PATCH", "/api/me", json!({"name": odd}), "name"),
            ("PATCH", &user, json!({"name": odd}), "name"),
            (
                "POST",
                "/api/subscriptions",
                json!({"source": "alpha", "url": url, "name": odd}),
                "name",
            ),
            ("PATCH", &subscription, json!({"name": odd}), "name"),
            (
                "POST",
                &format!("{subscription}/pause"),
                json!({"reason": odd}),
                "reason",
            ),
        ] {
            let response = app.call(As::Browser(&admin), method, path, body).await;

            let message = response.json()["error"]["message"]
                .as_str()
                .unwrap_or_default()
                .to_owned();
            assert!(
                response.status == 400 && message.starts_with(field) && message.contains("U+"),
                "{method} {path}: {message}"
            );
        }
    }
}

#[tokio::test]
async fn out_of_range_durations_are_rejected_instead_of_adjusted() {
    let app = TestApp::open().await;
    let admin = app.user("admin", "ada@example.com", &[]).await;

    for seconds in [0, -1] {
        for (path, body, field) in [
            (
                "/api/tokens",
                json!({"name": "a", "scopes": ["alpha"], "expires_in_seconds": seconds}),
                "expires_in_seconds: ",
            ),
            (
                "/api/me/tokens",
                json!({"name": "a", "scopes": ["account"], "expires_in_seconds": seconds}),
                "expires_in_seconds: ",
            ),
            (
                "/api/invites",
                json!({"role": "member", "ttl_seconds": seconds}),
                "ttl_seconds: ",
            ),
        ] {
            let response = app.call(As::Browser(&admin), "POST", path, body).await;
            assert_eq!(response.status, 400, "{path}: {}", response.text());
            assert!(
                response.text().contains(field),
                "{path}: {}",
                response.text()
            );
        }
    }

    // `admin` is a role here. As a scope of a member it would mean nothing.
    let input = json!({"role": "member", "sources": ["admin"]});
    let response = app
        .call(As::Browser(&admin), "POST", "/api/invites", input)
        .await;
    assert!(
        response.status == 400 && response.text().contains("sources: "),
        "{}",
        response.text()
    );

    // Unknown sources are allowed, because they may be added later, but reported, because the name
    // may be misspelt.
    let input = json!({"role": "member", "sources": ["alpha", "alhpa"]});
    let created = app
        .call(As::Browser(&admin), "POST", "/api/invites", input)
        .await
        .json();
    assert_eq!(created["unknown_sources"], json!(["alhpa"]), "{created}");

    app.store("alpha", "1 minute", &[Stored::default()]).await;
    let input = json!({"source": "alpha", "url": "https://example.com/", "name": "receiver"});
    let created = app
        .call(As::Browser(&admin), "POST", "/api/subscriptions", input)
        .await
        .json();
    let rotate = format!(
        "/api/subscriptions/{}/rotate-secret",
        created["id"].as_str().expect("an id")
    );
    for (seconds, status) in [(2_592_000, 200), (2_592_001, 400)] {
        let input = json!({"overlap_seconds": seconds});
        let response = app.call(As::Browser(&admin), "POST", &rotate, input).await;
        assert_eq!(response.status, status, "{}", response.text());
    }

    // Null and a missing member mean the same.
    for body in [
        json!({"name": "a", "scopes": ["account"], "expires_in_seconds": null}),
        json!({"name": "a", "scopes": ["account"]}),
    ] {
        let response = app
            .call(As::Browser(&admin), "POST", "/api/me/tokens", body)
            .await;
        assert_eq!(response.status, 201, "{}", response.text());
        assert_eq!(
            response.json().get("expires_at"),
            None,
            "{}",
            response.text()
        );
    }
}

#[tokio::test]
async fn slow_body_gets_408_and_closes_the_connection() {
    let dependencies = Dependencies {
        body_time: Duration::from_millis(300),
        ..Dependencies::default()
    };
    let app = TestApp::with(TestDb::create().await, "", dependencies).await;

    let host = app.address().to_string();
    let head = [
        ("Host", host.as_str()),
        ("Content-Type", "application/json"),
    ];
    let whole = request(
        "POST",
        "/api/auth/device/poll",
        &head,
        b"{\"device_code\": \"a\"}",
    );

    let mut connection = RawConnection::connect(app.address()).await;
    connection
        .send(&whole[..whole.len() - 1])
        .await
        .expect("all but one byte are sent");
    let response = connection.recv().await.expect("a response");

    assert_eq!(response.status, 408, "{}", response.text());
    assert_eq!(
        response.json()["error"]["code"],
        "slow_body",
        "{}",
        response.text()
    );
    assert!(
        connection.closed_within(Duration::from_secs(20)).await,
        "the connection is closed because the rest of the body is not read"
    );
}

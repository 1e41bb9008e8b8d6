//! Tests the search for bare values, its index, and completions.

use crate::support::events::all;
use crate::support::search::{SOURCES, search, store};
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

async fn completions(app: &TestApp, caller: As<'_>, query: &str) -> Vec<String> {
    let response = app
        .get(caller, &format!("/api/events/completions?{query}"))
        .await;
    assert_eq!(response.status, 200, "{}", response.text());

    let json = response.json();
    let items = json["items"].as_array().expect("a list").iter();
    items
        .map(|item| item["text"].as_str().expect("a text").to_owned())
        .collect()
}

#[tokio::test]
async fn bare_value_is_found_in_every_part_of_an_event() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    let none = Stored::default();
    let events = [
        Stored {
            id: Some("wanted"),
            ..none
        },
        Stored {
            kind: Some("wanted"),
            ..none
        },
        Stored {
            headers: &[("X-Customer", "wanted")],
            ..none
        },
        Stored {
            body: br#"{"a": [{"b": "want\u0065d", "price": 25.50}]}"#,
            ..none
        },
        Stored {
            headers: &form,
            body: b"a=wanted&b=ada%40example.com",
            ..none
        },
        Stored {
            body: br#"{"wanted": "unwanted"}"#,
            ..none
        },
    ];
    app.store("alpha", "1 hour", &events).await;
    app.indexed().await;

    assert_eq!(search(&app, &admin, "wanted").await, [1, 2, 3, 4, 5]);
    assert_eq!(search(&app, &admin, "25.50").await, [4]);
    assert_eq!(search(&app, &admin, "ada@example.com a=wanted").await, [5]);
    assert_eq!(
        all(&app, &admin, "/api/events?type=wanted").await.len(),
        2,
        "only ids and types"
    );
}

#[tokio::test]
async fn credentials_are_neither_found_nor_completed() {
    let app = TestApp::open_with(SOURCES).await;
    let admin = app.admin_token().await;
    let headers = [
        ("X-Passphrase", "in-header"),
        ("Authorization", "in-authorization"),
        ("X-Shown", "shown"),
    ];
    let body = br#"{"password": "in-body", "tokens": {"in-name": "in-object"}, "user": "shown"}"#;
    app.store(
        "alpha",
        "1 hour",
        &[Stored {
            headers: &headers,
            body,
            ..Stored::default()
        }],
    )
    .await;
    store(
        &app,
        "beta",
        "1 hour",
        &[json!({"value": [{"clientState": "of-graph", "id": "shown"}]})],
    )
    .await;
    app.indexed().await;

    assert_eq!(search(&app, &admin, "shown").await, [1, 1]);
    for credential in [
        "in-header",
        "in-authorization",
        "s3cret",
        "in-body",
        "in-object",
        "of-graph",
    ] {
        assert_eq!(
            search(&app, &admin, credential).await,
            [0; 0],
            "{credential}"
        );
    }

    assert_eq!(
        completions(&app, As::Token(&admin), "").await,
        ["query.n", "body.user", "body.value.id", "headers.x-shown"]
    );
}

#[tokio::test]
async fn types_and_fields_of_visible_sources_are_completed() {
    let app = TestApp::open().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    let admin = app.admin_token().await;

    let event = |kind, body| Stored {
        kind: Some(kind),
        body,
        ..Stored::default()
    };
    let paid = br#"{"invoice": {"id": "in_1", "lines": [{"sku": 1}], "a b": 1}}"#;
    app.store("alpha", "2 days", &[event("invoice.paid", paid)])
        .await;
    app.store("alpha", "1 hour", &[event("ping, invoice sent", b"{}")])
        .await;
    let wide: Value = (0..50)
        .map(|n| (format!("field{n}"), Value::from(n)))
        .collect();
    let wide = wide.to_string();
    app.store(
        "beta",
        "1 hour",
        &[event("invoice.hidden", wide.as_bytes())],
    )
    .await;

    assert_eq!(
        completions(&app, As::Browser(&member), "prefix=INV").await,
        [
            "type=invoice.paid",
            "type=\"invoice sent\"",
            "body.invoice.id",
            "body.invoice.lines.sku"
        ]
    );
    assert_eq!(
        completions(&app, As::Browser(&member), "prefix=type%3Dp").await,
        ["type=ping"]
    );
    assert_eq!(
        completions(&app, As::Browser(&member), "source=beta").await,
        [""; 0]
    );
    assert_eq!(
        completions(&app, As::Browser(&member), "prefix=in_1").await,
        [""; 0]
    );
    assert_eq!(
        completions(&app, As::Token(&admin), "source=beta&prefix=inv").await,
        ["type=invoice.hidden"]
    );
    assert_eq!(
        completions(&app, As::Token(&admin), "prefix=field")
            .await
            .len(),
        20
    );
}

#[tokio::test]
async fn erased_event_is_neither_found_nor_completed() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let event = |kind| Stored {
        kind: Some(kind),
        body: br#"{"to": "ada"}"#,
        ..Stored::default()
    };
    app.store("alpha", "1 hour", &[event("first"), event("second")])
        .await;
    app.indexed().await;

    app.db
        .query(
            "select erase_events(array['alpha'], array[1]::bigint[])",
            &[],
        )
        .await;

    assert_eq!(search(&app, &admin, "ada").await, [2]);
    for text in ["first", "type=first", "!body.to?"] {
        assert_eq!(search(&app, &admin, text).await, [0; 0], "{text}");
    }
    assert_eq!(
        completions(&app, As::Token(&admin), "prefix=type").await,
        ["type=second"]
    );
}

//! Tests the sections of the subscription forms for headers, authorization and certificates, and
//! what members see.

use crate::event_pages::{assert_order, deliver, open, page_text, subscribe};
use crate::test_app::{As, Browser, TestApp};
use serde_json::{Value, json};

const NEW: [(&str, &str); 3] = [
    ("source", "alpha"),
    ("url", "http://127.0.0.1:9/MY.T0K3N-path"),
    ("name", "shop"),
];
const CREDENTIALS: [(&str, &str); 4] = [
    ("headers", "X-Api-Key: hunter2\r\nX-Tenant: hunter2:eu\r\n"),
    ("basic_auth.username", "relay"),
    ("basic_auth.password", "hunter2"),
    ("preserve_path", "true"),
];

async fn create(app: &TestApp, ada: &Browser) -> String {
    let created = app
        .form(Some(ada), "/push", &[&NEW[..], &CREDENTIALS].concat())
        .await;
    assert!(
        created.status == 200 && !created.text().contains("hunter2"),
        "{}",
        created.text()
    );

    app.db
        .query_one("select id from push_subscriptions", &[])
        .await
        .get(0)
}

async fn settings(app: &TestApp, ada: &Browser, id: &str) -> Value {
    app.get(As::Browser(ada), &format!("/api/push-subscriptions/{id}"))
        .await
        .json()
}

/// Submits the settings form, and returns the settings afterwards.
async fn change(app: &TestApp, ada: &Browser, id: &str, fields: &[(&str, &str)]) -> Value {
    let response = app
        .form(Some(ada), &format!("/push/{id}/change"), fields)
        .await;
    assert_eq!(response.status, 303, "{}", response.text());

    settings(app, ada, id).await
}

#[tokio::test]
async fn form_keeps_replaces_and_removes_credentials() {
    let (app, ada) = open(&["a"]).await;
    let id = create(&app, &ada).await;

    let page = app
        .get(As::Browser(&ada), &format!("/push/{id}/settings"))
        .await
        .text();
    assert!(
        page.contains("X-Api-Key: ***\nX-Tenant: ***") && !page.contains("hunter2"),
        "{page}"
    );

    let kept = change(
        &app,
        &ada,
        &id,
        &[
            ("headers", "X-Tenant: ***"),
            ("basic_auth.username", "other"),
            ("basic_auth.password", "***"),
        ],
    )
    .await;
    assert_eq!(kept["headers"], json!({"X-Tenant": "***"}));
    assert_eq!(
        kept["basic_auth"],
        json!({"username": "other", "password": "***"})
    );
    assert_eq!(kept["preserve_path"], true);

    let replaced = change(
        &app,
        &ada,
        &id,
        &[
            ("headers", ""),
            ("remove.basic_auth", "true"),
            ("oauth2.token_url", "http://127.0.0.1:9/token"),
            ("oauth2.client_id", "relay"),
            ("oauth2.client_secret", "hunter2"),
            ("oauth2.scopes", "read write"),
            ("oauth2.params", "audience=a=b"),
            ("oauth2.client_auth", ""),
        ],
    )
    .await;
    assert_eq!(replaced["encrypted_names"], json!(["oauth2"]));
    assert_eq!(replaced["oauth2"]["scopes"], json!(["read", "write"]));
    assert_eq!(replaced["oauth2"]["params"], json!({"audience": "***"}));

    let elsewhere = [
        ("url", "http://127.0.0.1:10/"),
        ("oauth2.client_secret", "***"),
    ];
    let rejected = app
        .form(Some(&ada), &format!("/push/{id}/change"), &elsewhere)
        .await;
    assert_eq!(
        rejected.status,
        400,
        "a new origin requires the secret again: {}",
        rejected.text()
    );
}

#[tokio::test]
async fn form_that_is_shown_again_repeats_no_secret() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let fields = [
        ("source", "alpha"),
        ("url", "https://relay:hunter2@example.com/"),
        ("basic_auth.username", "typed name"),
        ("basic_auth.password", "hunter2"),
        (
            "oauth2.token_url",
            "https://relay:hunter2@example.com/token",
        ),
        ("oauth2.client_secret", "hunter2"),
        (
            "oauth2.params",
            "client_secret=hunter2\r\nassertion=hunter2",
        ),
        ("tls.cert", "-----BEGIN PRIVATE KEY-----\r\nhunter2"),
        ("tls.key", "hunter2"),
    ];

    for path in [
        "/push".to_owned(),
        format!("/push/{id}/change"),
        format!("/push/{id}/try"),
    ] {
        for headers in [
            "X-Api-Key: hunter2",
            "X-Api-Key: a\r\nhunter2",
            "X-Api-Key: a\r\nBearer hunter2:x",
        ] {
            let page = app
                .form(
                    Some(&ada),
                    &path,
                    &[&fields[..], &[("headers", headers)]].concat(),
                )
                .await
                .text();

            assert!(!page.contains("hunter2"), "{path}: {page}");
            for kept in [
                "X-Api-Key: \n",
                "value=\"typed name\"",
                "<details open>",
                "Pages never repeat a secret",
            ] {
                assert!(page.contains(kept), "{path} lacks {kept}: {page}");
            }
        }
    }

    let empty = app
        .form(
            Some(&ada),
            &format!("/push/{id}/change"),
            &[("headers", "X-Api-Key: \r\n")],
        )
        .await;
    assert!(
        empty.status == 400 && empty.text().contains("line 1 must have the form"),
        "{}",
        empty.text()
    );
}

#[tokio::test]
async fn member_sees_only_which_settings_exist_and_the_origin() {
    let (app, ada) = open(&["a"]).await;
    let bob = app.user("member", "bob@example.com", &["alpha"]).await;
    let id = create(&app, &ada).await;
    let delivery = deliver(&app, &id, 1, "pending", 404).await;
    let echo = "update attempts
        set url = 'http://127.0.0.1:9/MY.T0K3N-path', response = 'Cannot POST /MY.T0K3N-path'";
    app.db.execute(echo, &[]).await;

    let text = page_text(&app.visit(As::Browser(&bob), &format!("/push/{id}")).await);
    assert!(
        text.contains("Uses Headers, Basic authentication"),
        "{text}"
    );

    for path in [
        "/push".to_owned(),
        format!("/push/{id}"),
        format!("/deliveries/{delivery}"),
        "/events/alpha/1?tab=deliveries".to_owned(),
        "/api/push-subscriptions".to_owned(),
        format!("/api/push-subscriptions/{id}"),
        format!("/api/deliveries/{delivery}"),
    ] {
        let response = app.visit(As::Browser(&ada), &path).await;
        assert!(response.text().contains("MY.T0K3N"), "{path}");

        let seen = app.visit(As::Browser(&bob), &path).await;
        assert_eq!(seen.status, 200, "{path}");
        for hidden in ["MY.T0K3N", "X-Api-Key", "hunter2", "\"relay\""] {
            assert!(
                !seen.text().contains(hidden),
                "{path} shows {hidden}: {}",
                seen.text()
            );
        }
    }
}

#[tokio::test]
async fn pages_say_why_a_script_failed_or_cancelled_a_delivery() {
    let (app, ada) = open(&["a", "b"]).await;
    let id = subscribe(&app, &ada, "warehouse", "latest").await;
    let failed = deliver(&app, &id, 1, "failed", 500).await;
    let cancelled = deliver(&app, &id, 2, "cancelled", 500).await;

    let reason = "line 2: TypeError: not a function";
    app.db
        .execute(
            "update deliveries set unsent = 3, unsent_reason = $1 where sequence = 1",
            &[&reason],
        )
        .await;
    app.db
        .execute(
            "update deliveries set script_cancelled_at = completed_at where sequence = 2",
            &[],
        )
        .await;

    for (sequence, delivery, why) in [(1, failed, reason), (2, cancelled, "script.")] {
        for path in [
            format!("/deliveries/{delivery}"),
            format!("/events/alpha/{sequence}"),
        ] {
            assert_order(
                &page_text(&app.visit(As::Browser(&ada), &path).await),
                &["to warehouse ", why],
            );
        }
    }
}

//! Tests how credentials, certificates and scripts of subscriptions are saved and shown.

use crate::support::credentials::{
    InspectorProcess, SCRIPT, SUBSCRIPTIONS, URL, assert_rejected, identity, new_subscription,
    oauth2,
};
use crate::support::test_app::{As, Browser, Stored, TestApp};
use base64::Engine as _;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use serde_json::json;

/// Every row of every table, as a dump has it: `bytea` is hex.
async fn dump(db: &TestDb) -> String {
    let mut dump = String::new();
    let tables = "select format('%I.%I', schemaname, tablename) from pg_tables
        where schemaname like 'hooks%'";
    for table in db.query(tables, &[]).await {
        let rows = db
            .query(
                &format!("select t::text from {} t", table.get::<_, &str>(0)),
                &[],
            )
            .await;
        dump.extend(rows.iter().map(|row| row.get::<_, &str>(0)));
    }
    dump
}

/// Whether `text` has the value as text, in hex, or as the list of bytes that the driver logs.
fn reveals(text: &str, value: &str) -> bool {
    let bytes = format!("{:?}", value.as_bytes());
    [value, &hex::encode(value), bytes.trim_matches(['[', ']'])]
        .iter()
        .any(|form| text.contains(form))
}

/// Returns all that an administrator is shown about a subscription, and asserts that the same
/// pages show no encrypted setting to a member.
async fn visit_pages(app: &TestApp, admin: &Browser, member: &Browser, id: &str) -> String {
    let mut responses = String::new();
    for page in [
        SUBSCRIPTIONS,
        &format!("{SUBSCRIPTIONS}/{id}"),
        "/",
        "/subscriptions",
        &format!("/subscriptions/{id}"),
        &format!("/subscriptions/{id}/settings"),
        "/audit",
        "/api/audit",
    ] {
        let response = app.get(As::Browser(admin), page).await;
        assert_eq!(response.status, 200, "{page}");
        responses += &response.text();

        let text = app.get(As::Browser(member), page).await.text();
        for hidden in [
            "X-Api-Key",
            "127.0.0.1:8",
            "script-marker",
            "CERTIFICATE",
            "hunter2",
        ] {
            assert!(!text.contains(hidden), "{page} shows {hidden} to a member");
        }
    }
    responses
}

/// Asserts that secrets appear nowhere, and that other encrypted settings appear only in responses.
fn assert_nothing_leaked(tables: &str, logs: &str, responses: &str, private_key: &str) {
    // The search finds values that are not encrypted, also in hex.
    assert!(reveals(tables, "plain-body") && !tables.contains("plain-body"));
    for text in [tables, logs, responses] {
        assert!(reveals(text, "plain-name"));
    }

    let basic = base64::engine::general_purpose::STANDARD.encode("user-marker:hunter2-password");
    let key_line = private_key.lines().nth(2).expect("a line");
    for secret in ["hunter2", key_line, &basic] {
        for (place, text) in [("tables", tables), ("logs", logs), ("responses", responses)] {
            assert!(!reveals(text, secret), "{secret} is in the {place}");
        }
    }

    for encrypted in ["user-marker", "script-marker", "X-Api-Key"] {
        assert!(
            !reveals(tables, encrypted) && !reveals(logs, encrypted),
            "{encrypted}"
        );
    }
}

#[tokio::test]
async fn secrets_appear_in_no_response_page_log_or_table() {
    let process = InspectorProcess::start().await;
    let app = &process.app;
    let (cert, key) = identity();
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "1 minute", &[Stored::with_body(b"plain-body")])
        .await;

    let body = new_subscription(json!({
        "name": "plain-name", "headers": {"X-Api-Key": "hunter2-header"}, "transform": SCRIPT,
        "basic_auth": {"username": "user-marker", "password": "hunter2-password"},
        "tls": {"cert": cert, "key": key},
    }));
    let headers = [
        ("Content-Type", "application/json"),
        ("Idempotency-Key", "once"),
    ];
    let create = async || {
        app.send(
            As::Token(&process.token),
            "POST",
            SUBSCRIPTIONS,
            &headers,
            body.to_string().as_bytes(),
        )
        .await
    };

    let created = create().await;
    let repeated = create().await;

    assert_eq!(created.status, 201);
    assert_eq!(created.text(), repeated.text());
    let shown = created.json();
    assert_eq!(shown["headers"], json!({"X-Api-Key": "***"}));
    assert_eq!(
        shown["basic_auth"],
        json!({"username": "user-marker", "password": "***"})
    );
    assert_eq!(
        shown["tls"],
        json!({"ca": null, "cert": cert, "key": "***"})
    );
    assert_eq!(shown["transform"], SCRIPT);

    let mut tables = dump(&app.db).await;

    let id = shown["id"].as_str().expect("an id");
    let path = format!("{SUBSCRIPTIONS}/{id}");
    let mut client = oauth2("https://127.0.0.1:8/token", "hunter2-client");
    client["params"] = json!({"assertion": "hunter2-parameter"});
    let change = json!({"basic_auth": null, "oauth2": client, "tls": {"cert": cert, "key": key}});
    let changed = process.call("PATCH", &path, change).await;
    assert_eq!(changed.json()["oauth2"]["client_secret"], "***");

    let rotated = process
        .call("POST", &format!("{path}/rotate-secret"), json!({}))
        .await;
    assert_eq!(rotated.json()["headers"], shown["headers"]);

    let mut responses = [created, changed, rotated]
        .map(|response| response.text())
        .concat();
    responses += &visit_pages(app, &ada, &member, id).await;

    let seen = app.get(As::Browser(&member), &path).await.json();
    assert_eq!(
        seen["encrypted_names"],
        json!(["headers", "oauth2", "tls", "transform"])
    );

    let response = app
        .call(
            As::Browser(&member),
            "PATCH",
            &path,
            json!({"transform": SCRIPT}),
        )
        .await;
    assert_eq!(response.status, 403);

    let audited = app
        .db
        .query_one(
            "select details::text from audit where action = 'subscription.update'",
            &[],
        )
        .await;
    assert_eq!(
        audited.get::<_, &str>(0),
        r#"{"oauth2": "***", "basic_auth": null}"#
    );

    tables += &dump(&app.db).await;
    hooks_testkit::until(TIMEOUT, "the name in the log", async || {
        reveals(&process.inspector.logs(), "plain-name")
    })
    .await;
    let logs = process.inspector.logs();
    assert_nothing_leaked(&tables, &logs, &responses, &key);
}

#[tokio::test]
async fn edit_cannot_send_the_signing_secret_to_a_new_recipient() {
    let process = InspectorProcess::start().await;
    let path = process.create(json!({"signing": "gitlab"})).await;
    let moved = "https://127.0.0.1:7/in";

    assert_eq!(
        process
            .patch(&path, json!({"url": format!("{URL}/2")}))
            .await,
        json!(["url"])
    );

    assert_rejected(
        &process.call("PATCH", &path, json!({"url": moved})).await,
        400,
        &["signing secret itself"],
    );

    process
        .patch(&path, json!({"url": moved, "signing": "hooks"}))
        .await;
    let back = process
        .call("PATCH", &path, json!({"signing": "gitlab"}))
        .await;
    assert_rejected(&back, 400, &["signing secret itself"]);
}

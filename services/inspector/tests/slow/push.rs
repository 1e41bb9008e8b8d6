//! Tests the API for subscriptions and deliveries.

use crate::support::push::{LOOPBACK, deliveries, subscribe};
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

#[tokio::test]
async fn interrupted_bulk_action_is_fully_audited() {
    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 1_500])
        .await;
    let created = subscribe(&app, &admin, "ci").await;
    let id = created["id"].as_str().expect("an id").to_owned();
    deliveries(&app, &id, "failed", 1_500).await;

    for statement in [
        "create function break_off() returns trigger language plpgsql as $$ begin
             if (select count(*) from changed) = 500 then raise 'broken'; end if;
             return null; end $$",
        "create trigger break_off after update on deliveries referencing new table as changed
             for each statement execute function break_off()",
    ] {
        app.db.execute(statement, &[]).await;
    }

    for (action, path, state) in [
        ("delivery.retry", "/api/deliveries/retry", "pending"),
        (
            "delivery.cancel_many",
            "/api/deliveries/cancel",
            "cancelled",
        ),
    ] {
        if state == "cancelled" {
            let all =
                "update deliveries set state = 'pending', failure = null, completed_at = null";
            app.db.execute(all, &[]).await;
        }

        let response = app
            .call(As::Token(&admin), "POST", path, json!({"subscription": id}))
            .await;
        assert_eq!(response.status, 500, "{path}: {}", response.text());

        let done = "select count(*), (select sum(affected)::bigint from audit
                where action = $1 and outcome = 'done')
                    from deliveries where state = $2";
        let row = app.db.query_one(done, &[&action, &state]).await;
        assert_eq!(row.get::<_, i64>(0), 1_000, "{action}");
        assert_eq!(row.get::<_, Option<i64>>(1), Some(1_000), "{action}");
    }
}

/// The status message of the first delivery that `deliveries` creates.
async fn status_message(app: &TestApp, token: &str) -> String {
    let path = "/api/deliveries/dlv_00000000000000000000000001";
    let delivery = app.get(As::Token(token), path).await.json();
    delivery["status_message"]
        .as_str()
        .expect("words")
        .to_owned()
}

/// Sets the signing scheme of the subscription at `path`, then rotates its secret.
async fn rotate(
    app: &TestApp,
    token: &str,
    path: &str,
    signing: &str,
    overlap_seconds: u64,
) -> Value {
    let change = json!({"signing": signing});
    app.call(As::Token(token), "PATCH", path, change).await;

    let rotate_path = format!("{path}/rotate-secret");
    let input = json!({"overlap_seconds": overlap_seconds});
    app.call(As::Token(token), "POST", &rotate_path, input)
        .await
        .json()
}

#[tokio::test]
async fn notes_explain_secret_rotation_and_late_events() {
    let app = TestApp::open_with(&format!(
        "{LOOPBACK}\nsources:\n  alpha: {{verifier: stripe}}\n"
    ))
    .await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
        .await;

    let created = subscribe(&app, &admin, "ci").await;
    let id = created["id"].as_str().expect("an id").to_owned();
    assert_eq!(created["notes"], json!([]), "signatures are renewed");

    let path = format!("/api/subscriptions/{id}");
    let off = app
        .call(
            As::Token(&admin),
            "PATCH",
            &path,
            json!({"renew_signatures": false}),
        )
        .await
        .json();
    let advice = "X-Hooks-Signature";
    assert!(
        off["notes"][0]
            .as_str()
            .is_some_and(|note| note.contains(advice)),
        "{off}"
    );

    deliveries(&app, &id, "failed", 1).await;
    app.db
        .execute("update events set provider_timestamp = received_at", &[])
        .await;
    let message = status_message(&app, &admin).await;
    assert!(
        !message.contains(advice),
        "a 500 is not about the signature: {message}"
    );

    app.db
        .execute("update attempts set status = 401", &[])
        .await;
    let message = status_message(&app, &admin).await;
    assert!(message.contains(advice), "{message}");
    assert!(message.contains("60 min old"), "{message}");

    app.db
        .execute("update events set provider_timestamp = now()", &[])
        .await;
    let message = status_message(&app, &admin).await;
    assert!(
        !message.contains(advice),
        "a fresh signature cannot be too old: {message}"
    );

    for (signing, note_start) in [
        ("github", "the old secret signs until"),
        ("stripe", "both secrets sign until"),
    ] {
        rotate(&app, &admin, &path, signing, 0).await;
        let response = rotate(&app, &admin, &path, signing, 3600).await;

        let until = response["previous_secret_until"]
            .as_str()
            .and_then(|at| at.get(..19))
            .expect("a time");
        let note = response["notes"][0].as_str().expect("a note");
        assert!(
            note.starts_with(note_start) && note.contains(until),
            "{note}"
        );
        assert_eq!(
            app.get(As::Token(&admin), &path).await.json()["notes"],
            response["notes"]
        );
    }

    let response = rotate(&app, &admin, &path, "github", 0).await;
    assert_eq!(response["previous_secret_until"], json!(null));
    assert_eq!(response["notes"], json!([]));
}

/// The host name contains `tls`, which says nothing about the cause.
#[tokio::test]
async fn cause_of_a_network_error_is_its_stored_kind() {
    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}")])
        .await;
    let created = subscribe(&app, &admin, "ci").await;
    deliveries(&app, created["id"].as_str().expect("an id"), "failed", 1).await;
    let unresolved = "update attempts
        set outcome = 'network_error', status = null, error = 'mtls.shop.example: not found',
            error_kind = 'dns'";
    app.db.execute(unresolved, &[]).await;

    let delivery = app
        .get(
            As::Token(&admin),
            "/api/deliveries/dlv_00000000000000000000000001",
        )
        .await
        .json();
    assert_eq!(delivery["last_error_kind"], "dns");
    assert_eq!(delivery["attempt_history"][0]["error_kind"], "dns");

    let events = app.get(As::Token(&admin), "/api/events").await.json();
    assert_eq!(
        events["items"][0]["delivery_summary"]["last_error_kind"],
        "dns"
    );

    let page = app.get(As::Token(&admin), "/events").await.text();
    assert!(
        page.contains("unknown host") && !page.contains("TLS"),
        "{page}"
    );
}

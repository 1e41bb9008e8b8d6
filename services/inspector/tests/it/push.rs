//! Tests the API for subscriptions and deliveries.

use crate::support::push::{LOOPBACK, deliveries, subscribe};
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::{Value, json};

/// Asserts that the audit log has each action of a subscription's life, but not its secret.
async fn assert_life_cycle_is_audited(app: &TestApp, admin: &str, secret: &str) {
    let sql = "select count(*) from audit where details::text like '%' || $1 || '%'";
    let leaks: i64 = app.db.query_one(sql, &[&secret]).await.get(0);
    assert_eq!(leaks, 0);

    let audit = app
        .get(As::Token(admin), "/api/audit?action=subscription.")
        .await
        .json();
    let entries = audit["items"].as_array().expect("a list");
    let actions: Vec<_> = entries.iter().map(|entry| &entry["action"]).collect();
    assert_eq!(
        actions,
        [
            "subscription.delete",
            "subscription.update",
            "subscription.test",
            "subscription.rotate_secret",
            "subscription.resume",
            "subscription.pause",
            "subscription.create"
        ]
    );

    for entry in entries {
        assert_eq!(entry["address"], "127.0.0.1");
        assert!(entry["actor_token_id"].is_string());
    }
}

#[tokio::test]
async fn subscription_is_created_paused_rotated_tested_changed_and_deleted() {
    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 3])
        .await;

    let created = subscribe(&app, &admin, "ci").await;
    assert_eq!(created["cursor"], 0);
    assert_eq!(created["url"], "http://127.0.0.1:9/hook");
    assert_eq!(created["behind"], 3);

    let secret = created["signing_secret"]
        .as_str()
        .expect("a secret")
        .to_owned();
    let path = format!(
        "/api/subscriptions/{}",
        created["id"].as_str().expect("an id")
    );
    let shown = app.get(As::Token(&admin), &path).await;
    assert!(!shown.text().contains(&secret));

    let post = async |action: &str| {
        app.call(
            As::Token(&admin),
            "POST",
            &format!("{path}/{action}"),
            json!({}),
        )
        .await
    };

    assert_eq!(post("pause").await.status, 204);

    let response = app.get(As::Token(&admin), "/api/subscriptions").await;
    assert_eq!(response.json()["items"][0]["state"], "paused");
    assert_eq!(post("resume").await.status, 204);

    let rotated = post("rotate-secret").await;
    assert_eq!(rotated.status, 200, "{}", rotated.text());
    assert_ne!(rotated.json()["signing_secret"], json!(secret));

    let test = post("test").await;
    assert_eq!(test.status, 204, "{}", test.text());
    let result = app
        .get(As::Token(&admin), test.header("location").expect("a test"))
        .await;
    assert_eq!(result.status, 200);
    assert_eq!(result.json()["state"], "pending");

    let changed = app
        .call(
            As::Token(&admin),
            "PATCH",
            &path,
            json!({"max_in_flight": 3, "rate": 2.5}),
        )
        .await;
    assert_eq!(changed.status, 200, "{}", changed.text());
    assert_eq!(changed.json()["max_in_flight"], 3, "{}", changed.text());

    let response = app
        .call(As::Token(&admin), "DELETE", &path, json!(null))
        .await;
    assert_eq!(response.status, 204);
    assert_eq!(
        app.get(As::Token(&admin), &path).await.json()["state"],
        "deleted"
    );

    assert_life_cycle_is_audited(&app, &admin, &secret).await;
}

#[tokio::test]
async fn invalid_subscriptions_are_rejected() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    for (input, status, code) in [
        (json!({}), 400, "invalid"),
        (json!({"sources": ["alpha"]}), 400, "invalid"),
        (
            json!({"source": "nosuch", "url": "https://example.com/"}),
            400,
            "unknown_source",
        ),
        (
            json!({"source": "alpha", "url": "http://127.0.0.1/"}),
            400,
            "invalid",
        ),
        (
            json!({"source": "alpha", "url": "http://2130706433/"}),
            400,
            "invalid",
        ),
        (
            json!({"source": "alpha", "url": "ftp://example.com/"}),
            400,
            "invalid",
        ),
        (
            json!({"source": "alpha", "url": "https://example.com/", "start": "soon"}),
            400,
            "invalid",
        ),
        (
            json!({"source": "alpha", "url": "https://example.com/", "colour": "red"}),
            400,
            "invalid",
        ),
    ] {
        let response = app
            .call(
                As::Token(&admin),
                "POST",
                "/api/subscriptions",
                input.clone(),
            )
            .await;

        let got = response.json()["error"]["code"].clone();
        assert_eq!(response.status, status, "{input}: {}", response.text());
        assert_eq!(got, json!(code), "{input}: {}", response.text());
        assert!(
            !response.text().contains("NewSubscription"),
            "{}",
            response.text()
        );
    }

    for path in ["/api/subscriptions/sub_none", "/api/deliveries/dlv_none"] {
        assert_eq!(app.get(As::Token(&admin), path).await.status, 404);
    }
}

#[tokio::test]
async fn failed_deliveries_are_retried_singly_and_by_filter() {
    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 12])
        .await;
    let created = subscribe(&app, &admin, "ci").await;
    let id = created["id"].as_str().expect("an id").to_owned();
    deliveries(&app, &id, "failed", 12).await;

    let failed = app
        .get(As::Token(&admin), "/api/events?state=failed")
        .await
        .json();
    assert_eq!(failed["items"].as_array().map(Vec::len), Some(12));

    let mut path = format!("/api/deliveries?subscription={id}&limit=5");
    let mut seen = 0;
    loop {
        let page = app.get(As::Token(&admin), &path).await.json();
        seen += page["items"].as_array().map_or(0, Vec::len);
        assert!(
            page["items"]
                .as_array()
                .is_some_and(|rows| rows.iter().all(|row| row["last_status"] == 500))
        );
        let Some(next) = page["next"].as_str() else {
            break;
        };
        path = next.to_owned();
    }
    assert_eq!(seen, 12);

    let delivery = "/api/deliveries/dlv_00000000000000000000000012";
    let bulk = async |body: Value| {
        app.call(As::Token(&admin), "POST", "/api/deliveries/retry", body)
            .await
    };
    assert_eq!(bulk(json!({})).await.status, 400);

    let named = json!({"ids": ["dlv_00000000000000000000000012"]});
    assert_eq!(bulk(named).await.json()["count"], 1);

    let plan = bulk(json!({"subscription": id, "status": 500, "dry_run": true}))
        .await
        .json();
    assert_eq!(plan["count"], 11);
    assert_eq!(plan["batches"], json!([]));
    assert_eq!(plan["dry_run"], true);

    let done = bulk(json!({"subscription": id, "status": 500}))
        .await
        .json();
    assert_eq!(done["count"], 11);
    let queued = &done["batches"][0];
    assert_eq!(queued["subscription"], json!(id));
    assert_eq!(queued["events"].as_array().map(Vec::len), Some(11));
    let detail = app.get(As::Token(&admin), delivery).await.json();
    assert_eq!(detail["state"], "pending");
    assert!(
        detail["status_message"]
            .as_str()
            .is_some_and(|why| !why.is_empty()),
        "{detail}"
    );

    let cancelled = app
        .call(
            As::Token(&admin),
            "POST",
            "/api/deliveries/cancel",
            json!({"subscription": id}),
        )
        .await;
    assert_eq!(cancelled.json()["cancelled"], 12, "{}", cancelled.text());

    let response = app.get(As::Token(&admin), "/api/events?state=failed").await;
    assert_eq!(response.json()["items"], json!([]));
}

#[tokio::test]
async fn members_can_see_but_not_change_deliveries_of_their_sources() {
    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    let alpha = app.user("member", "a@example.com", &["alpha"]).await;
    let beta = app.user("member", "b@example.com", &["beta"]).await;
    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 2])
        .await;
    let created = subscribe(&app, &admin, "ci").await;
    let id = created["id"].as_str().expect("an id").to_owned();
    deliveries(&app, &id, "failed", 2).await;

    let delivery = "/api/deliveries/dlv_00000000000000000000000001";
    let list = format!("/api/deliveries?subscription={id}");
    for (path, for_beta) in [(delivery, 404), (list.as_str(), 404)] {
        assert_eq!(
            app.get(As::Browser(&alpha), path).await.status,
            200,
            "{path}"
        );
        assert_eq!(
            app.get(As::Browser(&beta), path).await.status,
            for_beta,
            "{path}"
        );
    }
    assert_eq!(
        app.get(As::Browser(&beta), "/api/deliveries").await.json()["items"],
        json!([])
    );

    for unset in [
        "/api/deliveries?subscription=",
        "/api/subscriptions?name=",
        "/api/events?source=",
    ] {
        assert_eq!(
            app.get(As::Browser(&alpha), unset).await.status,
            400,
            "{unset}"
        );
    }

    let response = app
        .get(As::Browser(&alpha), "/api/deliveries?state=failed")
        .await;
    assert_eq!(response.json()["items"].as_array().map(Vec::len), Some(2));

    for (path, request) in [
        ("/api/deliveries/retry", json!({"all": true})),
        (
            "/api/events/replay",
            json!({"source": "alpha", "subscriptions": "all"}),
        ),
    ] {
        let response = app.call(As::Browser(&alpha), "POST", path, request).await;
        assert_eq!(response.status, 403, "{path}");
    }
}

#[tokio::test]
async fn pushes_of_published_events_are_signed_as_standard_webhooks_by_default() {
    let app = TestApp::open_with(&format!(
        "{LOOPBACK}\nsources: {{alpha: {{verifier: publish}}, beta: {{verifier: github}}}}"
    ))
    .await;
    let admin = app.admin_token().await;

    for (source, given, expected) in [
        ("alpha", None, "standard_webhooks"),
        ("alpha", Some("hooks"), "hooks"),
        ("beta", None, "hooks"),
    ] {
        app.db
            .execute(
                "insert into source_heads (source) values ($1) on conflict do nothing",
                &[&source],
            )
            .await;
        let mut input = json!({"source": source, "url": "http://127.0.0.1:9/hook"});
        if let Some(signing) = given {
            input["signing"] = json!(signing);
        }

        let created = app
            .call(As::Token(&admin), "POST", "/api/subscriptions", input)
            .await;

        assert_eq!(created.status, 201, "{}", created.text());
        assert_eq!(
            created.json()["signing"],
            json!(expected),
            "{}",
            created.text()
        );
    }
}

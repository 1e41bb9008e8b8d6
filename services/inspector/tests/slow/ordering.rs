//! Tests ordering keys without a worker: the setting, its preview, replays, and what a waiting
//! delivery says.

use crate::support::ordering::{SUBSCRIPTIONS, subscribe, with_events};
use crate::support::test_app::{As, Stored, TestApp};
use hooks_testkit::relay::replay_request;
use serde_json::{Value, json};

/// Replays an event, and returns the path of its delivery, unless it was left alone.
async fn replay(app: &TestApp, admin: &str, event: &str, subscription: &Value) -> Option<String> {
    let request = replay_request(event, json!([subscription["id"]]));
    let response = app
        .call(As::Token(admin), "POST", "/api/events/replay", request)
        .await;
    assert_eq!(response.status, 200, "{}", response.text());

    response.json()["subscriptions"][0]["deliveries"][0]
        .as_str()
        .map(|id| format!("/api/deliveries/{id}"))
}

/// Retries the delivery at a path that [`replay`] has returned.
async fn retry(app: &TestApp, admin: &str, delivery: &str) {
    let named = json!({"ids": [delivery.trim_start_matches("/api/deliveries/")]});
    let response = app
        .call(As::Token(admin), "POST", "/api/deliveries/retry", named)
        .await;
    assert_eq!(response.status, 200, "{}", response.text());
}

#[tokio::test]
async fn waiting_delivery_shows_its_key_unless_that_is_a_credential() {
    let (app, admin) = with_events(&[r#"{"a": "cus_1", "password": {"new": "hunter2"}}"#; 2]).await;
    let outsider = app.user("member", "mem@example.com", &["beta"]).await;

    for (field, shown) in [
        ("a", " (cus_1)"),
        ("headers.x-tenant", " (acme)"),
        ("headers.x-api-key", ""),
        ("headers.x-original-uri", ""),
        ("password.new", ""),
    ] {
        let created = subscribe(&app, &admin, field.into()).await;
        assert_eq!(
            created["key_preview"]["different"].is_null(),
            shown.is_empty(),
            "{created}"
        );

        replay(&app, &admin, "alpha/1", &created).await;
        let path = replay(&app, &admin, "alpha/2", &created)
            .await
            .expect("a delivery");

        let waiting = app.get(As::Token(&admin), &path).await.json();
        assert_eq!(
            waiting["status_message"],
            format!("Waiting for alpha/1, which has the same key{shown}.")
        );
        assert_eq!(app.get(As::Browser(&outsider), &path).await.status, 404);

        let fail = "update deliveries
            set unsent_total = 1, unsent_history = with_unsent_failure(null, 1, now(), 'refused')
            where sequence = 1";
        app.db.execute(fail, &[]).await;
        let id = created["id"].as_str().expect("an id");
        let value = shown.trim_matches([' ', '(', ')']);
        for (path, value) in [
            (format!("/api/problems?subscription={id}"), "1 key is"),
            (format!("{SUBSCRIPTIONS}/{id}/status"), value),
        ] {
            let text = app.get(As::Token(&admin), &path).await.text();
            assert!(
                text.contains("blocked") && text.contains(value) && !text.contains("hunter2"),
                "{text}"
            );
        }
    }
}

/// Counts the deliveries that have a due time, and those that have a key.
async fn scheduled_and_keyed(app: &TestApp) -> (i64, i64) {
    let sql = "select count(next_attempt_at), count(key_hash) from deliveries";
    let row = app.db.query_one(sql, &[]).await;
    (row.get(0), row.get(1))
}

#[tokio::test]
async fn operators_cannot_jump_the_queue_until_the_key_is_removed() {
    let body = r#"{"a": "cus_1", "b": "other"}"#;
    let (app, admin) = with_events(&[body; 3]).await;
    let created = subscribe(&app, &admin, "a".into()).await;
    for source in ["alpha", "beta"] {
        app.store(source, "1 hour", &[Stored::with_body(body.as_bytes())])
            .await;
    }

    assert_eq!(replay(&app, &admin, "alpha/4", &created).await, None);

    let mut last = String::new();
    for event in ["beta/1", "alpha/1", "alpha/2", "alpha/3"] {
        last = replay(&app, &admin, event, &created)
            .await
            .expect("a delivery");
    }

    retry(&app, &admin, &last).await;
    assert_eq!(scheduled_and_keyed(&app).await, (2, 3));

    let id = created["id"].as_str().expect("an id");
    let fail = "update deliveries
        set unsent = 3, unsent_total = 3, unsent_reason = 'refused', due_reason = 'schedule',
        unsent_history =
            '[{\"number\": 3, \"at\": \"2026-01-01T00:00:00Z\", \"reason\": \"refused\"}]',
        next_attempt_at = now() + interval '1 hour'
        where source = 'alpha' and sequence = 1 returning id";
    let first: String = app.db.query_one(fail, &[]).await.get(0);

    let ada = app.user("admin", "ada@example.com", &[]).await;
    for (path, says) in [
        (&format!("/subscriptions/{id}")[..], "Blocked keys"),
        (&last["/api".len()..], "has failed 3 times."),
    ] {
        let page = app.visit(As::Browser(&ada), path).await.text();
        assert!(
            page.contains(says) && page.contains(&format!("/deliveries/{first}")),
            "{page}"
        );
    }

    let path = format!("{SUBSCRIPTIONS}/{id}");
    app.call(
        As::Token(&admin),
        "PATCH",
        &path,
        json!({"ordering_key": "b"}),
    )
    .await;
    let waiting = app.get(As::Token(&admin), &last).await.json();
    assert_eq!(
        waiting["status_message"],
        "Waiting for alpha/1, which has the same key and has failed 3 times."
    );
    assert_eq!(scheduled_and_keyed(&app).await, (2, 3));

    app.call(
        As::Token(&admin),
        "PATCH",
        &path,
        json!({"ordering_key": null}),
    )
    .await;
    assert_eq!(scheduled_and_keyed(&app).await, (4, 0));
    assert_eq!(
        app.db
            .query_one("select count(*) from changed_keys", &[])
            .await
            .get::<_, i64>(0),
        0
    );
}

#[tokio::test]
async fn failed_deliveries_return_with_the_current_key() {
    let (app, admin) = with_events(&[r#"{"a": 1, "b": 7}"#, r#"{"a": 2, "b": 7}"#]).await;

    for (old, way) in [None, Some("a")]
        .into_iter()
        .flat_map(|old| ["bulk", "single", "replay"].map(|way| (old, way)))
    {
        let created = subscribe(&app, &admin, json!(old)).await;
        let id = created["id"].as_str().expect("an id");
        let replay_both = async || {
            [
                replay(&app, &admin, "alpha/2", &created).await,
                replay(&app, &admin, "alpha/1", &created).await,
            ]
        };

        let paths = replay_both().await;
        app.call(
            As::Token(&admin),
            "PATCH",
            &format!("{SUBSCRIPTIONS}/{id}"),
            json!({"ordering_key": "b"}),
        )
        .await;

        // They are still open, so they keep their old hashes.
        let fail =
            "update deliveries set state = 'failed', failure = 'exhausted', completed_at = now()
            where subscription_id = $1";
        app.db.execute(fail, &[&id]).await;

        if way == "bulk" {
            app.call(
                As::Token(&admin),
                "POST",
                "/api/deliveries/retry",
                json!({"subscription": id}),
            )
            .await;
        } else if way == "single" {
            for path in paths.iter().flatten() {
                retry(&app, &admin, path).await;
            }
        } else {
            replay_both().await;
        }

        // One is the head, and the changed key lets the next claim advance to the earlier event.
        let counts = "select array[count(*), count(distinct key_hash), count(next_attempt_at)]
            from deliveries
            where subscription_id = $1 and state = 'pending'
                and key_hash in (select key_hash from changed_keys)";
        assert_eq!(
            app.db.query_one(counts, &[&id]).await.get::<_, Vec<i64>>(0),
            [2, 1, 1],
            "{way} after {old:?}"
        );
    }
}

#[tokio::test]
async fn backlog_is_rewritten_with_a_longer_time_limit() {
    let (app, admin) = with_events(&[r#"{"a": 1}"#]).await;
    let created = subscribe(&app, &admin, "a".into()).await;
    replay(&app, &admin, "alpha/1", &created)
        .await
        .expect("a delivery");
    let demand =
        "alter table deliveries add check (current_setting('statement_timeout') = '25s') not valid";
    app.db.execute(demand, &[]).await;

    let path = format!("{SUBSCRIPTIONS}/{}", created["id"].as_str().expect("an id"));
    for (method, body) in [
        ("PATCH", json!({"ordering_key": null})),
        ("DELETE", Value::Null),
    ] {
        let response = app.call(As::Token(&admin), method, &path, body).await;
        assert!(response.status < 300, "{method}: {}", response.text());
    }
}

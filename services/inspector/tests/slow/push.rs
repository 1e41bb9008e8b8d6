//! Tests the API for subscriptions and deliveries.

use crate::support::push::{LOOPBACK, deliveries, subscribe};
use crate::support::test_app::{As, Stored, TestApp};
use serde_json::json;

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

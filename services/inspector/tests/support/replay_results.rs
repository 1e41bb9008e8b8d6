//! Records attempts of deliveries, as a worker would.

use super::test_app::{As, Browser, Stored, TestApp};
use serde_json::json;

/// Stores events, and then adds the subscription `shop`. Returns its id and an administrator.
pub async fn start(events: usize) -> (TestApp, Browser, String) {
    let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &vec![Stored::with_body(b"{}"); events])
        .await;

    let input = json!({"source": "alpha", "name": "shop", "url": "http://127.0.0.1:9/"});
    let created = app
        .call(As::Browser(&ada), "POST", "/api/subscriptions", input)
        .await;
    let id = created.json()["id"].as_str().expect("an id").to_owned();
    (app, ada, id)
}

/// Gives every pending delivery an attempt with this status.
pub async fn attempt(app: &TestApp, status: i32) {
    let sql = "with tried as (
            update deliveries set attempts = attempts + 1, cycle_attempts = cycle_attempts + 1,
                state = case when $1::int = 200 then 'delivered' else 'pending' end,
                completed_at = case when $1 = 200 then now() end
            where state = 'pending'
            returning id, attempts)
        insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
            status, url, worker, late)
        select id, attempts, gen_random_uuid(), now(), 1,
            case when $1 = 200 then 'succeeded' else 'http_error' end, $1, 'http://a/', 'w', false
        from tried";
    app.db.execute(sql, &[&status]).await;
}

//! Creates subscriptions through the API, and deliveries in any state.

use super::test_app::{As, TestApp};
use serde_json::{Value, json};

pub const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";

pub async fn subscribe(app: &TestApp, token: &str, name: &str) -> Value {
    let input =
        json!({"source": "alpha", "url": "http://127.0.0.1:9/hook", "name": name, "start": 0});
    let created = app
        .call(As::Token(token), "POST", "/api/subscriptions", input)
        .await;
    assert_eq!(created.status, 201, "{}", created.text());
    created.json()
}

/// Creates deliveries of a subscription in the state in which a push-worker would leave them.
pub async fn deliveries(app: &TestApp, subscription: &str, state: &str, count: i64) {
    app.db
        .execute(
            "insert into deliveries (id, subscription_id, source, sequence, received_at,
                 state, next_attempt_at, completed_at, failure, attempts)
             select 'dlv_' || lpad(e.sequence::text, 26, '0'), $1, 'alpha', e.sequence,
                 e.received_at, $2, now(),
                 case when $2 in ('failed', 'delivered') then now() end,
                 case when $2 = 'failed' then 'exhausted' end, 1
             from events e where e.source = 'alpha' order by e.sequence limit $3",
            &[&subscription, &state, &count],
        )
        .await;

    let advance_cursor =
        "update subscription_cursors set cursor = greatest(cursor, $2) where subscription_id = $1";
    app.db
        .execute(advance_cursor, &[&subscription, &count])
        .await;

    app.db
        .execute(
            "insert into attempts (delivery_id, number, claim_token, started_at, duration_ms,
                 outcome, status, url, worker, late)
             select id, 1, gen_random_uuid(), now(), 5, 'http_error', 500,
                 'http://127.0.0.1:9/hook', 'w', false
             from deliveries where subscription_id = $1",
            &[&subscription],
        )
        .await;
}

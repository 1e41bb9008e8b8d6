//! Creates what the overview reports: subscriptions, rejected requests and processes.

use super::test_app::{As, Browser, Stored, TestApp};

pub const LOOPBACK: &str = "push: {allow_destinations: [loopback]}";
pub const EVENT: Stored<'_> = Stored {
    id: None,
    kind: None,
    headers: &[],
    body: b"{}",
};

pub async fn overview(app: &TestApp, caller: &Browser) -> String {
    let page = app.get(As::Browser(caller), "/").await;
    assert_eq!(page.status, 200, "{}", page.text());
    page.text()
}

/// Creates a subscription. `state` is that of its only delivery.
pub async fn subscribe(app: &TestApp, ada: &Browser, name: &str, state: &str) {
    let fields = [
        ("source", "alpha"),
        ("url", "http://127.0.0.1:9/"),
        ("name", name),
    ];
    assert_eq!(
        app.form(Some(ada), "/subscriptions", &fields).await.status,
        200
    );

    let id: String = app
        .db
        .query_one("select id from subscriptions where name = $1", &[&name])
        .await
        .get(0);
    let sql = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, failure, completed_at, next_attempt_at)
         select 'dlv_' || $1, $2, source, sequence, received_at, $3,
             case when $3 = 'failed' then 'exhausted' end,
             case when $3 <> 'pending' then now() end, now()
         from events where source = 'alpha' limit 1";
    app.db.execute(sql, &[&name, &id, &state]).await;
}

pub async fn reject(app: &TestApp, source: &str, age: &str) {
    let sql = "insert into rejected_requests (source, at, verdict, status, certain,
            reasons, method, target, headers, body, body_bytes)
         values ($1, now() - $2::text::interval, 'stale', 401, true, '{the clock is wrong}',
             'POST', '/', '', '', 0)";
    app.db.execute(sql, &[&source, &age]).await;
}

/// Adds a process that started `started` ago and last reported `silent` ago.
pub async fn add_process(app: &TestApp, service: &str, started: &str, silent: &str) {
    let sql = "insert into service_instances (id, service, version, config_hash, started_at,
            seen_at)
         select gen_random_uuid(), $1, '9.9', coalesce(max(config_hash), 'x'),
             now() - $2::text::interval, now() - $3::text::interval
         from service_instances";
    app.db.execute(sql, &[&service, &started, &silent]).await;
}

/// Creates the subscriptions `SOURCE-1` to `SOURCE-count` for each source that `sources` selects.
pub async fn subscribe_all(app: &TestApp, sources: &str, count: i32, state: &str) {
    let sql = format!(
        "with added as (
             insert into subscriptions (id, name, source, url, secret, created_by)
             select 'sub_' || source || n, source || '-' || n, source, 'https://receiver.example/',
                 '', 'ada'
             from ({sources}) as chosen (source), generate_series(1, $1) n
             returning id, source)
         insert into subscription_cursors (subscription_id, source, cursor, state)
         select id, source, 1, $2 from added"
    );
    app.db.execute(&sql, &[&count, &state]).await;
}

//! Creates many subscriptions, and lists their problems.

use super::overview::subscribe_all;
use super::test_app::{As, Browser, Stored, TestApp};

/// Starts an inspector with subscriptions of `alpha` and `beta`, and a member who sees `alpha`.
pub async fn with_subscriptions(each: i32) -> (TestApp, Browser) {
    let app = TestApp::open().await;
    app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    app.store("alpha", "30 minutes", &[Stored::with_body(b"{}")])
        .await;
    subscribe_all(&app, "values ('alpha'), ('beta')", each, "active").await;

    let services = "insert into service_instances (id, service, version, config_hash,
            started_at, seen_at)
        select gen_random_uuid(), service, '9.9', 'x', now(), now() + interval '1 hour'
        from unnest('{ingest, push-worker}'::text[]) service";
    app.db.execute(services, &[]).await;
    (app, member)
}

/// The caller's problems, each as its subject, kind and severity.
pub async fn problems(app: &TestApp, caller: &Browser, query: &str) -> String {
    let list = app
        .get(As::Browser(caller), &format!("/api/problems?{query}"))
        .await
        .json();
    let lines = list["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|problem| {
            format!(
                "{} {} {}",
                problem["subject"]["name"], problem["kind"], problem["severity"]
            )
        });
    lines.collect::<Vec<_>>().join(", ").replace('"', "")
}

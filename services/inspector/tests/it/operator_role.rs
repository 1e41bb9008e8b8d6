//! Tests the limits of the role `operator`.

use crate::push::deliveries;
use crate::test_app::{As, Browser, Stored, TestApp};
use hooks_inspector::http::access::Access;
use hooks_inspector::http::route::{Method, Route};
use hooks_inspector::routes::table;
use hooks_testkit::http::RawResponse;
use serde_json::{Value, json};

const DELIVERY: &str = "dlv_00000000000000000000000001";

/// A subscription of `alpha` with failed deliveries and a failed test, and an operator of `alpha`.
struct Team {
    app: TestApp,
    admin: String,
    operator: Browser,
    id: String,
}

async fn subscribe(app: &TestApp, admin: &str, source: &str) -> String {
    let input = json!({"source": source, "url": "http://127.0.0.1:9/s3cret"});
    let created = app
        .call(As::Token(admin), "POST", "/api/push-subscriptions", input)
        .await;
    created.json()["id"].as_str().expect("an id").to_owned()
}

async fn store(app: &TestApp, source: &str, events: usize) {
    app.store(source, "1 hour", &vec![Stored::with_body(b"{}"); events])
        .await;
}

impl Team {
    async fn open(failed: usize) -> Self {
        let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
        let admin = app.admin_token().await;

        store(&app, "alpha", failed).await;
        let id = subscribe(&app, &admin, "alpha").await;
        deliveries(&app, &id, "failed", failed as i64).await;
        let test = "insert into subscription_tests (id, subscription_id, outcome, error,
                 admin_error, response)
            values ('t1', $1, 'unsendable', 'no token', 'no token: s3cret', 'no /s3cret')";
        app.db.execute(test, &[&id]).await;

        let operator = app.user("operator", "op@example.com", &["alpha"]).await;
        Self {
            app,
            admin,
            operator,
            id,
        }
    }

    async fn post(&self, path: &str, body: Value) -> RawResponse {
        self.app
            .call(As::Browser(&self.operator), "POST", path, body)
            .await
    }

    async fn post_as_admin(&self, path: &str, body: Value) -> RawResponse {
        let response = self
            .app
            .call(As::Token(&self.admin), "POST", path, body)
            .await;
        assert!(response.status < 300, "{}", response.text());
        response
    }

    async fn page(&self, path: &str) -> String {
        let response = self.app.visit(As::Browser(&self.operator), path).await;
        assert_eq!(response.status, 200, "{path}");
        assert_eq!(response.header("x-hooks-role"), Some("operator"), "{path}");
        response.text()
    }

    async fn count(&self, rows: &str) -> i64 {
        self.app
            .db
            .query_one(&format!("select count(*) from {rows}"), &[])
            .await
            .get(0)
    }

    /// Uses a route on `alpha`. Returns the response, and whether anything was changed.
    async fn visit(
        &self,
        route: &Route,
        user: &Browser,
        form: (&str, &str),
    ) -> (RawResponse, bool) {
        for reset in [
            "update subscription_cursors set state = 'active'",
            "update deliveries set state = 'pending', failure = null, completed_at = null,
                 next_attempt_at = now() + interval '1 hour'",
        ] {
            self.app.db.execute(reset, &[]).await;
        }

        let id = if route.path.contains("/deliveries") {
            DELIVERY
        } else {
            self.id.as_str()
        };
        let path = route
            .path
            .replace("{id}", id)
            .replace("{test}", "t1")
            .replace("{name}", "alpha");
        let body = if path == route.path {
            json!({"subscription": self.id})
        } else {
            json!({})
        };

        let before = self.count("audit where affected > 0").await;
        let response = match route.method {
            Method::Get => self.app.get(As::Browser(user), &path).await,
            _ if route.is_page() => self.app.form(Some(user), &path, &[form]).await,
            _ => self.app.call(As::Browser(user), "POST", &path, body).await,
        };

        let has_changed = self.count("audit where affected > 0").await > before;
        (response, has_changed)
    }
}

#[tokio::test]
async fn each_route_works_only_within_the_operators_sources() {
    let team = Team::open(1).await;
    let stranger = team
        .app
        .user("operator", "other@example.com", &["beta"])
        .await;

    for route in table()
        .iter()
        .filter(|route| route.access == Access::Operator)
        // This one only redirects.
        .filter(|route| route.path != "/deliveries/retry/preview")
        // These name their source in the request. The next test and `replay_results` cover them.
        .filter(|route| !route.path.contains("/events/replay"))
    {
        for form in [("id", DELIVERY), ("all", "1")] {
            let (other, changed) = team.visit(route, &stranger, form).await;
            assert!(
                !changed && !other.text().contains("1 delivery"),
                "{}",
                route.path
            );
            assert!(
                other.status == 404 || !route.path.contains('{'),
                "{}",
                route.path
            );

            let (own, changed) = team.visit(route, &team.operator, form).await;
            if route.path.ends_with("/recover") && route.method.changes() {
                assert_eq!(own.json()["error"]["code"], "no_recovery");
                continue;
            }
            assert!(
                own.status < 400 && !own.text().contains("s3cret"),
                "{}: {}",
                route.path,
                own.text()
            );
            assert_eq!(changed, route.method.changes(), "{}", route.path);
        }
    }

    let test = format!("/api/push-subscriptions/{}/tests/t1", team.id);
    assert_eq!(
        team.app.get(As::Token(&team.admin), &test).await.json()["error"],
        "no token: s3cret"
    );
}

#[tokio::test]
async fn bulk_replay_works_only_within_the_operators_rights() {
    let team = Team::open(2).await;
    let app = &team.app;
    let stranger = app.user("operator", "other@example.com", &["beta"]).await;
    let api = "/api/events/replay";
    let page = "/events/replay-all?source=alpha";
    let form = [("first", "1"), ("last", "1"), ("to", team.id.as_str())];
    let request = |source: &str| json!({"source": source, "push": [team.id]});

    for source in ["alpha", "beta"] {
        let response = app
            .call(As::Browser(&stranger), "POST", api, request(source))
            .await;
        assert_eq!(response.status, 404, "{source}");
    }
    assert_eq!(app.get(As::Browser(&stranger), page).await.status, 400);
    assert_eq!(app.form(Some(&stranger), page, &form).await.status, 404);

    let mut forced = request("alpha");
    forced["ignore_filter"] = json!(true);
    assert_eq!(team.post(api, forced).await.status, 403);

    assert!(team.page(page).await.contains("2 events"));
    let finished = app.form(Some(&team.operator), page, &form).await.text();
    assert!(finished.contains("Queued 1 event."), "{finished}");

    let batch = team.post(api, request("alpha")).await.json();
    assert_eq!(batch["subscriptions"][0]["open"], json!([1]));
    assert_eq!(batch["subscriptions"][0]["queued"], json!([2]));
}

#[tokio::test]
async fn operator_cannot_undo_a_pause_of_an_administrator_or_skip_a_backlog() {
    let team = Team::open(1).await;
    let path = |action: &str| format!("/api/push-subscriptions/{}/{action}", team.id);
    let page = format!("/push/{}", team.id);

    assert_eq!(team.post(&path("pause"), json!({})).await.status, 204);
    let shown = team.page(&page).await;
    assert!(shown.contains("/resume"));
    for hidden in ["/settings", "/delete", "s3cret"] {
        assert!(!shown.contains(hidden), "{hidden}");
    }

    team.post_as_admin(&path("pause"), json!({})).await;
    let disable = "select disable_subscription($1, 'gone')";
    for action in ["pause", "resume"] {
        assert_eq!(team.post(&path(action), json!({})).await.status, 403);
        assert!(!team.page(&page).await.contains("/resume"));
        team.app.db.execute(disable, &[&team.id]).await;
    }

    team.post_as_admin(&path("resume"), json!({})).await;
    team.app.db.execute(disable, &[&team.id]).await;
    assert_eq!(team.post(&path("resume"), json!({})).await.status, 204);

    store(&team.app, "alpha", 1).await;
    let response = team
        .post("/api/deliveries/cancel", json!({"subscription": team.id}))
        .await;
    assert_eq!(response.status, 403);
    assert_eq!(team.count("subscription_cursors where cursor = 1").await, 1);

    let replay = "/api/events/alpha/2/replay";
    assert_eq!(
        team.post(replay, json!({"push": [team.id]})).await.status,
        403
    );
    assert!(!team.page("/events/alpha/2").await.contains("Send now"));

    let newer = subscribe(&team.app, &team.admin, "alpha").await;
    let response = team.post(replay, json!({"push": [team.id, newer]})).await;
    assert_eq!(response.json()["recipients"], json!([newer]));
    team.post_as_admin(replay, json!({"push": [team.id]})).await;
}

#[tokio::test]
async fn operator_neither_crosses_sources_nor_ignores_filters() {
    let team = Team::open(1).await;
    store(&team.app, "beta", 1).await;
    let beta = subscribe(&team.app, &team.admin, "beta").await;
    let replay = "/api/events/alpha/1/replay";

    let response = team
        .post(replay, json!({"push": [beta], "dry_run": true}))
        .await;
    assert_eq!(response.status, 404);

    team.app
        .db
        .execute("update users set scopes = '{alpha,beta}'", &[])
        .await;
    assert_eq!(team.post(replay, json!({"push": [beta]})).await.status, 403);

    let response = team
        .post(replay, json!({"push": [team.id], "ignore_filter": true}))
        .await;
    assert_eq!(response.status, 403);
    assert_eq!(
        team.post(replay, json!({"push": [team.id]})).await.json()["deliveries"],
        json!([DELIVERY])
    );

    let replayed = team
        .post_as_admin("/api/events/beta/1/replay", json!({"push": [team.id]}))
        .await
        .json();
    let crossed = format!(
        "/deliveries/{}",
        replayed["deliveries"][0].as_str().expect("an id")
    );
    team.app
        .db
        .execute(
            "update deliveries set next_attempt_at = now() + interval '1 hour'",
            &[],
        )
        .await;

    assert!(
        team.page(&format!("/deliveries/{DELIVERY}"))
            .await
            .contains("Retry now")
    );
    assert!(!team.page(&crossed).await.contains("Retry now"));

    for (action, count) in [("retry", "count"), ("cancel", "cancelled")] {
        let response = team
            .post(&format!("/api{crossed}/{action}"), json!({}))
            .await;
        assert_eq!(response.status, 403);
        for dry_run in [true, false] {
            let all = json!({"subscription": team.id, "dry_run": dry_run});
            let response = team.post(&format!("/api/deliveries/{action}"), all).await;
            assert_eq!(response.json()[count], 1);
        }
    }
}

#[tokio::test]
async fn operator_cannot_retry_what_the_filter_excludes_by_now() {
    let team = Team::open(1).await;
    let pages = [
        format!("/deliveries/{DELIVERY}"),
        "/events/alpha/1".to_owned(),
    ];
    for page in &pages {
        assert!(team.page(page).await.contains("Retry now"), "{page}");
    }

    let path = format!("/api/push-subscriptions/{}", team.id);
    let change = json!({"where": {"type": "other"}});
    let response = team
        .app
        .call(As::Token(&team.admin), "PATCH", &path, change)
        .await;
    assert_eq!(response.status, 200);

    for page in &pages {
        let text = team.page(page).await;
        assert!(
            !text.contains("Retry now") && text.contains("Only an administrator can retry it"),
            "{page}"
        );
    }

    let retry = format!("/api/deliveries/{DELIVERY}/retry");
    assert_eq!(team.post(&retry, json!({})).await.status, 403);
    for dry_run in [true, false] {
        let all = json!({"all": true, "dry_run": dry_run});
        assert_eq!(
            team.post("/api/deliveries/retry", all).await.json()["count"],
            0
        );
    }

    team.post_as_admin(&retry, json!({})).await;
}

#[tokio::test]
async fn demotion_stops_a_running_bulk_action() {
    let team = Team::open(1_001).await;
    for statement in [
        "create function demote() returns trigger language plpgsql security definer as $$ begin
             update hooks_relay.users set role = 'member'; return null; end $$",
        "create trigger demote after update on deliveries
         for each statement execute function demote()",
    ] {
        team.app.db.execute(statement, &[]).await;
    }

    let response = team
        .post("/api/deliveries/retry", json!({"all": true}))
        .await;
    assert_eq!(response.status, 403);
    assert_eq!(team.count("deliveries where state = 'failed'").await, 1);

    team.app
        .db
        .execute("update users set role = 'operator'", &[])
        .await;
    let token = team
        .app
        .token("pat", &["account"], Some(team.operator.user_id))
        .await;
    let all = json!({"subscription": team.id, "include_failed": true});
    let response = team
        .app
        .call(As::Token(&token), "POST", "/api/deliveries/cancel", all)
        .await;
    assert_eq!(response.status, 403);
    assert_eq!(
        team.count("deliveries where state = 'cancelled'").await,
        1_000
    );
}

#[tokio::test]
async fn tokens_gain_nothing_beyond_the_operators_role() {
    let team = Team::open(1).await;
    let app = &team.app;
    let owner = Some(team.operator.user_id);
    let new = |scopes: &str| json!({"name": "tool", "scopes": [scopes]});

    for scopes in ["admin", "credentials", "operator,beta"] {
        assert_eq!(team.post("/api/me/tokens", new(scopes)).await.status, 403);
    }

    // A former administrator has such tokens.
    for kind in ["pat", "listener", "publish"] {
        app.token(
            kind,
            &["admin", "account", "credentials", "alpha", "beta"],
            owner,
        )
        .await;
    }
    let limited = "token_rights
        where reads <@ '{alpha}' and publishes = '{}' and not (is_admin or reads_credentials)";
    assert_eq!(team.count(limited).await, 3);

    for (scopes, status) in [("operator,beta", 404), ("operator,alpha", 204)] {
        let created = team.post_as_admin("/api/tokens", new(scopes)).await.json();
        let tool = As::Token(created["plaintext"].as_str().expect("a token"));
        let retry = format!("/api/deliveries/{DELIVERY}/retry");
        assert_eq!(
            app.call(tool, "POST", &retry, json!({})).await.status,
            status
        );
    }

    let ada = app.user("admin", "ada@example.com", &[]).await;
    let lesser = app.token("pat", &["account"], Some(ada.user_id)).await;
    let response = app
        .call(
            As::Token(&lesser),
            "POST",
            "/api/me/tokens",
            new("operator,alpha"),
        )
        .await;
    assert_eq!(response.status, 403);

    let path = format!("/api/users/{}", ada.user_id);
    let demotion = json!({"role": "operator"});
    let response = app.call(As::Browser(&ada), "PATCH", &path, demotion).await;
    assert_eq!(response.status, 409, "the last one");
}

//! Tests the limits of the role `operator`.

use crate::support::operator_role::{DELIVERY, Team, store};
use crate::support::test_app::As;
use hooks_inspector::http::access::Access;
use hooks_inspector::routes::table;
use hooks_testkit::relay::replay_request;
use serde_json::json;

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
            if route.path.ends_with("/recover") && route.changes() {
                assert_eq!(own.json()["error"]["code"], "no_recovery");
                continue;
            }
            assert!(
                own.status < 400 && !own.text().contains("s3cret"),
                "{}: {}",
                route.path,
                own.text()
            );
            assert_eq!(changed, route.changes(), "{}", route.path);
        }
    }

    let test = format!("/api/subscriptions/{}/tests/t1", team.id);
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
    let page = "/events/replay?source=alpha";
    let form = [("first", "1"), ("last", "1"), ("to", team.id.as_str())];
    let request = |source: &str| json!({"source": source, "subscriptions": [team.id]});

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
    let path = |action: &str| format!("/api/subscriptions/{}/{action}", team.id);
    let page = format!("/subscriptions/{}", team.id);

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

    let request = replay_request("alpha/2", json!([team.id]));
    let batch = team.post("/api/events/replay", request).await.json();
    assert_eq!(batch["subscriptions"][0]["not_reached"], json!([2]));
    assert_eq!(team.count("deliveries where sequence = 2").await, 0);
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

    let path = format!("/api/subscriptions/{}", team.id);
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

    let retry = "/api/deliveries/retry";
    let named = json!({"ids": [DELIVERY]});
    for request in [
        named.clone(),
        json!({"all": true}),
        json!({"all": true, "dry_run": true}),
    ] {
        assert_eq!(team.post(retry, request).await.json()["count"], 0);
    }

    assert_eq!(team.post_as_admin(retry, named).await.json()["count"], 1);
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

    for (scopes, count) in [("operator,beta", 0), ("operator,alpha", 1)] {
        let created = team.post_as_admin("/api/tokens", new(scopes)).await.json();
        let tool = As::Token(created["plaintext"].as_str().expect("a token"));
        let named = json!({"ids": [DELIVERY]});
        let retried = app.call(tool, "POST", "/api/deliveries/retry", named).await;
        assert_eq!(retried.json()["count"], count);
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

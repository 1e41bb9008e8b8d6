//! Tests the limits of the role `operator`.

use crate::support::operator_role::{DELIVERY, Team, store, subscribe};
use crate::support::test_app::As;
use hooks_testkit::relay::replay_request;
use serde_json::json;

#[tokio::test]
async fn operator_neither_crosses_sources_nor_ignores_filters() {
    let team = Team::open(1).await;
    store(&team.app, "beta", 1).await;
    let beta = subscribe(&team.app, &team.admin, "beta").await;
    let replay = "/api/events/replay";
    let to_beta = replay_request("alpha/1", json!([beta]));
    assert_eq!(team.post(replay, to_beta.clone()).await.status, 404);

    team.app
        .db
        .execute("update users set scopes = '{alpha,beta}'", &[])
        .await;
    assert_eq!(team.post(replay, to_beta).await.status, 403);

    let own = replay_request("alpha/1", json!([team.id]));
    let mut forced = own.clone();
    forced["ignore_filter"] = json!(true);
    assert_eq!(team.post(replay, forced).await.status, 403);
    let batch = team.post(replay, own).await.json();
    assert_eq!(batch["subscriptions"][0]["deliveries"], json!([DELIVERY]));

    let from_beta = replay_request("beta/1", json!([team.id]));
    let batch = team.post_as_admin(replay, from_beta).await.json();
    let crossed_id = &batch["subscriptions"][0]["deliveries"][0];
    let crossed = format!("/deliveries/{}", crossed_id.as_str().expect("an id"));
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

    let named = json!({"ids": [crossed_id]});
    let retried = team.post("/api/deliveries/retry", named).await;
    assert_eq!(retried.json()["count"], 0);
    let cancelled = team.post(&format!("/api{crossed}/cancel"), json!({})).await;
    assert_eq!(cancelled.status, 403);

    for (action, count) in [("retry", "count"), ("cancel", "cancelled")] {
        for dry_run in [true, false] {
            let all = json!({"subscription": team.id, "dry_run": dry_run});
            let response = team.post(&format!("/api/deliveries/{action}"), all).await;
            assert_eq!(response.json()[count], 1);
        }
    }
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

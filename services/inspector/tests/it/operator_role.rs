//! Tests the limits of the role `operator`.

use crate::support::operator_role::{DELIVERY, Team, store, subscribe};
use crate::support::test_app::As;
use serde_json::json;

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

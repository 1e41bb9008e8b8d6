//! Tests the limits of the role `operator`.

use crate::support::operator_role::{DELIVERY, Team, store, subscribe};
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

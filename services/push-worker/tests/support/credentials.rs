//! Subscriptions with credentials, a token server, and the results of their deliveries.

use super::rig::{Rig, SOURCE, tester};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::SubscriptionTest;
use hooks_inspector_domain::push::test_requests;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::receiver::{Receiver, Request, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};

pub async fn subscribe(rig: &Rig, name: &str, url: &str, settings: Value) -> SubscriptionId {
    let mut new = NewSubscription::new(name, SOURCE, url);
    new.settings = new
        .settings
        .with(settings.as_object().expect("an object"))
        .expect("valid settings");
    rig.subscribe_with(new).await
}

/// Sends a test request and waits for its result.
pub async fn test_request(rig: &Rig, subscription: &SubscriptionId) -> SubscriptionTest {
    let operator = rig.operator().await;
    let id = test_requests::request(&operator, &tester(), subscription)
        .await
        .expect("requested");

    until(TIMEOUT, "the test to finish", async || {
        let test = test_requests::show(
            &operator,
            subscription,
            &id,
            hooks_inspector_api::Role::Admin,
        )
        .await
        .expect("read")
        .expect("there");
        if test.outcome.is_some() {
            Ok(test)
        } else {
            Err(format!("{test:?}"))
        }
    })
    .await
}

pub async fn delivered(rig: &Rig, count: i64) {
    until(TIMEOUT, &format!("{count} deliveries"), async || {
        rig.count("delivered").await == count
    })
    .await;
}

pub async fn unsent_reason(rig: &Rig, subscription: &SubscriptionId) -> String {
    let (id, _) = rig.unsent(subscription).await;
    rig.db
        .query_one("select unsent_reason from deliveries where id = $1", &[&id])
        .await
        .get(0)
}

/// The response that was recorded for the only attempt.
pub async fn recorded_response(rig: &Rig) -> Vec<u8> {
    let sql = "select response from attempts";
    rig.db.query_one(sql, &[]).await.get(0)
}

pub fn oauth2(token_url: &str) -> Value {
    json!({"token_url": token_url, "client_id": "my id", "client_secret": "a+b%c:d"})
}

/// Issues `token-1`, `token-2` and so on at `/token`.
pub fn issue_tokens(server: &Receiver, expires_in: Value) {
    let issued = AtomicUsize::new(0);
    server.respond_with("/token", move |_| {
        let token = format!("token-{}", issued.fetch_add(1, Ordering::SeqCst) + 1);
        Script::status(200)
            .body(json!({"access_token": token, "expires_in": expires_in}).to_string())
    });
}

pub fn authorization(request: &Request) -> &str {
    request.header("authorization").unwrap_or_default()
}

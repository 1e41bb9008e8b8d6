//! A subscription for actions that cannot be undone.

use super::push::subscribe;
use super::source_pages::Admin;
use super::test_app::As;
use hooks_testkit::http::RawResponse;
use serde_json::Value;

pub async fn call(ada: &Admin, method: &str, path: &str, body: Value) -> RawResponse {
    let path = format!("/api{path}");
    ada.app
        .call(As::Browser(&ada.browser), method, &path, body)
        .await
}

/// Creates a subscription, and returns its id and its path.
pub async fn shop(ada: &Admin) -> (String, String) {
    ada.app.store("alpha", "1 minute", &[]).await;
    let created = subscribe(&ada.app, &ada.app.admin_token().await, "shop").await;
    let id = created["id"].as_str().expect("an id");
    (id.to_owned(), format!("/subscriptions/{id}"))
}

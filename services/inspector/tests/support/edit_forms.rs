//! Open forms, and changes through the API that conflict with them.

use super::open_form::OpenForm;
use super::source_pages::{assert_has, between};
use super::test_app::{As, Browser, TestApp};
use hooks_testkit::http::RawResponse;
use serde_json::Value;

pub async fn settings<'a>(app: &'a TestApp, ada: &'a Browser, id: &str) -> OpenForm<'a> {
    let path = format!("/subscriptions/{id}/settings");
    OpenForm::open(app, ada, &path, &format!("/subscriptions/{id}/change")).await
}

pub async fn get(app: &TestApp, ada: &Browser, path: &str) -> Value {
    app.get(As::Browser(ada), path).await.json()
}

pub async fn patch(app: &TestApp, ada: &Browser, path: &str, change: Value) {
    let response = app.call(As::Browser(ada), "PATCH", path, change).await;
    assert_eq!(response.status, 200, "{}", response.text());
}

#[track_caller]
pub fn assert_conflict(response: &RawResponse, theirs: &str, yours: &str) {
    let page = response.text();
    assert_has(between(&page, r#"class="theirs""#, "</td>"), &[theirs]);
    assert_has(between(&page, r#"class="yours""#, "</td>"), &[yours]);
}

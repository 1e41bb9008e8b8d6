//! Tests the API for rejected requests.

use crate::support::rejected::record_rejection;
use crate::support::test_app::{As, TestApp};
use serde_json::json;

#[tokio::test]
async fn rejected_requests_are_listed_and_shown_to_administrators() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let member = app.user("member", "mem@example.com", &["alpha"]).await;
    for verdict in ["stale", "bad_signature"] {
        record_rejection(&app, "alpha", verdict).await;
    }
    record_rejection(&app, "beta", "malformed").await;

    let list = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected")
        .await;
    assert_eq!(list.status, 200, "{}", list.text());
    let list = list.json()["items"].clone();
    let verdicts: Vec<_> = list
        .as_array()
        .unwrap()
        .iter()
        .map(|request| request["verdict"].clone())
        .collect();
    assert_eq!(verdicts, ["bad_signature", "stale"]);

    let path = format!("/api/sources/alpha/rejected/{}", list[1]["id"]);
    let shown = app.get(As::Token(&admin), &path).await.json();
    assert_eq!(shown["verdict"], "stale");
    assert_eq!(shown["reasons"], json!(["why", "more"]));
    assert_eq!(shown["headers"], json!([["X-Sig", "***"], ["x-sig", "b"]]));
    let target = "/ingest/x?a=1&access%5Ftoken=***";
    assert_eq!(shown["target"], json!(target));
    assert_eq!(shown["remote_addr"], "192.0.2.7");
    assert_eq!(shown["body_base64"], "Ym9keQ==");
    assert_eq!(shown["body_bytes"], 70000);

    let newest = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected/latest")
        .await
        .json();
    assert_eq!(newest["verdict"], "bad_signature");

    // Ids of another source, unknown ids and invalid ids.
    for id in [list[0]["id"].as_i64().unwrap() + 1, 0] {
        let path = format!("/api/sources/alpha/rejected/{id}");
        assert_eq!(app.get(As::Token(&admin), &path).await.status, 404);
    }
    let response = app
        .get(As::Token(&admin), "/api/sources/alpha/rejected/x")
        .await;
    assert_eq!(response.status, 404);

    assert_eq!(app.get(As::Browser(&member), &path).await.status, 403);
}

//! The audit log contains every operator's action and every sign-in, including rejected ones, and
//! never a secret.

use crate::support::audit::successful_json;
use crate::support::test_app::{As, TestApp};

#[tokio::test]
async fn failed_sign_in_has_the_outcome_rejected() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let response = app
        .try_sign_in("ada@example.com", "not her password", &[])
        .await;
    assert_eq!(response.status, 401);

    let entries = successful_json(
        &app.get(As::Browser(&ada), "/api/audit?outcome=rejected")
            .await,
    );
    assert_eq!(
        entries["items"].as_array().map(Vec::len),
        Some(1),
        "{entries}"
    );
    assert_eq!(entries["items"][0]["outcome"], "rejected");

    let page = app
        .get(As::Browser(&ada), "/audit?outcome=rejected")
        .await
        .text();
    assert!(page.contains("failed to sign in as"), "{page}");
}

#[tokio::test]
async fn actor_is_found_by_their_address_in_any_case() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "Ada@Example.com", &[]).await;

    let mut pages = Vec::new();
    for actor in ["ada@example.com", "ADA@EXAMPLE.COM", "Ada@Example.com"] {
        let path = format!("/api/audit?actor={actor}");
        pages.push(successful_json(&app.get(As::Browser(&ada), &path).await));
    }

    assert_eq!(pages[0]["items"][0]["actor"], "Ada@Example.com");
    assert!(pages.iter().all(|page| *page == pages[0]));
}

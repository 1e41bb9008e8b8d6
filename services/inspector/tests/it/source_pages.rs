//! Tests the pages that add, set up, edit, delete and restore sources.

use crate::support::source_pages::{Admin, SECRET, assert_has, result_link};
use crate::support::test_app::Stored;

#[tokio::test]
async fn setup_page_follows_a_source_from_its_creation_to_the_first_event() {
    let ada =
        Admin::open("public_url: https://hooks.example.com\ninspector: {hosts: [127.0.0.1]}").await;

    let page = ada.add_stripe("").await;
    assert_has(
        &page,
        &[
            "https://hooks.example.com/ingest/pay",
            "Workbench",
            "Needs a secret",
            "Save secret",
        ],
    );
    assert!(
        !page.contains("Generate a secret"),
        "Stripe chooses the secret"
    );

    for (path, next) in [
        ("/", "/sources/pay/setup"),
        ("/sources", "/sources/pay"),
        ("/sources/pay", "/sources/pay/setup"),
    ] {
        assert_has(
            &ada.page(path).await,
            &["Needs a secret", &format!("href=\"{next}\"")],
        );
    }

    let api_key = hooks_testkit::sign::stripe_api_key("51Private0123456789");
    let refused = ada
        .post("/sources/pay/secret", &[("secret", &api_key)])
        .await
        .text();
    assert_has(&refused, &["like an API key", "Needs a secret"]);
    assert!(!refused.contains("51Private"), "{refused}");

    let page = ada
        .submit(
            "/sources/pay/secret",
            &[("secret", "'whsec_51Private0123456789'")],
        )
        .await;
    assert_has(&page, &["is in quotes", "Waiting for the first event"]);
    assert!(!page.contains("51Private"), "{page}");

    let reject = "insert into rejected_requests (source, at, verdict, status, certain,
            reasons, method, target, headers, body, body_bytes)
        values ('pay', now() - interval '1h', 'bad_signature', 401, true, '{<wrong>}',
            'POST', '/', '', '', 0)";
    ada.app.db.execute(reject, &[]).await;
    assert_has(
        &ada.page(&result_link(&page)).await,
        &["A request was rejected", "&lt;wrong&gt;"],
    );

    let page = ada
        .submit(
            "/sources/pay/secret",
            &[("secret", SECRET), ("previous", "now")],
        )
        .await;
    assert_has(&page, &["Waiting for the first event"]);
    assert!(
        !page.contains(SECRET) && !page.contains("stays valid until"),
        "{page}"
    );

    ada.app.store("pay", "0s", &[Stored::default()]).await;
    for path in [&result_link(&page), "/sources/pay/setup"] {
        assert_has(
            &ada.page(path).await,
            &["It works.", r#"href="/events/pay/1""#],
        );
    }

    let page = ada
        .submit(
            "/sources/pay/secret",
            &[("secret", "whsec_next"), ("previous", "overlap")],
        )
        .await;
    assert_has(&page, &["Waiting for the next event", "stays valid until"]);
}

//! Tests who sees the first steps, and for how long.

use crate::support::event_pages::assert_order;
use crate::support::first_visit::first_page;
use crate::support::test_app::{Stored, TestApp};
use hooks_inspector::app::Dependencies;
use hooks_inspector_api::dev::{DevSettings, SignInLinks};
use hooks_testkit::db::TestDb;
use std::path::Path;

#[tokio::test]
async fn only_administrators_get_the_steps_and_they_outlast_a_sample() {
    let dev = DevSettings {
        in_compose: false,
        links: SignInLinks::in_folder(Path::new("/nowhere")),
        ingest_url: Some("http://localhost:8080".to_owned()),
        subscribe_url: None,
    };
    let dependencies = Dependencies {
        dev: Some(dev),
        ..Dependencies::default()
    };
    let app = TestApp::with(TestDb::create().await, "", dependencies).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    let member = app.user("member", "mem@example.com", &["beta"]).await;
    app.store("hooks.system", "1 hour", &[Stored::default()])
        .await;

    assert_order(
        &first_page(&app, &ada).await,
        &[
            "Three steps",
            "hooksctl send ",
            "Waiting for your first event",
        ],
    );

    let page = first_page(&app, &member).await;
    assert!(page.contains("beta GitHub · No events yet"), "{page}");
    assert!(!page.contains("step"), "{page}");

    app.store("demo", "1 minute", &[Stored::default()]).await;
    assert_order(
        &first_page(&app, &ada).await,
        &["One step done", "hooksctl forward", "1 received"],
    );
}

//! Tests that a form saves only what its user has changed, and asks before it loses anything.

use crate::support::edit_forms::{assert_conflict, get, patch, settings};
use crate::support::event_pages::{open, page_text, subscribe};
use crate::support::open_form::OpenForm;
use crate::support::script_preview::use_inspector_for_scripts;
use crate::support::source_pages::{Admin, SECRET, assert_has};
use crate::support::test_app::As;
use serde_json::json;

const SOURCE_SETTINGS: &str = "/sources/pay/settings";

async fn source_settings(ada: &Admin) -> OpenForm<'_> {
    OpenForm::open(&ada.app, &ada.browser, SOURCE_SETTINGS, SOURCE_SETTINGS).await
}

#[tokio::test]
async fn conflict_in_a_secret_is_noticed_but_not_shown() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let path = format!("/api/subscriptions/{id}");
    let login = |password| json!({"basic_auth": {"username": "relay", "password": password}});
    patch(&app, &ada, &path, login("hunter2-first")).await;
    let form = settings(&app, &ada, &id).await;
    patch(&app, &ada, &path, login("hunter2-theirs")).await;

    let form = form.with("basic_auth.password", "hunter2-mine");
    let conflict = form.submit(409).await;

    assert_conflict(&conflict, "password: ***", "password: ***");
    assert!(!conflict.text().contains("hunter2"), "{}", conflict.text());
}

#[tokio::test]
async fn change_that_commits_while_a_form_waits_for_its_lock_is_a_conflict() {
    let ada = Admin::open("push: {allow_destinations: [loopback]}").await;
    let (app, browser) = (&ada.app, &ada.browser);
    ada.add_stripe(SECRET).await;
    let id = subscribe_to_pay(&ada).await;
    let action = format!("/users/{}/change", browser.user_id);

    for (form, sql) in [
        (
            settings(app, browser, &id).await.with("name", "mine"),
            "select from subscription_cursors for update; update subscriptions set name = 'theirs'",
        ),
        (
            source_settings(&ada)
                .await
                .with("public_url", "https://mine.example.com/"),
            r#"select lock_sources(); update sources
               set settings = '{"public_url": "https://theirs.example.com/"}' where name = 'pay'"#,
        ),
        (
            OpenForm::open(app, browser, "/users", &action)
                .await
                .with("name", "mine"),
            "update users set name = 'theirs'",
        ),
    ] {
        let conflict = app.db.overtake(form.submit(409), sql).await;
        assert_conflict(&conflict, "theirs", "mine");
    }
}

async fn subscribe_to_pay(ada: &Admin) -> String {
    let fields = [("source", "pay"), ("url", "http://127.0.0.1:9/")];
    ada.submit("/subscriptions", &fields).await;
    let row = ada.app.db.query_one("select id from subscriptions", &[]);
    row.await.get(0)
}

#[tokio::test]
async fn stale_source_form_keeps_what_it_does_not_change() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let change = async |change| patch(&ada.app, &ada.browser, "/api/sources/pay", change).await;
    change(json!({"retention": "90d", "ack": {"status": 200}})).await;
    let stale = source_settings(&ada).await;
    change(json!({"retention": "forever", "paused": true, "ack": null})).await;

    stale.clone().with("expect_every", "1h").submit(303).await;
    let conflict = stale.with("retention", "30d").submit(409).await;

    assert_conflict(&conflict, "forever", "30d");
    assert_eq!(
        ada.source("pay").await["settings"],
        json!({"verifier": "stripe", "retention": "forever", "paused": true, "expect_every": "1h"})
    );
}

#[tokio::test]
async fn stale_recovery_form_does_not_replace_newer_settings() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let path = "/sources/pay/settings/recover";
    let open = async || {
        let form = OpenForm::open(&ada.app, &ada.browser, path, path).await;
        form.with("key", "rk_private")
            .with("signing_secret", SECRET)
    };
    let stale = open().await;
    open().await.with("every", "10m").submit(303).await;
    let stored = async || ada.source("pay").await["settings"]["recover"].take();

    stale.clone().with("hook", "we_7").submit(303).await;
    let expected = json!({"with": "stripe", "every": "10m", "hook": "we_7"});
    assert_eq!(stored().await, expected);

    let other_key = stale.clone().with("key", "rk_other").submit(409).await;
    assert_conflict(&other_key, "***", "***");

    let conflict = stale.clone().with("every", "20m").submit(409).await;
    assert_conflict(&conflict, "10m", "20m");
    assert!(!conflict.text().contains("rk_private"));

    stale.again(&conflict).submit(303).await;
    let expected = json!({"with": "stripe", "every": "20m", "hook": "we_7"});
    assert_eq!(stored().await, expected);
}

#[tokio::test]
async fn stale_user_form_does_not_give_back_a_role() {
    let (app, ada) = open(&[]).await;
    let bob = app.user("admin", "bob@example.com", &[]).await;
    let path = format!("/api/users/{}", bob.user_id);
    let action = format!("/users/{}/change", bob.user_id);
    let stale = OpenForm::open(&app, &ada, "/users", &action).await;
    let demotion = json!({"role": "member", "sources": ["beta"]});
    patch(&app, &ada, &path, demotion).await;

    stale.clone().with("name", "Robert").submit(303).await;
    let conflict = stale.with("role", "operator").submit(409).await;

    assert_conflict(&conflict, "Member", "Operator");
    let user = get(&app, &ada, &path).await;
    assert_eq!([&user["name"], &user["role"]], ["Robert", "member"]);
    assert_eq!(user["sources"], json!(["beta"]));
}

#[tokio::test]
async fn new_verifier_erases_no_secret_unasked() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    let status = async || ada.source("pay").await["status"].take();

    let caller = As::Browser(&ada.browser);
    let change = json!({"verifier": "github"});
    let refused = ada.app.call(caller, "PATCH", "/api/sources/pay", change);
    assert_eq!(
        refused.await.json()["error"]["code"],
        "secrets_would_be_erased"
    );

    let as_in_the_reference = "verifier: {preset: stripe, timestamp: {max_future: 300}}";
    let form = source_settings(&ada).await;
    let form = form.with("verifier", as_in_the_reference);
    let question = form.submit(409).await;
    assert_has(&question.text(), &["erases its secret"]);

    let with_secret = form.again(&question).with("secret", SECRET);
    with_secret.submit(303).await;
    assert_eq!(
        ada.source("pay").await["settings"]["verifier"],
        json!({"preset": "stripe", "timestamp": {"max_future": 300}})
    );
    source_settings(&ada).await.submit(303).await;
    assert_eq!(status().await, "active");

    let form = source_settings(&ada).await.with("verifier", "github");
    let question = form.submit(409).await;
    let agreed = form.again(&question).checking("erase_secrets", &question);
    agreed.submit(303).await;
    assert_eq!(status().await, "needs_secret");
}

#[tokio::test]
async fn script_is_previewed_with_the_url_and_the_filter_in_the_form() {
    use_inspector_for_scripts();
    let (app, ada) = open(&["a", "b"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;
    let new = OpenForm::open(&app, &ada, "/subscriptions/new", "/subscriptions").await;

    for (form, id) in [(settings(&app, &ada, &id).await, &*id), (new, "new")] {
        let form = form
            .with("url", "localhost:3000/typed")
            .with("where", "type=a")
            .with("transform", "function handler(webhook) { return webhook; }");
        let action = format!("/subscriptions/{id}/preview");

        let text = page_text(&form.submit_to(&action, 200).await);
        assert_has(&text, &["alpha/1", "POST http://localhost:3000/typed"]);
        assert!(!text.contains("alpha/2"), "{text}");
    }
}

#[tokio::test]
async fn settings_show_the_receiver_and_the_real_limit_of_the_timeout() {
    let (app, ada) = open(&["a"]).await;
    let id = subscribe(&app, &ada, "shop", "latest").await;

    for timeout in ["10", "2h"] {
        let form = settings(&app, &ada, &id).await.with("timeout", timeout);
        let page = form.submit(400).await.text();

        assert_has(&page, &["from 1s to 45s", "http://127.0.0.1:9/hook"]);
        assert!(!page.contains("s3cret"), "{page}");
    }
}

#[tokio::test]
async fn administrator_resets_a_password() {
    let (app, ada) = open(&[]).await;
    let bob = app.user("member", "bob@example.com", &[]).await;
    let path = format!("/users/{}/reset-password", bob.user_id);
    assert_has(&app.get(As::Browser(&ada), "/users").await.text(), &[&path]);

    let form = OpenForm::open(&app, &ada, &path, &path).await;
    let rejected = form
        .clone()
        .with("new_password", "2short")
        .submit(400)
        .await;
    let form = form.again(&rejected);
    assert_eq!(form.value("new_password"), "");

    let password = "a phrase of his own";
    form.with("new_password", password).submit(303).await;
    assert_eq!(app.get(As::Browser(&bob), "/api/me").await.status, 401);
    let sign_in = app.try_sign_in("bob@example.com", password, &[]).await;
    assert_eq!(sign_in.status, 303);
}

//! Tests that a form which is shown again keeps what was typed and chosen, including its secrets.

use crate::support::event_pages::open;
use crate::support::open_form::OpenForm;
use crate::support::source_pages::{Admin, SECRET, assert_has};
use crate::support::test_app::Stored;

#[tokio::test]
async fn rejected_rotation_keeps_the_choice() {
    let ada = Admin::open("").await;
    ada.add_stripe(SECRET).await;
    ada.app.store("pay", "0s", &[Stored::default()]).await;
    let path = "/sources/pay/rotate";

    for choice in ["now", "overlap"] {
        let form = OpenForm::open(&ada.app, &ada.browser, path, path).await;
        let form = form.with("previous", choice);

        assert_eq!(
            form.again(&form.submit(400).await).value("previous"),
            choice
        );
    }
}

#[tokio::test]
async fn source_without_a_preset_is_added_with_the_secret_of_its_first_try() {
    let ada = Admin::open("").await;
    let scheme = "type: hmac\r\nsignature: header:X-Acme-Signature\r\nsigned: \"{body}\"";
    let form = OpenForm::open(&ada.app, &ada.browser, "/sources?new", "/sources")
        .await
        .with("verifier", "other")
        .with("name", "preview")
        .with("secret", SECRET)
        .with("scheme", &format!("{scheme}\r\nsecret: {SECRET}"));

    let rejected = form.submit(400).await;
    assert_has(&rejected.text(), &[r#"id="error-scheme""#]);
    assert!(!rejected.text().contains(SECRET), "{}", rejected.text());

    let form = form.again(&rejected).with("scheme", scheme);
    let created = form.submit(303).await;
    ada.page(created.header("location").expect("a page")).await;

    let source = ada.source("preview").await;
    assert_eq!(source["status"], "active");
    assert_eq!(source["settings"]["verifier"]["type"], "hmac");
    assert_has(&ada.page("/sources/preview").await, &["/ingest/preview"]);
}

#[tokio::test]
async fn rejected_invite_and_token_keep_their_choices() {
    let (app, ada) = open(&[]).await;

    for (path, action, fields) in [
        (
            "/users?new",
            "/users/invites",
            [("role", "operator"), ("scopes", "admin")],
        ),
        ("/tokens?new", "/tokens", [("days", "30"), ("name", "ci")]),
    ] {
        let mut form = OpenForm::open(&app, &ada, path, action).await;
        for (name, value) in fields {
            form = form.with(name, value);
        }

        let [(name, value), _] = fields;
        assert_eq!(form.again(&form.submit(400).await).value(name), value);
    }
}

#[tokio::test]
async fn form_for_alerts_takes_a_short_url() {
    let (app, ada) = open(&[]).await;
    let path = "/subscriptions?alerts";
    let form = OpenForm::open(&app, &ada, path, path).await;

    form.with("url", "127.0.0.1:9/x").submit(303).await;

    let row = app.db.query_one("select url from subscriptions", &[]).await;
    assert_eq!(row.get::<_, &str>(0), "http://127.0.0.1:9/x");
}

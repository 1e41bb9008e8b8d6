//! Tests forms that keep what was entered, and the audit log in sentences.

use crate::support::settings::LOOPBACK;
use crate::support::test_app::{As, Stored, TestApp};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{OnFailure, SigningScheme};
use serde_json::{Map, Value, json};

/// The settings that have a column, as members of a body. `credentials.rs` tests the encrypted
/// ones.
fn columns(settings: &SubscriptionSettings) -> Map<String, Value> {
    let mut members: Map<String, Value> =
        serde_json::from_value(json!(settings)).expect("an object");
    members.retain(|name, _| name.parse::<EncryptedSetting>().is_err());
    members
}

#[test]
fn chat_service_is_detected_from_its_url() {
    for (url, expected) in [
        ("hooks.slack.com/services/T/B/x", "slack"),
        ("team.cloud.mattermost.com/hooks/x", "slack"),
        ("team.rocket.chat/hooks/x/y", "slack"),
        ("webexapis.com/v1/webhooks/incoming/x", "slack"),
        (
            "chat.example.com/api/v1/external/slack_incoming?api_key=x",
            "slack",
        ),
        ("discord.com/api/webhooks/1/x/slack", "slack"),
        ("Discord.com./api/webhooks/1/slackx?thread_id=2", "discord"),
        ("canary.discordapp.com/api/v10/webhooks/1/x", "discord"),
        (
            "a.0b.environment.api.powerplatform.com:443/powerautomate/\
             automations/direct/workflows/x",
            "teams",
        ),
        (
            "prod-1.westus.logic.azure.com:443/workflows/x/triggers/manual/paths/invoke?sig=x",
            "teams",
        ),
        ("team.webhook.office.com/webhookb2/x", "teams"),
        (
            "chat.googleapis.com/v1/spaces/x/messages?key=x&token=y",
            "google_chat",
        ),
        ("notdiscord.com/api/webhooks/1/x", "json"),
        ("hooks.slack.com.example.com/hooks.slack.com/", "json"),
    ] {
        let settings = SubscriptionSettings {
            url: format!("https://{url}"),
            ..SubscriptionSettings::default()
        };

        assert_eq!(
            settings.alert_format(SYSTEM_SOURCE),
            expected.parse().ok(),
            "{url}"
        );
        assert_eq!(settings.alert_format("door"), None);

        let scripted = SubscriptionSettings {
            transform: Some("…".into()),
            ..settings
        };
        assert_eq!(scripted.alert_format(SYSTEM_SOURCE), None);
    }
}

/// Fails if a new setting has no column, or is missing from `write_settings.sql`.
#[tokio::test]
async fn every_setting_is_stored_and_returned() {
    // No `..`: give a new setting a value other than its default.
    let changed = columns(&SubscriptionSettings {
        name: "renamed".into(),
        url: "http://127.0.0.1:9/new".into(),
        r#where: Some("type=push".into()),
        signing: SigningScheme::StandardWebhooks,
        renew_signatures: false,
        max_in_flight: 3,
        rate: Some(2.5),
        timeout: "12s".parse().ok(),
        ordered: true,
        // These conflict with `ordered`. `ordering.rs` and `debounce_setting.rs` store them.
        ordering_key: None,
        debounce: None,
        on_failure: OnFailure::Stop,
        preserve_method: true,
        forward_credentials: true,
        keep_proxy_headers: true,
        recorded_response_bytes: 100,
        success_statuses: vec![302, 409],
        retry: Some(json!({"schedule": ["5s"]})),
        preserve_path: true,
        headers: None,
        basic_auth: None,
        oauth2: None,
        tls: None,
        transform: None,
        format: AlertFormat::Teams,
    });

    let app = TestApp::open_with(LOOPBACK).await;
    let admin = app.admin_token().await;
    let new = json!({"source": "hooks.system", "url": "http://127.0.0.1:9/"});
    let created = app
        .call(As::Token(&admin), "POST", "/api/subscriptions", new)
        .await
        .json();
    let path = format!(
        "/api/subscriptions/{}",
        created["id"].as_str().expect("an id")
    );

    let updated = app
        .call(As::Token(&admin), "PATCH", &path, json!(changed))
        .await;
    assert_eq!(updated.status, 200, "{}", updated.text());

    let stored = app.get(As::Token(&admin), &path).await.json();
    let conflicting = ["ordering_key", "debounce"];
    for (name, value) in changed
        .iter()
        .filter(|(name, _)| !conflicting.contains(&name.as_str()))
    {
        assert_ne!(
            &created[name], value,
            "{name} needs a value other than its default"
        );
        assert_eq!(&stored[name], value, "{name} was not stored");
    }
}

/// The filter of the only subscription, and whether its cursor is marked as filtered.
async fn stored_filter(app: &TestApp) -> (Option<String>, bool) {
    let sql = "select filter::text, filter_id is not null from subscriptions, subscription_cursors";
    let row = app.db.query_one(sql, &[]).await;
    (row.get(0), row.get(1))
}

#[tokio::test]
async fn filter_is_entered_in_the_short_form_or_as_json() {
    let app = TestApp::open_with(LOOPBACK).await;
    let ada = app.user("admin", "ada@example.com", &[]).await;
    app.store("alpha", "1 hour", &[Stored::default()]).await;
    let new = |filter| {
        [
            ("source", "alpha"),
            ("url", "http://127.0.0.1:9/"),
            ("name", "shop"),
            ("where", filter),
        ]
    };

    let page = app
        .form(Some(&ada), "/subscriptions", &new("amount>="))
        .await;
    assert!(
        (400..500).contains(&page.status) && page.text().contains("value=\"amount&gt;=\""),
        "{}",
        page.text()
    );

    let response = app
        .form(Some(&ada), "/subscriptions", &new("amount>=7"))
        .await;
    assert_eq!(response.status, 200);
    let id: String = app
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let path = format!("/subscriptions/{id}/change");
    assert_eq!(
        stored_filter(&app).await,
        (Some("\"amount>=7\"".to_owned()), true)
    );

    let shown = app.get(As::Browser(&ada), "/subscriptions").await.text();
    assert!(
        shown.contains("amount&gt;=7") && shown.contains("No match yet"),
        "{shown}"
    );

    let wrong = app
        .form(
            Some(&ada),
            &path,
            &[("where", "{\"type\": {\"$gt\": true}}")],
        )
        .await
        .text();
    assert!(
        wrong.contains("type.$gt: expected a number or a string"),
        "{wrong}"
    );
    assert!(
        wrong.contains("value=\"{&quot;type&quot;: {&quot;$gt&quot;: true}}\""),
        "{wrong}"
    );

    let response = app
        .form(Some(&ada), &path, &[("where", "{\"type\": \"push\"}")])
        .await;
    assert_eq!(response.status, 303);
    assert_eq!(
        stored_filter(&app).await,
        (Some("{\"type\": \"push\"}".to_owned()), true)
    );

    assert_eq!(
        app.form(Some(&ada), &path, &[("where", " ")]).await.status,
        303
    );
    assert_eq!(stored_filter(&app).await, (None, false));
}

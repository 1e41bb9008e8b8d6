//! An inspector as a process, and subscriptions with credentials.

use super::test_app::{As, Stored, TestApp};
use hooks_core::secrets::sealed::Keyring;
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::http::RawResponse;
use hooks_testkit::process::Service;
use hooks_testkit::relay::Program;
use serde_json::{Value, json};

pub const URL: &str = "https://127.0.0.1:9/in";
pub const SUBSCRIPTIONS: &str = "/api/subscriptions";
pub const SCRIPT: &str = "function handler(webhook) { /* script-marker */ return webhook; }";

/// The inspector as a process, so that it runs scripts and has a log, and an administrator's token.
pub struct InspectorProcess {
    pub app: TestApp,
    pub inspector: Service,
    pub token: String,
    _config: ConfigFile,
}

impl InspectorProcess {
    pub async fn start() -> Self {
        let mut app = TestApp::open().await;
        app.store("alpha", "1 hour", &[Stored::default()]).await;

        let config = ConfigFile::write(&format!(
            "database_url: {}\npush: {{allow_destinations: [loopback]}}\n\
             sources:\n  alpha: {{verifier: github}}\n",
            app.db.url_for("inspector")
        ));
        let launch = Program::Inspector.launch(&config);
        // At this level, the driver logs the parameters of every statement.
        let launch = launch.env("HOOKS_LOG_LEVEL", "trace,tokio_postgres::query=debug");
        let inspector = launch.start_ready(TIMEOUT).await;
        app.running.runtime.address = inspector.address().await;

        let token = app.admin_token().await;
        Self {
            app,
            inspector,
            token,
            _config: config,
        }
    }

    pub async fn call(&self, method: &str, path: &str, body: Value) -> RawResponse {
        self.app
            .call(As::Token(&self.token), method, path, body)
            .await
    }

    /// Creates a subscription and returns its path.
    pub async fn create(&self, settings: Value) -> String {
        let created = self
            .call("POST", SUBSCRIPTIONS, new_subscription(settings))
            .await;
        assert_eq!(created.status, 201, "{}", created.text());
        format!(
            "{SUBSCRIPTIONS}/{}",
            created.json()["id"].as_str().expect("an id")
        )
    }

    /// Sends a change and returns the names of the settings that differ.
    pub async fn patch(&self, path: &str, changes: Value) -> Value {
        let response = self.call("PATCH", path, changes).await;
        assert_eq!(response.status, 200, "{}", response.text());
        response.json()["changed"].clone()
    }

    /// The settings of the only subscription, decrypted.
    pub async fn stored(&self, key: &str) -> Value {
        let row = self
            .app
            .db
            .query_one("select id, encrypted_settings from subscriptions", &[])
            .await;
        let keyring = Keyring::parse(&key.into()).expect("a key");
        json!(
            hooks_push_api::encrypted_settings::open(&keyring, row.get(0), row.get(1))
                .expect("settings")
        )
    }
}

/// Completes settings to the body that creates a subscription of `alpha`.
pub fn new_subscription(mut settings: Value) -> Value {
    settings["source"] = "alpha".into();
    settings
        .as_object_mut()
        .expect("an object")
        .entry("url")
        .or_insert(URL.into());
    settings
}

pub fn oauth2(token_url: &str, secret: &str) -> Value {
    json!({"token_url": token_url, "client_id": "relay", "client_secret": secret})
}

/// A certificate and its key.
pub fn identity() -> (String, String) {
    let created = rcgen::generate_simple_self_signed(["client".to_owned()]).expect("a certificate");
    (created.cert.pem(), created.signing_key.serialize_pem())
}

#[track_caller]
pub fn assert_rejected(response: &RawResponse, status: u16, parts: &[&str]) {
    let text = response.text();
    assert!(
        response.status == status && parts.iter().all(|part| text.contains(part)),
        "{parts:?}: {text}"
    );
    assert!(!text.contains("hunter2"), "{text}");
}

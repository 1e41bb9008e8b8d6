//! A relay with a provider of single sign-on.

pub mod browser;
pub mod provider;

use super::whole_relay;
use browser::Browser;
use hooks_testkit::http::RawResponse;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use provider::Provider;
use serde_json::{Value, json};

pub const CLIENT_SECRET: &str = "secret:of+the/client";

pub struct Setup {
    pub relay: Relay,
    pub provider: Provider,
}

impl Setup {
    pub async fn start() -> Self {
        Self::on(Receiver::start().await).await
    }

    pub async fn on(server: Receiver) -> Self {
        let settings = format!(
            "  one: {{verifier: generic_api_key, secret: KEY}}
public_url: https://hooks.example.com
trusted_proxies: [127.0.0.1]
inspector:
  oidc:
    issuer: {}
    client_id: hooks
    client_secret: '{CLIENT_SECRET}'
    redirect_url: https://hooks.example.com/login/oidc
    required: false
",
            server.url("")
        );

        Self {
            relay: whole_relay(&settings).await,
            provider: Provider::on(server),
        }
    }

    /// Replaces a text in `hooks.yaml`, and reloads the inspector.
    pub async fn reload(&self, old: &str, new: &str) {
        let yaml = std::fs::read_to_string(self.relay.config.path()).expect("the file");
        self.relay.config.rewrite(&yaml.replace(old, new));
        self.relay.inspector().reload().await;
    }

    /// Opens a new browser, and resets the rate limits so that they cannot hide a missing check.
    pub async fn browser(&self) -> Browser {
        self.relay.db.execute("delete from rate_limits", &[]).await;
        Browser::new(self.relay.address(Program::Inspector))
    }

    /// Returns the path of a new invite.
    pub async fn invite(&self, token: &str, role: &str) -> String {
        let invite = self
            .relay
            .call(token, "POST", "/api/invites", json!({"role": role}))
            .await;
        format!(
            "/signup?code={}",
            invite.json()["code"].as_str().expect("a code")
        )
    }

    /// Goes from a page to the provider and back, in a new browser. `changes` apply to Ada's
    /// claims.
    pub async fn visit(&self, path: &str, changes: &Value) -> (Browser, RawResponse) {
        let mut browser = self.browser().await;
        let authorization = browser.start(path, &[]).await;
        self.provider.issue(&authorization, changes);
        let response = browser.get(&authorization.callback()).await;
        (browser, response)
    }

    /// As [`Self::visit`], where that must succeed.
    pub async fn sign_in(&self, path: &str, changes: &Value) -> Browser {
        let (mut browser, response) = self.visit(path, changes).await;
        assert!(
            browser.is_signed_in().await,
            "{changes}: {}",
            response.text()
        );
        browser
    }

    /// Ada joins as an administrator.
    pub async fn ada(&self) -> Browser {
        self.sign_in(&self.invite(ADMIN, "admin").await, &json!({}))
            .await
    }

    pub async fn count(&self, rows: &str) -> i64 {
        self.relay
            .db
            .query_one(&format!("select count(*) from {rows}"), &[])
            .await
            .get(0)
    }

    /// Checks that the callback creates no session, and that the audit log records why. Returns the
    /// page.
    pub async fn assert_rejected(
        &self,
        case: &str,
        browser: &mut Browser,
        callback: &str,
    ) -> String {
        let rejections = "audit where outcome = 'rejected' and details ? 'reason'";
        let sessions_before = self.count("sessions").await;
        let rejections_before = self.count(rejections).await;

        let response = browser.get(callback).await;

        assert!(
            response.status >= 400 && ![429, 500].contains(&response.status),
            "{case}: {}",
            response.status
        );
        assert_eq!(
            self.count("sessions").await,
            sessions_before,
            "{case}: sessions"
        );
        assert_eq!(
            self.count(rejections).await,
            rejections_before + 1,
            "{case}: audit entries"
        );

        response.text()
    }
}

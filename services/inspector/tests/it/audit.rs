//! The audit log contains every operator's action and every sign-in, including rejected ones, and
//! never a secret.

use crate::test_app::{As, Browser, PASSWORD, Stored, TestApp, parse_browser};
use hooks_testkit::http::RawResponse;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Secrets used by the actions. None of them may appear in the audit log.
#[derive(Debug, Default)]
struct Secrets(Vec<String>);

impl Secrets {
    fn note(&mut self, text: &Value) -> String {
        let text = text.as_str().expect("a secret").to_owned();
        self.0.push(text.clone());
        text
    }

    fn note_browser(&mut self, browser: &Browser) {
        let (_, cookie) = browser.cookie.split_once('=').expect("a cookie");
        self.0.extend([cookie.to_owned(), browser.csrf.clone()]);
        // The cookie is `<id>.<secret>`. The audit log contains the id.
        self.0
            .extend(cookie.split_once('.').map(|(_, secret)| secret.to_owned()));
    }
}

/// Asserts that a request succeeded, and returns its JSON body, or null if it has none.
fn successful_json(response: &RawResponse) -> Value {
    assert!(
        (200..300).contains(&response.status),
        "{} {}",
        response.status,
        response.text()
    );

    if response.body.is_empty() {
        Value::Null
    } else {
        response.json()
    }
}

struct Scenario {
    app: TestApp,
    ada: Browser,
    secrets: Secrets,
}

impl Scenario {
    async fn begin() -> Self {
        let app = TestApp::open_with("push: {allow_destinations: [loopback]}").await;
        let ada = app.user("admin", "ada@example.com", &[]).await;

        app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 3])
            .await;
        let captured =
            "insert into captured_secrets (source, sealed) values ('alpha', 'sealed-bytes')";
        app.db.execute(captured, &[]).await;

        let mut secrets = Secrets(vec![PASSWORD.to_owned(), "sealed-bytes".to_owned()]);
        secrets.note_browser(&ada);
        Self { app, ada, secrets }
    }

    async fn act(&self, method: &str, path: &str, body: Value) -> Value {
        successful_json(
            &self
                .app
                .call(As::Browser(&self.ada), method, path, body)
                .await,
        )
    }

    async fn assert_rejected(&self, path: &str, body: Value, status: u16) {
        let response = self
            .app
            .call(As::Browser(&self.ada), "POST", path, body)
            .await;
        assert_eq!(response.status, status, "{path}: {}", response.text());
    }

    /// Creates, changes, deactivates and reactivates accounts; signs in and out, with right and
    /// wrong passwords.
    async fn users(&mut self) {
        let spare = self
            .act("POST", "/api/invites", json!({"role": "member"}))
            .await;
        let code = self.secrets.note(&spare["code"]);
        self.act("DELETE", &format!("/api/invites/{code}"), Value::Null)
            .await;

        let signup = json!({
            "code": code,
            "email": "x@example.com",
            "name": "X",
            "password": "never made, this one",
        });
        self.secrets.note(&signup["password"]);
        let response = self
            .app
            .call(As::Nobody, "POST", "/api/auth/signup", signup)
            .await;
        assert_ne!(response.status, 201);

        let bob = self.app.user("member", "bob@example.com", &["alpha"]).await;
        self.secrets.note_browser(&bob);
        for (email, password) in [
            ("bob@example.com", "a wrong guess"),
            ("a password typed as address", "x"),
        ] {
            let input = json!({"email": email, "password": password});
            let response = self
                .app
                .call(As::Nobody, "POST", "/api/auth/login", input)
                .await;
            assert_eq!(response.status, 401);
            self.secrets.0.push("a wrong guess".to_owned());
            self.secrets
                .0
                .push("a password typed as address".to_owned());
        }

        successful_json(
            &self
                .app
                .call(As::Browser(&bob), "POST", "/api/auth/logout", Value::Null)
                .await,
        );

        let user = format!("/api/users/{}", bob.user_id);
        self.act("PATCH", &user, json!({"sources": ["alpha", "beta"]}))
            .await;
        let reset = json!({"new_password": "quite another phrase"});
        self.secrets.note(&reset["new_password"]);
        self.act("POST", &format!("{user}/reset-password"), reset)
            .await;

        self.act(
            "POST",
            &format!("{user}/deactivate"),
            json!({"confirm": "bob@example.com"}),
        )
        .await;
        let login = json!({"email": "bob@example.com", "password": "quite another phrase"});
        let response = self
            .app
            .call(As::Nobody, "POST", "/api/auth/login", login)
            .await;
        assert_eq!(response.status, 403);
        self.act("POST", &format!("{user}/reactivate"), Value::Null)
            .await;

        let change =
            json!({"current_password": "not the right one", "new_password": "a phrase of her own"});
        self.secrets.note(&change["current_password"]);
        self.assert_rejected("/api/me/password", change, 401).await;
        let change = json!({"current_password": PASSWORD, "new_password": "a phrase of her own"});
        self.secrets.note(&change["new_password"]);
        self.act("POST", "/api/me/password", change).await;
    }

    /// Creates and revokes tokens with and without an owner; approves and denies pairings.
    async fn tokens(&mut self) {
        let created = self
            .act(
                "POST",
                "/api/tokens",
                json!({"name": "ci", "scopes": ["alpha"]}),
            )
            .await;
        self.secrets.note(&created["plaintext"]);
        let path = format!("/api/tokens/{}", created["id"].as_str().expect("an id"));
        self.act("POST", &format!("{path}/revoke"), Value::Null)
            .await;

        let personal = self
            .act(
                "POST",
                "/api/me/tokens",
                json!({"name": "mine", "scopes": ["account"]}),
            )
            .await;
        self.secrets.note(&personal["plaintext"]);
        self.act(
            "POST",
            &format!(
                "/api/me/tokens/{}/revoke",
                personal["id"].as_str().expect("an id")
            ),
            Value::Null,
        )
        .await;
        let revoked_token = personal["plaintext"].as_str().expect("a token");
        let response = self.app.get(As::Token(revoked_token), "/api/me").await;
        assert_eq!(response.status, 401);

        self.act("POST", "/api/sources/alpha/renew-secret", Value::Null)
            .await;

        for decision in ["approve", "deny"] {
            let started = successful_json(
                &self
                    .app
                    .call(
                        As::Nobody,
                        "POST",
                        "/api/auth/device/start",
                        json!({"scopes": ["alpha"]}),
                    )
                    .await,
            );
            self.secrets.note(&started["device_code"]);
            let code = self.secrets.note(&started["user_code"]);

            let approve = "/api/auth/device/approve";
            self.assert_rejected(
                approve,
                json!({"user_code": code, "password": "x", "granted_scopes": ["alpha"]}),
                401,
            )
            .await;

            let input = if decision == "deny" {
                json!({"user_code": code})
            } else {
                json!({
                    "user_code": code,
                    "password": "a phrase of her own",
                    "granted_scopes": ["alpha"],
                })
            };
            self.act("POST", &format!("/api/auth/device/{decision}"), input)
                .await;

            if decision == "approve" {
                let poll = json!({"device_code": started["device_code"]});
                let token = successful_json(
                    &self
                        .app
                        .call(As::Nobody, "POST", "/api/auth/device/poll", poll)
                        .await,
                );
                self.secrets.note(&token["token"]);
            }
        }
    }

    /// Takes a subscription and its deliveries through every action.
    async fn push(&mut self) {
        let input = json!({
            "source": "alpha",
            "url": "http://127.0.0.1:9/hook?key=of-the-receiver",
            "start": 0,
        });
        self.secrets
            .0
            .extend(["of-the-receiver".to_owned(), "of-another-one".to_owned()]);
        let created = self.act("POST", "/api/push-subscriptions", input).await;
        self.secrets.note(&created["signing_secret"]);
        let path = format!(
            "/api/push-subscriptions/{}",
            created["id"].as_str().expect("an id")
        );

        self.act(
            "PATCH",
            &path,
            json!({"url": "http://127.0.0.1:9/other?key=of-another-one"}),
        )
        .await;
        self.act("POST", &format!("{path}/pause"), json!({})).await;
        self.act("POST", &format!("{path}/resume"), Value::Null)
            .await;
        let rotated = self
            .act("POST", &format!("{path}/rotate-secret"), json!({}))
            .await;
        self.secrets.note(&rotated["signing_secret"]);
        self.act("POST", &format!("{path}/test"), Value::Null).await;

        self.act(
            "POST",
            "/api/events/alpha/1/replay",
            json!({"listeners": true, "push": "all"}),
        )
        .await;
        self.act(
            "POST",
            "/api/deliveries/retry",
            json!({"subscription": created["id"]}),
        )
        .await;

        let list = self
            .app
            .get(As::Browser(&self.ada), "/api/deliveries?source=alpha")
            .await
            .json();
        let delivery = list["items"][0]["id"]
            .as_str()
            .expect("a delivery")
            .to_owned();
        self.act(
            "POST",
            &format!("/api/deliveries/{delivery}/cancel"),
            Value::Null,
        )
        .await;

        self.app
            .db
            .execute(
                "update deliveries set state = 'failed', failure = 'exhausted' where id = $1",
                &[&delivery],
            )
            .await;
        self.act(
            "POST",
            &format!("/api/deliveries/{delivery}/retry"),
            Value::Null,
        )
        .await;

        self.act(
            "POST",
            "/api/deliveries/cancel",
            json!({"subscription": created["id"]}),
        )
        .await;
        self.act("DELETE", &path, Value::Null).await;
    }
}

/// All actions with their outcomes. A new kind of action needs a line here and a step above.
const EXPECTED: &[&str] = &[
    "delivery.cancel done",
    "delivery.cancel_many done",
    "delivery.retry done",
    "delivery.retry_many done",
    "device_pairing.approve done",
    "device_pairing.approve rejected",
    "device_pairing.deny done",
    "device_pairing.start done",
    "event.replay done",
    "event.replay_to_listeners done",
    "invite.consume done",
    "invite.consume rejected",
    "invite.create done",
    "invite.revoke done",
    "push.active done",
    "push.create done",
    "push.delete done",
    "push.paused done",
    "push.rotate_secret done",
    "push.test done",
    "push.update done",
    "session.create done",
    "session.create rejected",
    "session.delete done",
    "source.renew_secret done",
    "token.create done",
    "token.revoke done",
    "token.use rejected",
    "user.create done",
    "user.deactivate done",
    "user.password_change done",
    "user.password_change rejected",
    "user.password_reset done",
    "user.reactivate done",
    "user.update done",
];

#[tokio::test]
async fn every_action_and_sign_in_is_audited_without_secrets() {
    let mut scenario = Scenario::begin().await;

    scenario.users().await;
    scenario.tokens().await;
    scenario.push().await;

    let audited = scenario.app.audited().await;
    let seen: BTreeSet<String> = audited
        .iter()
        .map(|(action, outcome)| format!("{action} {outcome}"))
        .collect();
    let expected: BTreeSet<String> = EXPECTED.iter().map(|line| (*line).to_owned()).collect();
    assert_eq!(seen, expected);

    let rows = scenario
        .app
        .db
        .query("select a::text as row from audit a", &[])
        .await;
    for row in &rows {
        let row: String = row.get("row");
        for secret in &scenario.secrets.0 {
            assert!(!row.contains(secret.as_str()), "{secret} stands in {row}");
        }
    }

    // Every row has an address and a request id.
    let bare = "select count(*) from audit where address is null or request_id is null";
    assert_eq!(
        scenario.app.db.query_one(bare, &[]).await.get::<_, i64>(0),
        0
    );

    let again = json!({"email": "ada@example.com", "password": "a phrase of her own"});
    parse_browser(
        &scenario
            .app
            .call(As::Nobody, "POST", "/api/auth/login", again)
            .await,
    );
}

#[tokio::test]
async fn failed_sign_in_has_the_outcome_rejected() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "ada@example.com", &[]).await;

    let wrong = json!({"email": "ada@example.com", "password": "not her password"});
    let response = app.call(As::Nobody, "POST", "/api/auth/login", wrong).await;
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

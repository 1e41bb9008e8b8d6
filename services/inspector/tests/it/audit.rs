//! The audit log contains every operator's action and every sign-in, including rejected ones, and
//! never a secret.

use crate::support::audit::successful_json;
use crate::support::test_app::{As, Browser, PASSWORD, Stored, TestApp};
use hooks_inspector_api::audit::AuditAction;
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

    async fn submit(&self, path: &str, fields: &[(&str, &str)], status: u16) {
        let response = self.app.form(Some(&self.ada), path, fields).await;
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

        let password = self.secrets.note(&json!("never made, this one"));
        let response = self
            .app
            .sign_up(&spare["code"], "x@example.com", &password)
            .await;
        assert_eq!(response.status, 410);

        let bob = self.app.user("member", "bob@example.com", &["alpha"]).await;
        self.secrets.note_browser(&bob);
        for (email, password) in [
            ("bob@example.com", "a wrong guess"),
            ("a password typed as address", "x"),
        ] {
            let response = self.app.try_sign_in(email, password, &[]).await;
            assert_eq!(response.status, 401);
            self.secrets.0.push("a wrong guess".to_owned());
            self.secrets
                .0
                .push("a password typed as address".to_owned());
        }

        assert_eq!(self.app.form(Some(&bob), "/logout", &[]).await.status, 303);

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
        let response = self
            .app
            .try_sign_in("bob@example.com", "quite another phrase", &[])
            .await;
        assert_eq!(response.status, 403);
        self.act("POST", &format!("{user}/reactivate"), Value::Null)
            .await;

        let wrong = self.secrets.note(&json!("not the right one"));
        let new = self.secrets.note(&json!("a phrase of her own"));
        for (current, status) in [(wrong.as_str(), 401), (PASSWORD, 303)] {
            let change = [("current_password", current), ("new_password", &new)];
            self.submit("/me/password", &change, status).await;
        }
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

        self.act("POST", "/api/sources/alpha/accept-secret", Value::Null)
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

            let form = |action, password| {
                [
                    ("user_code", code.as_str()),
                    ("granted_scopes", "alpha"),
                    ("action", action),
                    ("password", password),
                ]
            };
            self.submit("/device", &form("approve", "x"), 401).await;
            self.submit("/device", &form(decision, "a phrase of her own"), 303)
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
        });
        self.secrets
            .0
            .extend(["of-the-receiver".to_owned(), "of-another-one".to_owned()]);
        let created = self.act("POST", "/api/subscriptions", input).await;
        self.secrets.note(&created["signing_secret"]);
        let path = format!(
            "/api/subscriptions/{}",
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

        let replay = json!({"source": "alpha", "subscriptions": "all"});
        self.act("POST", "/api/events/replay", replay).await;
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
        self.act("POST", "/api/deliveries/retry", json!({"ids": [delivery]}))
            .await;

        self.act(
            "POST",
            "/api/deliveries/cancel",
            json!({"subscription": created["id"]}),
        )
        .await;
        self.act("DELETE", &path, Value::Null).await;
    }

    /// Takes a source through every action, from its creation to its restoration.
    async fn sources(&mut self) {
        let first_secret = self.secrets.note(&json!("first-secret-of-the-source"));
        let token = self.secrets.note(&json!("token-for-the-provider"));
        let new = json!({
            "name": "repo",
            "verifier": "github",
            "secret": first_secret,
            "recover": {"with": "github", "organization": "acme", "hook": 1, "token": token},
        });
        self.act("POST", "/api/sources", new).await;

        let path = "/api/sources/repo";
        self.act("POST", &format!("{path}/recover"), json!({}))
            .await;
        self.act("PATCH", path, json!({"retention": "2d"})).await;
        let second_secret = self.secrets.note(&json!("second-secret-of-the-source"));
        let rotation = json!({"secret": second_secret});
        self.act("POST", &format!("{path}/secret"), rotation).await;
        self.act("DELETE", path, Value::Null).await;

        let restore = json!({"name": "repo", "verifier": "github", "restore": true});
        self.act("POST", "/api/sources", restore).await;
    }

    /// Replays an event to a connected `forward`, exports events, and erases one.
    async fn events(&self) {
        let scopes = ["alpha"];
        self.app
            .token("listener", &scopes, Some(self.ada.user_id))
            .await;
        let connect = "insert into listeners
                (id, instance, token_id, source, since, cursor, seen_at, forward_target)
            select gen_random_uuid(), gen_random_uuid(), id, 'alpha', now(), 1,
                now() + interval '1 hour', $1
            from tokens where name = 'listener alpha'
            returning id::text";
        let target = "http://localhost:3000";
        let listener: String = self.app.db.query_one(connect, &[&target]).await.get(0);

        let fields = [
            ("to", "laptop"),
            ("listener", listener.as_str()),
            ("target", target),
        ];
        let path = "/events/alpha/1/replay";
        let response = self.app.form(Some(&self.ada), path, &fields).await;
        assert_eq!(response.status, 303, "{}", response.text());

        let export = self.app.get(As::Browser(&self.ada), "/events/export").await;
        assert_eq!(export.status, 200, "{}", export.text());
        let exports = "select count(*) from audit where action = 'event.export'";
        self.app.db.wait_for(exports, "1").await;

        let erasure = json!({"events": [{"source": "alpha", "sequence": 3}]});
        self.act("POST", "/api/erasures", erasure).await;
    }

    /// Dismisses the warning about a service that has stopped.
    async fn problems(&self) {
        let stopped = "insert into service_instances
                (id, service, version, config_hash, started_at, seen_at)
            values (gen_random_uuid(), 'subscribe', '', '',
                now() - interval '2 hours', now() - interval '1 hour')
            returning id::text";
        let id: String = self.app.db.query_one(stopped, &[]).await.get(0);

        self.act("POST", &format!("/api/problems/{id}/dismiss"), Value::Null)
            .await;
    }
}

/// The actions that need another program. The tests of those programs check their entries.
const TESTED_ELSEWHERE: [AuditAction; 3] = [
    // Ingest: `github_redelivery_redelivers_the_event`.
    AuditAction::EventRedeliver,
    // hooksctl: `captured_secrets.rs`.
    AuditAction::SourceShowSecret,
    // The suite, with a provider of single sign-on: `connected_ada`.
    AuditAction::UserConnect,
];

/// The actions that are also recorded when they are rejected.
const REJECTED: [AuditAction; 5] = [
    AuditAction::DevicePairingApprove,
    AuditAction::InviteConsume,
    AuditAction::SessionCreate,
    AuditAction::TokenUse,
    AuditAction::UserPasswordChange,
];

/// All actions with their outcomes. A new action needs a step in [`Scenario`].
fn expected_entries() -> BTreeSet<String> {
    let done = AuditAction::ALL
        .iter()
        .filter(|action| !TESTED_ELSEWHERE.contains(action))
        // Using a valid token is not recorded.
        .filter(|action| **action != AuditAction::TokenUse)
        .map(|action| format!("{action} done"));
    let rejected = REJECTED.map(|action| format!("{action} rejected"));

    done.chain(rejected).collect()
}

#[tokio::test]
async fn every_action_and_sign_in_is_audited_without_secrets() {
    let mut scenario = Scenario::begin().await;

    scenario.users().await;
    scenario.tokens().await;
    scenario.push().await;
    scenario.sources().await;
    scenario.events().await;
    scenario.problems().await;

    let audited = scenario.app.audited().await;
    let seen: BTreeSet<String> = audited
        .iter()
        .map(|(action, outcome)| format!("{action} {outcome}"))
        .collect();
    assert_eq!(seen, expected_entries());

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

    let again = scenario
        .app
        .try_sign_in("ada@example.com", "a phrase of her own", &[])
        .await;
    assert_eq!(again.status, 303);
}

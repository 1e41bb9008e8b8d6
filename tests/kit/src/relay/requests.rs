//! HTTP requests to the services of a relay. Each uses a new connection.

use serde_json::{Value, json};

use super::{ADMIN, PASSWORD, Program, Relay};
use crate::http::{RawResponse, exchange, post_form, request};
use crate::sign::{Headers, borrowed};
use crate::sse::Stream;
use crate::tokens::NewToken;

/// The body of `POST /api/events/replay` for one event, such as `shop/2`.
pub fn replay_request(event: &str, subscriptions: Value) -> Value {
    let (source, number) = event.split_once('/').expect("an event such as shop/2");
    let sequence: i64 = number.parse().expect("an event's number");
    let ranges = json!([{"first": sequence, "last": sequence}]);
    json!({"source": source, "ranges": ranges, "subscriptions": subscriptions})
}

impl Relay {
    /// Sends a webhook. `target` is the name of a source, with any path and query.
    pub async fn post(&self, target: &str, headers: &[(&str, &str)], body: &[u8]) -> RawResponse {
        let bytes = request("POST", &format!("/ingest/{target}"), headers, body);
        exchange(self.address(Program::Ingest), &bytes).await
    }

    /// As [`Self::post`], with headers from [`sign`](crate::sign).
    pub async fn post_signed(&self, target: &str, headers: &Headers, body: &[u8]) -> RawResponse {
        self.post(target, &borrowed(headers), body).await
    }

    /// Opens a stream. `target` is the name of a source, with any query.
    pub async fn listen(&self, token: &str, target: &str) -> Stream {
        let path = format!("/subscribe/{target}");
        Stream::open(self.address(Program::Subscribe), &path, token).await
    }

    /// Calls the inspector's API. A `body` of `null` is not sent.
    pub async fn call(&self, token: &str, method: &str, path: &str, body: Value) -> RawResponse {
        let authorization = format!("Bearer {token}");
        let headers = [
            ("Content-Type", "application/json"),
            ("Authorization", authorization.as_str()),
        ];
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };

        let bytes = request(method, path, &headers, body.as_bytes());
        exchange(self.address(Program::Inspector), &bytes).await
    }

    /// Reads a page or an API route of the inspector.
    pub async fn get(&self, token: &str, path: &str) -> RawResponse {
        self.call(token, "GET", path, Value::Null).await
    }

    /// Creates a user. Returns their id, and a personal token with the scopes `account` and
    /// `admin`.
    pub async fn user(&self, name: &str, role: &str, sources: &[&str]) -> (String, String) {
        let rights = json!({"role": role, "sources": sources});
        let invite = self.call(ADMIN, "POST", "/api/invites", rights).await;
        assert_eq!(self.sign_up(&invite.json()["code"], name).await, 303);

        let user = self
            .db
            .query_one("select id from users where name = $1", &[&name])
            .await;
        let id: uuid::Uuid = user.get(0);

        let text = format!("hk_token_of_{name}");
        let token = NewToken {
            text: &text,
            name: "login",
            kind: "pat",
            scopes: &["account", "admin"],
            owner: Some(id),
        };
        self.db.insert_token(&token).await;

        (id.to_string(), text)
    }

    /// Uses an invite for `<name>@example.com`, and returns the status, which is 303 for a success.
    pub async fn sign_up(&self, code: &Value, name: &str) -> u16 {
        let email = format!("{name}@example.com");
        let fields = [
            ("code", code.as_str().expect("a code")),
            ("email", &email),
            ("name", name),
            ("password", PASSWORD),
        ];
        let inspector = self.address(Program::Inspector);
        post_form(inspector, "/signup", &[], &fields).await.status
    }

    /// Signs in as the user whom [`Self::sign_up`] has created with this name.
    pub async fn sign_in(&self, name: &str) -> RawResponse {
        let email = format!("{name}@example.com");
        let fields = [("email", email.as_str()), ("password", PASSWORD)];
        post_form(self.address(Program::Inspector), "/login", &[], &fields).await
    }
}

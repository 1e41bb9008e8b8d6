//! The environment of every test: a database, a running inspector, and callers of all kinds.

#[path = "../../src/embedded.rs"]
mod embedded;

pub use embedded::MANUAL;

use hooks_core::ExposeSecret as _;
use hooks_core::config::{Service, parse};
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::Addresses;
use hooks_inspector::app::{self, Dependencies, Running};
use hooks_inspector::config::InspectorConfig;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{RawConnection, RawResponse, csrf_token, exchange, post_form, request};
use hooks_testkit::relay::KEYS;
use hooks_testkit::tokens::NewToken;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use time::OffsetDateTime;
use uuid::Uuid;

pub const PASSWORD: &str = "correct horse battery";

/// Resets the password of every user, for [`TestDb::overtake`].
pub const RESET_PASSWORDS: &str =
    "select from users for update; update users set password_hash = 'reset'";

const SOURCES: &str = "sources:\n  alpha: {verifier: github}\n  beta: {verifier: github}\n";

/// The inspector's configuration. `extra` is YAML that comes before the default sources, or
/// contains its own. It may begin with its own `database_url`.
pub fn config(db: &TestDb, extra: &str) -> InspectorConfig {
    let sources = if extra.contains("sources:") {
        ""
    } else {
        SOURCES
    };
    let database = if extra.starts_with("database_url:") {
        String::new()
    } else {
        format!("database_url: {}\n", db.url_for("inspector"))
    };
    let text = format!("{database}{extra}\n{sources}");

    parse(
        "hooks.yaml",
        &text,
        Path::new("."),
        Service::Inspector,
        &|_| None,
    )
    .expect("a good file")
}

/// A running inspector with its database.
#[derive(Debug)]
pub struct TestApp {
    pub db: TestDb,
    pub running: Running,
    /// The time from which ages are calculated. Events stored with the same age get the same time,
    /// however slow the test is.
    pub began: OffsetDateTime,
}

/// A signed-in browser.
#[derive(Debug, Clone)]
pub struct Browser {
    pub cookie: String,
    pub csrf: String,
    pub user_id: Uuid,
}

/// The credentials of a request.
#[derive(Debug, Clone, Default)]
pub enum As<'a> {
    #[default]
    Nobody,
    Token(&'a str),
    Browser(&'a Browser),
    /// Only the cookie, as another site could make a browser send it.
    BrowserWithoutCsrf(&'a Browser),
}

impl TestApp {
    pub async fn open() -> Self {
        Self::open_with("").await
    }

    pub async fn open_with(extra: &str) -> Self {
        Self::on(TestDb::create().await, extra).await
    }

    /// Starts an inspector on an existing database.
    pub async fn on(db: TestDb, extra: &str) -> Self {
        Self::with(db, extra, Dependencies::default()).await
    }

    /// Starts an inspector with replaced dependencies.
    pub async fn with(db: TestDb, extra: &str, dependencies: Dependencies) -> Self {
        let keyring = Keyring::parse(&KEYS.into()).expect("a key");
        let dependencies = Dependencies {
            keyring: Some(keyring),
            ..dependencies
        };

        let running = app::build(
            config(&db, extra),
            &Addresses::free(),
            &MANUAL,
            dependencies,
        )
        .expect("the inspector starts");
        let began = OffsetDateTime::now_utc()
            .replace_nanosecond(0)
            .expect("a whole second");
        Self { db, running, began }
    }

    pub fn address(&self) -> SocketAddr {
        self.running.runtime.address
    }

    fn headers(&self, caller: &As<'_>) -> Vec<(String, String)> {
        let origin = ("Origin".to_owned(), format!("http://{}", self.address()));
        match caller {
            As::Nobody => Vec::new(),
            As::Token(token) => vec![("Authorization".into(), format!("Bearer {token}"))],
            As::Browser(browser) => vec![
                origin,
                ("Cookie".into(), browser.cookie.clone()),
                ("X-Hooks-CSRF".into(), browser.csrf.clone()),
            ],
            As::BrowserWithoutCsrf(browser) => {
                vec![origin, ("Cookie".into(), browser.cookie.clone())]
            }
        }
    }

    /// Sends a request with additional headers.
    pub async fn send(
        &self,
        caller: As<'_>,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> RawResponse {
        let host = ("Host".to_owned(), self.address().to_string());
        let close = ("Connection".to_owned(), "close".to_owned());
        let mut defaults = vec![host, close];
        defaults.extend(self.headers(&caller));
        defaults.retain(|(name, _)| {
            !headers
                .iter()
                .any(|(given, _)| given.eq_ignore_ascii_case(name))
        });

        let all: Vec<(&str, &str)> = defaults
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .chain(headers.iter().copied())
            .collect();

        exchange(self.address(), &request(method, path, &all, body)).await
    }

    /// Reads only the head of a response whose body never ends.
    pub async fn open_stream(&self, caller: As<'_>, path: &str) -> RawResponse {
        let host = ("Host".to_owned(), self.address().to_string());
        let headers: Vec<_> = self.headers(&caller).into_iter().chain([host]).collect();
        let headers: Vec<_> = headers
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();

        let mut connection = RawConnection::connect(self.address()).await;
        connection
            .send(&request("HEAD", path, &headers, b""))
            .await
            .expect("sent");
        connection
            .recv_within(TIMEOUT, hooks_testkit::http::Body::None)
            .await
            .expect("a head")
    }

    pub async fn get(&self, caller: As<'_>, path: &str) -> RawResponse {
        self.send(caller, "GET", path, &[], b"").await
    }

    /// Opens a page as a browser does, which follows a redirect.
    pub async fn visit(&self, caller: As<'_>, path: &str) -> RawResponse {
        let response = self.get(caller.clone(), path).await;
        match response.header("location") {
            Some(location) => self.get(caller, location).await,
            None => response,
        }
    }

    /// Sends JSON.
    pub async fn call(&self, caller: As<'_>, method: &str, path: &str, body: Value) -> RawResponse {
        let text = if body.is_null() {
            Vec::new()
        } else {
            body.to_string().into_bytes()
        };
        self.send(
            caller,
            method,
            path,
            &[("Content-Type", "application/json")],
            &text,
        )
        .await
    }

    /// Sends a form as a browser does.
    pub async fn form(
        &self,
        browser: Option<&Browser>,
        path: &str,
        fields: &[(&str, &str)],
    ) -> RawResponse {
        let Some(browser) = browser else {
            return post_form(self.address(), path, &[], fields).await;
        };

        let fields = [fields, &[("csrf_token", browser.csrf.as_str())]].concat();
        let headers = [("Cookie", browser.cookie.as_str())];
        post_form(self.address(), path, &headers, &fields).await
    }

    /// Stores a token and returns its text.
    pub async fn token(&self, kind: &str, scopes: &[&str], owner: Option<Uuid>) -> String {
        let text = hooks_core::secrets::token::mint()
            .expose_secret()
            .to_owned();
        let name = format!("{kind} {}", scopes.join(" "));
        let token = NewToken {
            text: &text,
            name: &name,
            kind,
            scopes,
            owner,
        };
        self.db.insert_token(&token).await;
        text
    }

    pub async fn admin_token(&self) -> String {
        self.token("pat", &["admin"], None).await
    }

    /// Creates a user as in reality: with an invite and a sign-up.
    pub async fn user(&self, role: &str, email: &str, sources: &[&str]) -> Browser {
        let admin = self.admin_token().await;
        let invite = self
            .call(
                As::Token(&admin),
                "POST",
                "/api/invites",
                json!({"role": role, "sources": sources}),
            )
            .await;
        assert_eq!(invite.status, 201, "{}", invite.text());

        let created = self.sign_up(&invite.json()["code"], email, PASSWORD).await;
        self.browser(&created).await
    }

    /// Submits the form for signing up with the code of an invite.
    pub async fn sign_up(&self, code: &Value, email: &str, password: &str) -> RawResponse {
        let fields = [
            ("code", code.as_str().expect("a code")),
            ("email", email),
            ("name", "Somebody"),
            ("password", password),
        ];
        self.form(None, "/signup", &fields).await
    }

    pub async fn sign_in(&self, email: &str) -> Browser {
        let response = self.try_sign_in(email, PASSWORD, &[]).await;
        self.browser(&response).await
    }

    /// Submits the form for signing in, with additional headers.
    pub async fn try_sign_in(
        &self,
        email: &str,
        password: &str,
        headers: &[(&str, &str)],
    ) -> RawResponse {
        let fields = [("email", email), ("password", password)];
        post_form(self.address(), "/login", headers, &fields).await
    }

    /// The browser that has got this response to signing in or up.
    pub async fn browser(&self, response: &RawResponse) -> Browser {
        assert_eq!(response.status, 303, "{}", response.text());
        let cookie = response.cookies().remove(0);

        let headers = [("Cookie", cookie.as_str())];
        let me = self.send(As::Nobody, "GET", "/api/me", &headers, b"").await;
        let user_id = serde_json::from_value(me.json()["user_id"].take()).expect("an id");

        Browser {
            csrf: csrf_token(self.address(), &cookie).await,
            cookie,
            user_id,
        }
    }

    /// Stores events of this age as ingest does. Each is a millisecond newer than the one before.
    pub async fn store(&self, source: &str, age: &str, events: &[Stored<'_>]) {
        let subtract = "select $1::timestamptz - $2::text::interval";
        let first: OffsetDateTime = self
            .db
            .query_one(subtract, &[&self.began, &age])
            .await
            .get(0);

        // The source exists afterwards, also without events.
        let head = "insert into source_heads (source) values ($1) on conflict do nothing";
        self.db.execute(head, &[&source]).await;

        for (n, event) in (0..).zip(events) {
            let event = NewEvent {
                received_at: Some(first + time::Duration::milliseconds(n)),
                provider_id: event.id,
                event_type: event.kind,
                path_and_query: &format!("?token=s3cret&n={n}"),
                headers: hooks_core::event::encode_headers(event.headers),
                remote_addr: Some([203, 0, 113, 9].into()),
                body: event.body.to_vec(),
                ..NewEvent::of(source)
            };
            self.db.append(&event).await;
        }

        self.db
            .execute("select pg_notify('hooks', $1)", &[&source])
            .await;
    }

    /// Waits until all events are in the search index.
    pub async fn indexed(&self) {
        self.indexed_within(TIMEOUT).await;
    }

    /// The same for many events. The indexer rests for most of the time.
    pub async fn indexed_within(&self, limit: std::time::Duration) {
        let sql = "select coalesce(sum(h.last_sequence - least(
                (select coalesce(max(last_sequence), 0) from search_terms where source = h.source),
                (select coalesce(max(last_sequence), 0) from search_words
                    where source = h.source and slice >= -1))), 0)::bigint
                + (select count(*) from search_words where slice = -2)
            from source_heads h";

        until(limit, "the search index", async || {
            let behind: i64 = self.db.query_one(sql, &[]).await.get(0);
            if behind == 0 {
                Ok(())
            } else {
                Err(format!("{behind} events are not indexed"))
            }
        })
        .await;
    }

    /// The actions in the audit log with their outcomes, oldest first.
    pub async fn audited(&self) -> Vec<(String, String)> {
        let rows = self
            .db
            .query("select action, outcome from audit order by id", &[])
            .await;
        rows.iter().map(|row| (row.get(0), row.get(1))).collect()
    }
}

/// An event to store.
#[derive(Debug, Clone, Copy, Default)]
pub struct Stored<'a> {
    pub id: Option<&'a str>,
    pub kind: Option<&'a str>,
    pub headers: &'a [(&'a str, &'a str)],
    pub body: &'a [u8],
}

impl<'a> Stored<'a> {
    /// An event that has only a body.
    pub fn with_body(body: &'a [u8]) -> Self {
        Self {
            body,
            ..Self::default()
        }
    }
}

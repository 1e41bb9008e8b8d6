//! All four services with their own roles and default settings, and hooksctl pointed at them.

use crate::relay::{ADMIN, KEYS, TIMEOUT};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::process::{Launch, Output, Service, Signal, run};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::sse::Stream;
use hooks_testkit::until;
use serde_json::{Value, json};

/// The secret of sources with `verifier: generic_api_key` and others that send it in plain text.
pub const KEY: &str = "key-of-the-source";

pub struct Relay {
    pub ingest: Service,
    pub subscribe: Service,
    pub inspector: Service,
    pub worker: Service,
    pub receiver: Receiver,
    pub db: TestDb,
    pub config: ConfigFile,
}

fn yaml(sources: &str) -> String {
    format!(
        "push: {{allow_destinations: [loopback]}}\nsources:\n{}",
        sources.replace("KEY", KEY)
    )
}

async fn launch(
    service: &str,
    db: &TestDb,
    config: &ConfigFile,
    keys: &str,
    route: Route<'_>,
) -> Service {
    let (name, url) = db.env_for(&service.replace('-', "_"));
    let launch = Launch::service(&format!("hooks-{service}"))
        .config(config.path())
        .env(name, route(&url));
    launch
        .env("HOOKS_SECRET_KEYS", keys)
        .start_ready(TIMEOUT)
        .await
}

/// Turns the URL of the database into the one that a service gets.
type Route<'a> = &'a dyn Fn(&str) -> String;

impl Relay {
    /// `sources` are the lines below `sources:`. `KEY` in them stands for [`KEY`].
    pub async fn start(sources: &str) -> Self {
        Self::start_on(TestDb::create().await, sources, &str::to_owned).await
    }

    pub async fn start_on(db: TestDb, sources: &str, route: Route<'_>) -> Self {
        let sql = "insert into tokens (id, name, kind, scopes, secret_hash)
            values (gen_random_uuid(), 'test', 'pat', '{admin}', sha256(convert_to($1, 'UTF8')))";
        db.execute(sql, &[&ADMIN]).await;
        Self::on(
            db,
            ConfigFile::write(&yaml(sources)),
            Receiver::start().await,
            route,
        )
        .await
    }

    async fn on(db: TestDb, config: ConfigFile, receiver: Receiver, route: Route<'_>) -> Self {
        let start = |service| launch(service, &db, &config, KEYS, route);
        let (ingest, subscribe, inspector, worker) = tokio::join!(
            start("ingest"),
            start("subscribe"),
            start("inspector"),
            start("push-worker")
        );
        Self {
            ingest,
            subscribe,
            inspector,
            worker,
            receiver,
            db,
            config,
        }
    }

    pub async fn stop(&self) {
        for service in [&self.ingest, &self.subscribe, &self.inspector, &self.worker] {
            if service.try_status().is_none() {
                service.signal(Signal::Term);
                service.wait_exit(TIMEOUT).await;
            }
        }
    }

    /// Starts all services again with other sources.
    pub async fn restart(self, sources: &str) -> Self {
        self.stop().await;
        self.config.rewrite(&yaml(sources));
        Self::on(self.db, self.config, self.receiver, &str::to_owned).await
    }

    /// Starts one more service, with other `HOOKS_SECRET_KEYS` or none.
    pub async fn another(&self, service: &str, keys: &str) -> Service {
        launch(service, &self.db, &self.config, keys, &str::to_owned).await
    }

    /// Runs hooksctl as an administrator. `more` adds or replaces variables.
    pub async fn ctl_with(&self, args: &[&str], more: &[(&str, &str)]) -> Output {
        let urls = [
            self.ingest.url("").await,
            self.subscribe.url("").await,
            self.inspector.url("").await,
        ];
        let config = self.config.path().display().to_string();
        let mut env = vec![("HOOKS_TOKEN", ADMIN), ("HOOKS_CONFIG", config.as_str())];
        env.extend(
            ["HOOKS_INGEST", "HOOKS_SERVER", "HOOKS_INSPECTOR"]
                .into_iter()
                .zip(urls.iter().map(String::as_str)),
        );
        env.retain(|(name, _)| !more.iter().any(|(other, _)| other == name));
        run("hooksctl", args, &[&env, more].concat(), b"").await
    }

    pub async fn ctl(&self, args: &[&str]) -> Output {
        self.ctl_with(args, &[]).await.expect_success()
    }

    /// Runs hooksctl with access to the database, too.
    pub async fn ctl_on_database(&self, args: &[&str]) -> Output {
        self.ctl_with(args, &[("HOOKS_DATABASE_URL", &self.db.url())])
            .await
    }

    /// Subscribes the receiver's path `/<name>` to a source.
    pub async fn push_add(&self, source: &str, name: &str, options: &[&str]) -> Output {
        let url = self.receiver.url(&format!("/{name}"));
        self.ctl(&[&["push", "add", source, &url, "--name", name], options].concat())
            .await
    }

    /// Sends a webhook with the source's key in `X-Api-Key`. `target` begins with the source's name.
    pub async fn post(&self, target: &str, headers: &[(&str, &str)], body: &[u8]) -> RawResponse {
        let headers = [&[("X-Api-Key", KEY)], headers].concat();
        exchange(
            self.ingest.address().await,
            &request("POST", &format!("/ingest/{target}"), &headers, body),
        )
        .await
    }

    /// As [`Self::post`], for a request that must be stored. Returns its sequence.
    pub async fn store(&self, target: &str, headers: &[(&str, &str)], body: &[u8]) -> i64 {
        let response = self.post(target, headers, body).await;
        response
            .header("x-hooks-sequence")
            .and_then(|text| text.parse().ok())
            .unwrap_or_else(|| panic!("{}", response.text()))
    }

    /// Calls the inspector's API.
    pub async fn call(&self, token: &str, method: &str, path: &str, body: Value) -> RawResponse {
        let authorization = format!("Bearer {token}");
        let headers = [
            ("Content-Type", "application/json"),
            ("Authorization", authorization.as_str()),
        ];
        let body = if body.is_null() {
            Vec::new()
        } else {
            body.to_string().into_bytes()
        };
        exchange(
            self.inspector.address().await,
            &request(method, path, &headers, &body),
        )
        .await
    }

    pub async fn get(&self, token: &str, path: &str) -> RawResponse {
        self.call(token, "GET", path, Value::Null).await
    }

    pub async fn listen(&self, token: &str, source_and_query: &str) -> Stream {
        Stream::open(
            self.subscribe.address().await,
            &format!("/subscribe/{source_and_query}"),
            token,
        )
        .await
    }

    /// Creates a user. Returns their id, and a personal token with the scopes `account` and `admin`.
    pub async fn user(&self, name: &str, role: &str, sources: &[&str]) -> (String, String) {
        let invite = self
            .call(
                ADMIN,
                "POST",
                "/api/invites",
                json!({"role": role, "sources": sources}),
            )
            .await;
        assert_eq!(self.sign_up(&invite.json()["code"], name).await, 201);
        let token = format!("hk_token_of_{name}");
        let sql = "insert into tokens (id, name, kind, scopes, secret_hash, owner_id)
            select gen_random_uuid(), 'login', 'pat', '{account,admin}', sha256(convert_to($1, 'UTF8')), id
            from users where name = $2 returning owner_id::text";
        (self.db.query_one(sql, &[&token, &name]).await.get(0), token)
    }

    pub async fn sign_up(&self, code: &Value, name: &str) -> u16 {
        let user = json!({"code": code, "email": format!("{name}@example.com"), "name": name, "password": "a long enough phrase"});
        self.call(ADMIN, "POST", "/api/auth/signup", user)
            .await
            .status
    }

    /// Waits until a query returns this text.
    pub async fn wait_for(&self, sql: &str, expected: &str) {
        until(
            TIMEOUT,
            &format!("{sql} to return {expected}"),
            async || {
                let found: Option<String> = self
                    .db
                    .query_one(&format!("select ({sql})::text"), &[])
                    .await
                    .get(0);
                if found.as_deref() == Some(expected) {
                    Ok(())
                } else {
                    Err(found)
                }
            },
        )
        .await;
    }
}

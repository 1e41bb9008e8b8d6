//! A relay for one test: a database, the running service, and a writer that appends events.

pub mod backfill;
pub mod cutting;
pub mod erasure;
pub mod filters;
pub mod log;
pub mod outages;
pub mod plans;
pub mod replays;
pub mod standby;
mod writer;

pub use writer::{Writer, fresh_event, signed_event};

use hooks_core::ExposeSecret as _;
use hooks_core::config::{self, Service};
use hooks_core::secrets::token;
use hooks_core::service::Addresses;
use hooks_subscribe::app::{self, Dependencies, Running};
use hooks_subscribe::config::SubscribeConfig;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{self, RawResponse};
use hooks_testkit::sse::{Message, SseItem, Stream};
use hooks_testkit::{TIMEOUT, until};
use std::path::Path;
use time::OffsetDateTime;

/// Settings with short intervals, appended to the sources in `hooks.yaml`.
pub const QUICK: &str = "subscribe: {keepalive: 300ms, stall_timeout: 2s}\n";

/// A running service and its database.
pub struct TestApp {
    pub db: TestDb,
    pub running: Running,
    pub token: String,
    pub writer: Writer,
}

/// The settings of a relay.
pub struct Setup {
    pub sources: &'static [&'static str],
    /// Additional sections of the configuration.
    pub settings: &'static str,
    /// The verifier settings of all sources.
    pub verifier: &'static str,
    pub dependencies: Dependencies,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            sources: &["render"],
            settings: QUICK,
            verifier: "verifier: standard_webhooks, skew_window: 5m",
            dependencies: Dependencies::default(),
        }
    }
}

impl Setup {
    pub fn config(&self, database_url: &str) -> SubscribeConfig {
        let mut yaml = format!("database_url: {database_url}\nsources:\n");
        for source in self.sources {
            yaml.push_str(&format!("  {source}: {{{}}}\n", self.verifier));
        }
        yaml.push_str(self.settings);

        config::parse(
            "hooks.yaml",
            &yaml,
            Path::new("."),
            Service::Subscribe,
            &|_| None,
        )
        .expect("a good configuration")
    }

    pub async fn start(self) -> TestApp {
        let db = TestDb::create().await;
        self.start_on(db).await
    }

    pub async fn start_on(self, db: TestDb) -> TestApp {
        let url = db.url_for("subscribe");
        self.start_via(db, &url).await
    }

    /// Starts a service that connects to the database through `url`. The test itself connects
    /// directly.
    pub async fn start_via(self, db: TestDb, url: &str) -> TestApp {
        let config = self.config(url);
        self.start_configured(db, config).await
    }

    /// Starts a service with a configuration made from [`Self::config`].
    pub async fn start_configured(self, db: TestDb, config: SubscribeConfig) -> TestApp {
        log::capture();
        let token = mint(&db, "listener", self.sources).await;
        let writer = Writer::new(&db).await;

        let running = app::build(config, &Addresses::free(), self.dependencies.clone())
            .await
            .expect("build the service");
        TestApp {
            db,
            running,
            token,
            writer,
        }
    }
}

/// The default configuration with these sources and settings.
pub fn configured(
    sources: &'static [&'static str],
    settings: &'static str,
    database_url: &str,
) -> SubscribeConfig {
    Setup {
        sources,
        settings,
        ..Setup::default()
    }
    .config(database_url)
}

/// Creates a token in the database and returns its text.
pub async fn mint(db: &TestDb, kind: &str, scopes: &[&str]) -> String {
    let token = token::mint().expose_secret().to_owned();
    db.add_token(&token, kind, scopes).await;
    token
}

impl TestApp {
    pub async fn start() -> Self {
        Setup::default().start().await
    }

    /// Opens a stream with the relay's own token.
    pub async fn listen(&self, path: &str) -> Stream {
        Stream::open(self.running.runtime.address, path, &self.token).await
    }

    pub async fn get(&self, path: &str) -> RawResponse {
        self.get_as(path, Some(&self.token)).await
    }

    pub async fn get_as(&self, path: &str, token: Option<&str>) -> RawResponse {
        let bearer = format!("Bearer {}", token.unwrap_or_default());
        let headers: &[_] = if token.is_some() {
            &[("Authorization", &*bearer)]
        } else {
            &[]
        };
        http::get(self.running.runtime.address, path, headers).await
    }

    /// The value of a metric on the admin port, or zero if it is missing. `name` includes the
    /// labels.
    pub async fn metric(&self, name: &str) -> f64 {
        let text = http::get(self.running.runtime.admin_address, "/metrics", &[])
            .await
            .text();

        let line = text.lines().find(|line| {
            line.strip_prefix(name)
                .is_some_and(|rest| rest.starts_with(' '))
        });
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok())
            .unwrap_or(0.0)
    }

    pub async fn wait_metric(&self, name: &str, good: impl Fn(f64) -> bool) {
        until(TIMEOUT, name, async || {
            let value = self.metric(name).await;
            if good(value) { Ok(()) } else { Err(value) }
        })
        .await;
    }
}

/// Opens a stream with the relay's own token and additional headers.
pub async fn listen_with(
    relay: &TestApp,
    path: &str,
    headers: &[(&str, &str)],
) -> Result<Stream, RawResponse> {
    let bearer = format!("Bearer {}", relay.token);
    let mut all = vec![("Authorization", &*bearer)];
    all.extend_from_slice(headers);
    Stream::connect(relay.running.runtime.address, path, &all).await
}

/// The sequences of the next `n` messages.
pub async fn sequences(stream: &mut Stream, n: usize) -> Vec<i64> {
    stream
        .collect_until(n, TIMEOUT)
        .await
        .iter()
        .map(Message::sequence)
        .collect()
}

/// The sequences of all messages up to the first comment that contains `comment`.
pub async fn sequences_until(stream: &mut Stream, comment: &str) -> Vec<i64> {
    let items = stream.collect_until_comment(comment, TIMEOUT).await;

    items
        .into_iter()
        .filter_map(|item| match item {
            SseItem::Message(message) => Some(message.sequence()),
            SseItem::Comment(_) => None,
        })
        .collect()
}

pub fn now() -> OffsetDateTime {
    OffsetDateTime::now_utc()
}

//! A relay to measure: a database on a real disk, and the services as processes.

use crate::meter::Meter;
use crate::{cpu, distance, load};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, Options};
use hooks_testkit::process::{Launch, Service, Signal, run};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio_postgres::Client;

/// Push-workers need keys for the secrets of subscriptions.
pub const KEYS: (&str, &str) = (
    "HOOKS_SECRET_KEYS",
    "k1:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=",
);
/// Of a listener of the source `s0`.
pub const LISTENER: &str = "hk_benchmark-benchmark-benchmark-benchmark-00";
/// Of an administrator.
pub const ADMIN: &str = "hk_benchmark-benchmark-benchmark-benchmark-01";
/// The sources are called `s0` to `s7`.
pub const SOURCES: usize = 8;
const START: Duration = Duration::from_secs(30);

/// Stores the events $2 of the source $1, all with the body $3.
const STORE: &str = "with head as (
        insert into source_heads as h (source, last_sequence, last_received_at) values ($1, $2, now())
        on conflict (source) do update set last_sequence = h.last_sequence + $2, last_received_at = now()
        returning last_sequence - $2 as before),
    day as (
        insert into event_days (source, day, first_sequence)
        select $1, (now() at time zone 'UTC')::date, before + 1 from head on conflict do nothing)
    insert into events (source, sequence, received_at, event_id, dedupe_key, method, target, headers, exact, body, body_sha256)
    select $1, before + n, now(), 'evt_' || $1 || lpad((before + n)::text, 24, '0'), sha256(int8send(before + n)), 'POST',
        convert_to('/ingest/' || $1, 'UTF8'), convert_to('Content-Type:application/json' || E'\\n', 'UTF8'), true, $3, sha256($3)
    from head, generate_series(1, $2) n";

#[derive(Debug)]
pub struct Relay {
    pub database: TestDb,
    pub client: Client,
    pub config: ConfigFile,
    /// The prefix of the programs: empty for this build.
    pub folder: String,
    /// The port of the database, and the one through which services reach it.
    pub ports: (u16, u16),
}

impl Relay {
    /// Creates a database without events, and the tokens.
    pub async fn new() -> Self {
        Self::from_build("").await
    }

    /// A relay with the programs in `folder`, and with their schema, because indexes and keys are part of the cost.
    pub async fn from_build(folder: &str) -> Self {
        static CLUSTER: OnceCell<Cluster> = OnceCell::const_new();
        Self::on(
            CLUSTER
                .get_or_init(|| Cluster::start(Options::durable()))
                .await,
            folder,
        )
        .await
    }

    /// One relay for each build to measure, by its folder. Builds cannot share a database: their schemas may differ.
    pub async fn per_build(options: &crate::options::Options) -> HashMap<String, Self> {
        let mut relays = HashMap::new();
        for (_, folder) in options.builds() {
            relays.insert(folder.clone(), Self::from_build(&folder).await);
        }
        relays
    }

    pub async fn on(cluster: &Cluster, folder: &str) -> Self {
        let database = TestDb::empty_on(cluster).await;
        // All relays of a run share the roles. Older builds have no option for that, so this writes what it would.
        let record = format!(
            "comment on role hooks_owner is 'hooks: the roles of the database {}'",
            database.name()
        );
        database.execute(&record, &[]).await;
        let env = [("HOOKS_DATABASE_URL", &*database.url())];
        run(&format!("{folder}hooksctl"), &["migrate"], &env, b"")
            .await
            .expect_success();
        for (token, kind, scope) in [(LISTENER, "listener", "s0"), (ADMIN, "pat", "admin")] {
            let sql = "insert into tokens (id, name, kind, scopes, secret_hash) values ($1, $2, $2, array[$3], $4)";
            let hash = Sha256::digest(token.as_bytes()).to_vec();
            database
                .execute(sql, &[&uuid::Uuid::new_v4(), &kind, &scope, &hash])
                .await;
        }
        let ports = (cluster.port(), cluster.port());
        Self {
            client: database.client().await,
            database,
            config: config(""),
            folder: folder.to_owned(),
            ports,
        }
    }

    /// Adds this time to every round trip between the services and the database.
    pub fn at_distance(self, round_trip: Duration) -> Self {
        Self {
            ports: (self.ports.0, distance::proxy(self.ports.0, round_trip)),
            ..self
        }
    }

    pub async fn start(&self, binary: &str) -> Service {
        let (name, url) = self.database.env_for(&database_role(binary));
        let url = url.replace(
            &format!(":{}/", self.ports.0),
            &format!(":{}/", self.ports.1),
        );
        launch(
            &format!("{}{binary}", self.folder),
            (name, url),
            &self.config,
        )
        .await
    }

    /// Measures PostgreSQL and these services.
    pub async fn meter(&self, services: &[(&'static str, &[Service])]) -> Meter<'_> {
        let mut programs = vec![("PostgreSQL", vec![postmaster(&self.client).await])];
        programs.extend(
            services
                .iter()
                .map(|(name, all)| (*name, all.iter().map(Service::pid).collect())),
        );
        Meter::start(programs, Some(&self.client)).await
    }

    /// Stores events without ingest.
    pub async fn store(&self, source: &str, events: usize, body: &[u8]) {
        self.client
            .execute(STORE, &[&source, &(events as i64), &body])
            .await
            .expect("stored events");
    }

    /// Creates a push subscription to all events of a source, as operators do.
    pub async fn subscribe(
        &self,
        name: &str,
        source: &str,
        receiver: SocketAddr,
        options: &[&str],
    ) {
        // The source must exist.
        self.store(source, 0, b"").await;
        let to = format!("http://{receiver}/");
        self.operate(&[&["push", "add", source, &to, "--name", name], options].concat())
            .await;
    }

    /// Runs a command of hooksctl that needs an inspector.
    pub async fn operate(&self, args: &[&str]) {
        let inspector = self.start("hooks-inspector").await;
        let env = [
            ("HOOKS_INSPECTOR", &*inspector.url("").await),
            ("HOOKS_TOKEN", ADMIN),
        ];
        run(&format!("{}hooksctl", self.folder), args, &env, b"")
            .await
            .expect_success();
        stop(&inspector).await;
    }
}

/// Starts `binary` for each relay of [`Relay::per_build`].
pub async fn start_each(relays: &HashMap<String, Relay>, binary: &str) -> HashMap<String, Service> {
    let mut services = HashMap::new();
    for (folder, relay) in relays {
        services.insert(folder.clone(), relay.start(binary).await);
    }
    services
}

pub fn config(more: &str) -> ConfigFile {
    let sources: String = (0..SOURCES)
        .map(|n| {
            format!(
                "  s{n}: {{verifier: standard_webhooks, secret: \"{}\"}}\n",
                load::SECRET
            )
        })
        .collect();
    ConfigFile::write(&format!(
        "sources:\n{sources}push:\n  allow_destinations: [loopback]\n{more}"
    ))
}

pub async fn start(binary: &str, database: &TestDb, config: &ConfigFile) -> Service {
    launch(binary, database.env_for(&database_role(binary)), config).await
}

fn database_role(binary: &str) -> String {
    binary
        .rsplit('/')
        .next()
        .unwrap_or(binary)
        .trim_start_matches("hooks-")
        .replace('-', "_")
}

async fn launch(binary: &str, (name, url): (String, String), config: &ConfigFile) -> Service {
    let launch = Launch::service(binary)
        .config(config.path())
        .env(name, url)
        .env(KEYS.0, KEYS.1);
    launch.start_ready(START).await
}

pub async fn stop(service: &Service) {
    service.signal(Signal::Term);
    service.wait_exit(Duration::from_secs(60)).await;
}

/// The postmaster's pid: the parent of any backend.
pub async fn postmaster(client: &Client) -> u32 {
    let row = client
        .query_one("select pg_backend_pid()", &[])
        .await
        .expect("a backend");
    cpu::parent_pid(row.get::<_, i32>(0) as u32)
}

//! A relay to measure: a database on a real disk, and the services as processes.

use crate::distance::RoundTrips;
use crate::meter::Meter;
use crate::{cpu, distance, load, statements};
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::{Launch, Service, Signal, run};
use hooks_testkit::relay::{ADMIN, KEYS};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::OnceCell;
use tokio_postgres::Client;

/// The token of a listener of the source `s0`.
pub const LISTENER: &str = "hk_benchmark-benchmark-benchmark-benchmark-00";
/// The sources are called `s0` to `s7`.
pub const SOURCES: usize = 8;

#[derive(Debug)]
pub struct Testbed {
    pub database: TestDb,
    pub client: Client,
    pub config: ConfigFile,
    /// The prefix of the programs: empty for this build.
    pub folder: String,
    /// The port on which the database listens.
    pub database_port: u16,
    /// The port through which the services reach the database. It can be that of a proxy.
    pub connect_port: u16,
    /// The round trips through that proxy, if there is one.
    pub round_trips: Option<RoundTrips>,
}

impl Testbed {
    /// Creates a database without events, and the tokens.
    pub async fn new() -> Self {
        Self::from_build("").await
    }

    /// A relay with the programs in `folder`, and with their schema, because indexes and keys are
    /// part of the cost.
    pub async fn from_build(folder: &str) -> Self {
        static CLUSTER: OnceCell<Cluster> = OnceCell::const_new();

        let start = || Cluster::start(statements::cluster_options());
        Self::on(CLUSTER.get_or_init(start).await, folder).await
    }

    /// One relay for each build to measure, by its folder. Builds cannot share a database: their
    /// schemas may differ.
    pub async fn per_build(options: &crate::options::Options) -> HashMap<String, Self> {
        let mut relays = HashMap::new();
        for (_, folder) in options.builds() {
            relays.insert(folder.clone(), Self::from_build(&folder).await);
        }
        relays
    }

    pub async fn on(cluster: &Cluster, folder: &str) -> Self {
        let database = TestDb::empty_on(cluster).await;

        // All relays of a run share the roles. `migrate --take-roles` is only for a copy, so this
        // gives them to the new database.
        let record = format!(
            "comment on role hooks_owner is 'hooks: the roles of the database {}'",
            database.name()
        );
        database.execute(&record, &[]).await;

        let env = [("HOOKS_DATABASE_URL", &*database.url())];
        run(&format!("{folder}hooksctl"), &["migrate"], &env, b"")
            .await
            .expect_success();

        database.add_token(LISTENER, "listener", &["s0"]).await;
        database.add_token(ADMIN, "pat", &["admin"]).await;

        let client = database.client().await;
        if statements::is_profiling() {
            statements::install(&client).await;
        }

        Self {
            client,
            database,
            config: config(),
            folder: folder.to_owned(),
            database_port: cluster.port(),
            connect_port: cluster.port(),
            round_trips: None,
        }
    }

    /// Adds this time to every round trip between the services and the database.
    pub fn at_distance(self, round_trip: Duration) -> Self {
        let round_trips = RoundTrips::default();
        Self {
            connect_port: distance::proxy(self.database_port, round_trip, round_trips.clone()),
            round_trips: Some(round_trips),
            ..self
        }
    }

    pub async fn start(&self, binary: &str) -> Service {
        let (name, url) = self.database.env_for(&database_role(binary));
        let url = url.replace(
            &format!(":{}/", self.database_port),
            &format!(":{}/", self.connect_port),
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
        let meter = Meter::start(programs, Some(&self.client)).await;
        meter.with_round_trips(self.round_trips.as_ref())
    }

    /// Stores events without ingest.
    pub async fn store(&self, source: &str, events: usize, body: &[u8]) {
        let event = NewEvent {
            body: body.to_vec(),
            ..NewEvent::of(source)
        };
        self.database.append_copies(&event, events as i64).await;
    }

    /// Fills the last 72 hours with the events that `--events-per-day` asks for. Their bodies are
    /// tiny, because looking for a duplicate reads only their index.
    pub async fn store_past_days(&self, options: &crate::options::Options) {
        let Some(per_day) = options.events_per_day else {
            return;
        };

        let now = OffsetDateTime::now_utc();
        for hours_ago in (1..=72).rev() {
            let event = NewEvent {
                received_at: Some(now - Duration::from_hours(hours_ago)),
                ..NewEvent::of("s0")
            };
            let copies = per_day.div_ceil(24) as i64;
            self.database.append_copies(&event, copies).await;
        }
        self.database.execute("vacuum analyze events", &[]).await;
        self.database.execute("checkpoint", &[]).await;
    }

    /// Stores events whose field `customer` has 1,000 values in turn. Their other fields are equal.
    pub async fn store_for_customers(&self, source: &str, events: usize) {
        const CUSTOMERS: usize = 1_000;

        let common = load::body(1);
        let mut bodies = Vec::new();
        for customer in 0..CUSTOMERS {
            let opening = format!(r#"{{"customer":{customer},"#);
            bodies.push([opening.as_bytes(), &common[1..]].concat());
        }

        let event = NewEvent::of(source);
        for stored in (0..events).step_by(CUSTOMERS) {
            let count = CUSTOMERS.min(events - stored);
            self.database.append_bodies(&event, &bodies[..count]).await;
        }
        self.database.execute("vacuum analyze events", &[]).await;
    }

    /// Creates a subscription to all events of a source, as operators do.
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
        self.operate(
            &[
                &["subscriptions", "add", source, &to, "--name", name],
                options,
            ]
            .concat(),
        )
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

/// Starts `binary` for each relay of [`Testbed::per_build`].
pub async fn start_each(
    relays: &HashMap<String, Testbed>,
    binary: &str,
) -> HashMap<String, Service> {
    let mut services = HashMap::new();
    for (folder, relay) in relays {
        services.insert(folder.clone(), relay.start(binary).await);
    }
    services
}

pub fn config() -> ConfigFile {
    let sources: String = (0..SOURCES)
        .map(|n| {
            format!(
                "  s{n}: {{verifier: standard_webhooks, secret: \"{}\"}}\n",
                load::SECRET
            )
        })
        .collect();
    ConfigFile::write(&format!(
        "sources:\n{sources}push:\n  allow_destinations: [loopback]\n"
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
        .env("HOOKS_SECRET_KEYS", KEYS);
    launch.start_ready(TIMEOUT).await
}

pub async fn stop(service: &Service) {
    service.signal(Signal::Term);
    service.wait_exit(TIMEOUT).await;
}

/// The postmaster's pid: the parent of any backend.
pub async fn postmaster(client: &Client) -> u32 {
    let row = client
        .query_one("select pg_backend_pid()", &[])
        .await
        .expect("a backend");
    cpu::parent_pid(row.get::<_, i32>(0) as u32)
}

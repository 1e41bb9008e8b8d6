//! An installation on a small plan of a managed server: no superuser, and few connections.

use crate::relay::{ADMIN, KEYS, SOURCES, TIMEOUT, signed};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::pg::{Cluster, ROLES};
use hooks_testkit::process::{Launch, Output, Service, run};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::sign::borrowed;

/// The settings of shared/docs/guides/sizing.md, "Connections".
const LIMITS: &str = "
ingest: {max_connections: 4}
inspector: {max_connections: 3}
push: {max_connections: 5, allow_destinations: [loopback]}";

/// An empty database that allows 20 connections. Its owner is the user `customer`, who has CREATEROLE.
pub async fn owned_database(cluster: &Cluster) -> TestDb {
    let db = TestDb::empty_on(cluster).await;
    if db
        .query("select from pg_roles where rolname = 'customer'", &[])
        .await
        .is_empty()
    {
        db.execute(
            "create role customer login createrole password 'customer'",
            &[],
        )
        .await;
    }
    db.execute(
        &format!("alter database {} owner to customer", db.name()),
        &[],
    )
    .await;
    db.execute(
        &format!("alter database {} connection limit 20", db.name()),
        &[],
    )
    .await;
    db
}

fn url(db: &TestDb, user: &str, password: &str) -> String {
    format!(
        "postgres://{user}:{password}@127.0.0.1:{}/{}",
        db.cluster().port(),
        db.name()
    )
}

/// Migrates as `customer`, and gives all login roles this password.
pub async fn migrate(db: &TestDb, password: &str, args: &[&str]) -> Output {
    let names: Vec<_> = ROLES
        .iter()
        .map(|role| format!("HOOKS_{}_PASSWORD", role.to_uppercase()))
        .collect();
    let mut env: Vec<_> = names.iter().map(|name| (name.as_str(), password)).collect();
    let url = url(db, "customer", "customer");
    env.extend([
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_BOOTSTRAP_TOKEN", ADMIN),
    ]);
    run("hooksctl", &[&["migrate"], args].concat(), &env, b"").await
}

/// One of each service.
pub struct Installation {
    pub ingest: Service,
    subscribe: Service,
    inspector: Service,
    _worker: Service,
    _config: ConfigFile,
}

impl Installation {
    pub async fn start(db: &TestDb, prefix: &str, password: &str) -> Self {
        let sources = SOURCES.replace("subscribe: {", "subscribe: {max_connections: 3, ");
        let config = ConfigFile::write(&format!("{LIMITS}{sources}"));
        let role_url = |role: &str| {
            url(
                db,
                &format!("{prefix}_{}", role.replace('-', "_")),
                password,
            )
        };
        let start = async |service: &str| {
            let launch = Launch::service(&format!("hooks-{service}")).config(config.path());
            let urls = [
                ("HOOKS_DATABASE_URL", role_url(service)),
                ("HOOKS_MAINTENANCE_DATABASE_URL", role_url("maintenance")),
            ];
            launch
                .envs(urls)
                .env("HOOKS_SECRET_KEYS", KEYS)
                .start_ready(TIMEOUT)
                .await
        };
        let (ingest, subscribe, inspector, _worker) = tokio::join!(
            start("ingest"),
            start("subscribe"),
            start("inspector"),
            start("push-worker")
        );
        Self {
            ingest,
            subscribe,
            inspector,
            _worker,
            _config: config,
        }
    }

    pub async fn ctl(&self, args: &[&str]) -> Output {
        let (server, inspector) = (self.subscribe.url("").await, self.inspector.url("").await);
        let env = [
            ("HOOKS_SERVER", server.as_str()),
            ("HOOKS_INSPECTOR", &inspector),
            ("HOOKS_TOKEN", ADMIN),
        ];
        run("hooksctl", args, &env, b"").await
    }

    /// Expects that a new event is stored and pushed.
    pub async fn expect_working(&self) {
        let receiver = Receiver::start().await;
        self.ctl(&["push", "add", "one", &receiver.url("/")])
            .await
            .expect_success();
        let id = format!("{:?}", std::time::SystemTime::now())
            .replace(|c: char| !c.is_ascii_digit(), "");
        let headers = signed(&id, id.as_bytes());
        let sent = request("POST", "/ingest/one", &borrowed(&headers), id.as_bytes());
        assert_eq!(
            exchange(self.ingest.address().await, &sent).await.status,
            200
        );
        receiver.wait_for(1, TIMEOUT).await;
    }
}

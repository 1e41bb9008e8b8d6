//! An installation on a small plan of a managed server: no superuser, and few connections.

use super::{SOURCES, signed};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ROLE_PASSWORD, ROLES};
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::{ADMIN, Program, Relay};

/// The settings of docs/operate/performance.md#connections.
const LIMITS: &str = "
ingest: {max_connections: 4}
inspector: {max_connections: 3}
push: {max_connections: 5, allow_destinations: [loopback]}";

/// An empty database that allows 20 connections. Its owner is the user `customer`, who has
/// CREATEROLE.
pub async fn owned_database(cluster: &Cluster) -> TestDb {
    let db = TestDb::empty_on(cluster).await;
    let customers = db
        .query("select from pg_roles where rolname = 'customer'", &[])
        .await;
    if customers.is_empty() {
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

/// The URL with which `user` connects to the database.
pub fn url(db: &TestDb, user: &str, password: &str) -> String {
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

/// Starts one of each service, with the roles that [`migrate`] has created.
pub async fn start_installation(db: TestDb, prefix: &str, password: &str) -> Relay {
    let sources = SOURCES.replace("subscribe: {", "subscribe: {max_connections: 3, ");
    let maintenance = url(&db, &format!("{prefix}_maintenance"), password);

    Relay::builder(&format!("{LIMITS}{sources}"))
        .database_via(db, |url| {
            url.replace("//hooks_", &format!("//{prefix}_"))
                .replace(ROLE_PASSWORD, password)
        })
        .env("HOOKS_MAINTENANCE_DATABASE_URL", &maintenance)
        .start(&Program::ALL)
        .await
}

/// Expects that a new event is stored and pushed. Then stops the services, and returns their
/// database.
pub async fn expect_working_and_stop(relay: Relay) -> TestDb {
    relay
        .ctl(&["subscriptions", "add", "one", &relay.receiver.url("/")])
        .await;

    let id = time::OffsetDateTime::now_utc()
        .unix_timestamp_nanos()
        .to_string();
    let response = relay
        .post_signed("one", &signed(&id, id.as_bytes()), id.as_bytes())
        .await;
    assert_eq!(response.status, 200);
    relay.receiver.wait_for(1, TIMEOUT).await;

    relay.db
}

//! Runs maintenance on a database with old rows.

use hooks_core::Secret;
use hooks_core::config::{Service, parse};
use hooks_postgres::{Connection, DatabaseTarget};
use hooks_push_worker::config::PushConfig;
use hooks_push_worker::maintenance::{self, MaintenanceReport, MaintenanceSettings, RunResult};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use std::path::Path;

pub const YAML: &str = "
database_url: postgres://nobody@localhost/none
retention: 30d
sources:
  short: {verifier: github, retention: 7d}
  long: {verifier: github, retention: 60d}
  brief: {verifier: github, retention: 2h}
  kept: {verifier: github, retention: forever}
  render: {verifier: github, retention: 7d}
push: {backlog_limit: 20d, history: 30d}
";

pub fn config() -> PushConfig {
    parse(
        "hooks.yaml",
        YAML,
        Path::new("."),
        Service::PushWorker,
        &|_| None,
    )
    .expect("a good file")
}

pub fn settings() -> MaintenanceSettings {
    MaintenanceSettings::from(&config())
}

pub fn target(url: &str) -> DatabaseTarget {
    DatabaseTarget::parse(&Secret::from(url)).expect("a URL")
}

pub async fn open(db: &TestDb) -> Connection {
    maintenance::open(&target(&db.url_for("maintenance")))
        .await
        .expect("the maintenance role may")
}

pub async fn run(connection: &Connection) -> MaintenanceReport {
    run_with(connection, &settings()).await
}

pub async fn run_with(
    connection: &Connection,
    settings: &MaintenanceSettings,
) -> MaintenanceReport {
    match maintenance::run_once(connection, settings)
        .await
        .expect("a round of maintenance")
    {
        RunResult::Done(report) => report,
        RunResult::Busy => panic!("no other process runs maintenance"),
    }
}

/// Stores `count` events of this age, and creates their partition.
pub async fn store(db: &TestDb, source: &str, age: &str, count: i32) {
    let time = db
        .query_one("select now() - $1::text::interval", &[&age])
        .await;
    let event = NewEvent {
        received_at: time.get(0),
        ..NewEvent::of(source)
    };
    let last = db.append_copies(&event, count.into()).await;

    let close_day =
        "update event_days set last_sequence = $2 where source = $1 and last_sequence is null";
    db.execute(close_day, &[&source, &last]).await;
}

pub async fn count(db: &TestDb, source: &str) -> i64 {
    db.query_one("select count(*) from events where source = $1", &[&source])
        .await
        .get(0)
}

pub const OLD_AUDIT_ROW: &str =
    "insert into audit (at, actor, action, subject) values ('2000-01-01', 'a', 'b', 'c')";

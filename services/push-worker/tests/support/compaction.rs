//! A day's partition of which some events have expired.

use super::maintenance::{open, settings, store};
use hooks_push_worker::maintenance::{self, MaintenanceReport, MaintenanceSettings, RunResult};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use std::time::Duration;

pub const MIB: i64 = 1024 * 1024;

/// A day with one event that is kept forever.
pub struct MixedDay {
    pub db: TestDb,
    pub partition: String,
}

impl MixedDay {
    /// Adds 4 MiB of expired events. The server is its own, because transactions of other tests
    /// would keep dead rows.
    pub async fn new(age: &str) -> Self {
        let cluster = Cluster::start(ClusterOptions::default().with("autovacuum", "off")).await;
        let db = TestDb::on(&cluster).await;
        store(&db, "brief", age, 512).await;
        store(&db, "kept", age, 1).await;

        let name = "select 'hooks_relay.' || tableoid::regclass from events where source = 'kept'";
        let partition = db.query_one(name, &[]).await.get(0);
        let day = Self { db, partition };
        day.set_body_size("brief", 8 * 1024).await;
        day
    }

    pub async fn set_body_size(&self, source: &str, bytes: i64) {
        let uncompressed = "alter table events alter column body set storage external";
        self.db.execute(uncompressed, &[]).await;

        let update = "update events set body = convert_to(repeat('x', $2::bigint::int), 'UTF8')
            where source = $1";
        self.db.execute(update, &[&source, &bytes]).await;
    }

    pub async fn bytes_on(&self, db: &TestDb) -> i64 {
        let size = "select pg_total_relation_size($1::text::regclass)";
        db.query_one(size, &[&self.partition]).await.get(0)
    }

    pub async fn bytes(&self) -> i64 {
        self.bytes_on(&self.db).await
    }

    /// With a time limit that a busy machine does not reach.
    pub async fn maintain(&self) -> MaintenanceReport {
        self.maintain_within(TIMEOUT).await
    }

    pub async fn maintain_within(&self, vacuum_limit: Duration) -> MaintenanceReport {
        let settings = MaintenanceSettings {
            vacuum_limit,
            ..settings()
        };
        match maintenance::run_once(&open(&self.db).await, &settings).await {
            Ok(RunResult::Done(report)) => report,
            other => panic!("{other:?}"),
        }
    }

    /// Runs the command that the only warning names.
    pub async fn follow_warning(&self, report: &MaintenanceReport) {
        let [warning] = &report.warnings[..] else {
            panic!("{report:?}")
        };
        let command = warning.split('`').nth(1).expect("a command");
        let owner = self.db.client_for("maintenance").await;
        owner.batch_execute(command).await.expect(command);
    }
}

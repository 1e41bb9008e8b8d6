//! Reads the service's SQL statements.

use hooks_core::Secret;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, connect};
use hooks_testkit::db::TestDb;

pub async fn connection(db: &TestDb) -> hooks_postgres::Connection {
    let target = DatabaseTarget::parse(&Secret::from(db.url_for("subscribe"))).expect("a URL");
    connect(&target, &ConnectionOptions::service("plans"))
        .await
        .expect("connect")
}

//! Prepares every statement and checks the permissions of the inspector's database role.

use hooks_core::Secret;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, connect};
use hooks_testkit::db::TestDb;
use tokio_postgres::error::SqlState;

#[tokio::test]
async fn every_statement_prepares_as_the_inspectors_role() {
    let db = TestDb::create().await;
    let target = DatabaseTarget::parse(&Secret::from(db.url_for("inspector"))).expect("a URL");
    let session = connect(&target, &ConnectionOptions::service("test"))
        .await
        .expect("connects");

    for sql in hooks_inspector::statements() {
        session
            .statement(sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }
    db.assert_new_columns_are_ignored(
        hooks_inspector::statements()
            .into_iter()
            .map(|sql| sql.text),
    )
    .await;
}

#[tokio::test]
async fn role_can_only_add_to_the_audit_log() {
    let db = TestDb::create().await;
    let client = db.client_for("inspector").await;

    client
        .execute(
            "insert into audit (actor, action, subject) values ('a', 'b', 'c')",
            &[],
        )
        .await
        .expect("adding rows is allowed");

    for sql in [
        "update audit set actor = 'x'",
        "delete from audit",
        "truncate audit",
        "insert into events (source) values ('x')",
        "update events set body = ''",
        "delete from users",
        "delete from tokens",
        "update source_heads set last_sequence = 0",
        "update listeners set cursor = 0",
    ] {
        let error = client.execute(sql, &[]).await.expect_err(sql);
        assert_eq!(
            error.code(),
            Some(&SqlState::INSUFFICIENT_PRIVILEGE),
            "{sql}: {error:?}"
        );
    }
}

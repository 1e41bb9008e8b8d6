//! Runs `hooksctl migrate`, and compares the schemas that it leaves.

use hooks_testkit::db::TestDb;
pub use hooks_testkit::db::role_prefix;
use hooks_testkit::pg::{self, Cluster};
use hooks_testkit::process::{Output, run};

pub async fn empty_database() -> TestDb {
    TestDb::empty_on(&Cluster::shared().await).await
}

pub async fn execute(db: &TestDb, sql: &str) {
    db.client()
        .await
        .batch_execute(sql)
        .await
        .unwrap_or_else(|error| panic!("{error:?}"));
}

pub async fn text(db: &TestDb, expression: &str) -> String {
    db.query_one(&format!("select ({expression})::text"), &[])
        .await
        .get(0)
}

pub async fn ctl(db: &TestDb, args: &[&str]) -> Output {
    let url = db.url();
    let prefix = role_prefix(db);
    run(
        "hooksctl",
        args,
        &[("HOOKS_DATABASE_URL", &url), ("HOOKS_ROLE_PREFIX", &prefix)],
        b"",
    )
    .await
}

pub async fn migrate(db: &TestDb) -> Output {
    ctl(db, &["migrate"]).await
}

pub async fn migrated_database() -> TestDb {
    let db = empty_database().await;
    migrate(&db).await.expect_success();
    db
}

/// Makes the database look as if another build had other versions of two files and of the grants.
pub async fn change_files(db: &TestDb) {
    let sql = format!(
        "update repeatable_files set checksum = 'other' where path ~ 'log|push';
         alter function count_after volatile;
         revoke select on samples from {}_reports",
        role_prefix(db)
    );
    execute(db, &sql).await;
}

/// The lines of `pg_dump`, without those that differ between any two runs or installations.
pub async fn dump(db: &TestDb, args: &[&str]) -> Vec<String> {
    let mut command = tokio::process::Command::new(pg::bindir().join("pg_dump"));
    let output = command
        .args(args)
        .arg(db.url())
        .output()
        .await
        .expect("pg_dump starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );

    let sql = String::from_utf8_lossy(&output.stdout).replace(&role_prefix(db), "hooks");
    sql.lines()
        .filter(|line| !line.contains("restrict "))
        .map(str::to_owned)
        .collect()
}

pub fn assert_same(left: &[String], right: &[String]) {
    if let Some(line) = (0..left.len().max(right.len())).find(|&n| left.get(n) != right.get(n)) {
        panic!(
            "the dumps differ:\n{}\n=====\n{}",
            lines_around(left, line),
            lines_around(right, line)
        );
    }
}

fn lines_around(lines: &[String], index: usize) -> String {
    lines[index.saturating_sub(5)..lines.len().min(index + 5)].join("\n")
}

//! In production, maintenance is a job of its own, and the push-workers never get its role.

use crate::support::SOURCES;
use crate::support::maintenance_job::{OLD_AUDIT_ROW, OLD_AUDIT_ROWS, start_job};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::{TIMEOUT, until};

fn with_audit_retention(retention: &str) -> String {
    format!(
        "push: {{maintenance_every: 1s}}\n\
         inspector: {{audit_retention: {retention}}}\n\
         {SOURCES}"
    )
}

#[tokio::test]
async fn job_repeats_and_reads_the_file_again_without_a_reload() {
    let db = TestDb::create().await;
    let config = ConfigFile::write(&with_audit_retention("forever"));
    db.execute(OLD_AUDIT_ROW, &[]).await;

    let _job = start_job(&db, &config);
    let old_rows = async || db.query_one(OLD_AUDIT_ROWS, &[]).await.get::<_, i64>(0);
    until(TIMEOUT, "the first run", async || {
        !db.query("select from last_maintenance", &[])
            .await
            .is_empty()
    })
    .await;
    assert_eq!(old_rows().await, 1);

    config.rewrite(&with_audit_retention("400d"));
    until(TIMEOUT, "a run with the new file", async || {
        old_rows().await == 0
    })
    .await;
}

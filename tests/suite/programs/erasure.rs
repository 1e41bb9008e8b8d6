//! A dump that is made after an erasure does not have the erased data.

use crate::support::erasure_scenario::{ADDRESS, Scenario, has_address};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::bindir;
use hooks_testkit::process::run;

async fn dump(db: &TestDb) -> String {
    let program = bindir().join("pg_dump").display().to_string();
    run(&program, &[&db.url()], &[], b"")
        .await
        .expect_success()
        .stdout
}

#[tokio::test]
async fn dump_has_the_address_only_before_the_erasure() {
    let scenario = Scenario::start().await;
    let before = dump(&scenario.relay.db).await;
    assert!(
        before.contains(&hex::encode(ADDRESS)) && has_address(&before),
        "the search misses the address"
    );

    scenario.erase().await;

    let after = dump(&scenario.relay.db).await;
    assert_eq!(after.lines().find(|line| has_address(line)), None);
    assert!(
        after.contains(&hex::encode("babbage@example.com")),
        "another person's event is gone"
    );
}

//! The cost of the backfill policy (stream.md, "Backfill").

use crate::support::backfill::{FRESH, STALE, relay_with};
use crate::support::{TestApp, sequences_until};
use hooks_testkit::TIMEOUT;

/// The newest change and the row count of every table that a skip must not change.
async fn rows_everywhere(relay: &TestApp) -> Vec<(String, i64)> {
    let tables = relay
        .db
        .query(
            "select relname::text from pg_class
             where relkind = 'r' and relnamespace = 'hooks_relay'::regnamespace
                and relname not in ('listeners', 'service_instances') order by 1",
            &[],
        )
        .await;

    let mut counts = Vec::new();
    for table in tables {
        let name: String = table.get(0);
        let query = format!("select count(*), coalesce(max(xmin::text::bigint), 0) from {name}");
        let row = relay.db.query_one(&query, &[]).await;
        counts.push((format!("{name} {}", row.get::<_, i64>(1)), row.get(0)));
    }
    counts
}

#[tokio::test(flavor = "multi_thread")]
async fn skipping_events_writes_no_rows() {
    let relay = relay_with(&[STALE, STALE, FRESH]).await;

    // The first use of the token writes a row too, so wait for it before comparing.
    drop(relay.listen("/subscribe/render?since=latest").await);
    hooks_testkit::until(TIMEOUT, "the token's last use", async || {
        let row = relay
            .db
            .query_one(
                "select count(*) from tokens where last_used_at is not null",
                &[],
            )
            .await;
        row.get::<_, i64>(0) == 1
    })
    .await;
    let before = rows_everywhere(&relay).await;

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    assert_eq!(
        sequences_until(&mut stream, "skipped 2 stale events 1..2").await,
        [3]
    );

    assert_eq!(rows_everywhere(&relay).await, before);
}

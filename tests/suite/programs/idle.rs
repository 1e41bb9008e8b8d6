//! What a relay without events costs its database.

use crate::support::{database_with_statistics, shop_relay};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};

/// Whether the worker has looked for tests four times, which takes about as many seconds.
/// It matches the table, because `pg_stat_statements` may omit the comment with the name.
const HAS_POLLED: &str = "select max(calls) >= 4 from public.pg_stat_statements
    where query like '%hooks_relay.subscription_tests%'";

/// The statements on the relay's tables that ran repeatedly, and were planned every time.
const ALWAYS_PLANNED: &str = "select query from public.pg_stat_statements
    where userid <> current_user::text::regrole and query like '%hooks_relay.%'
        and calls >= 3 and plans >= calls";

#[tokio::test]
async fn polls_keep_their_plans() {
    let db = database_with_statistics().await;
    let relay = shop_relay().database(db).start(&Program::ALL).await;
    relay.add_subscription("shop", "plain", &[]).await;
    relay
        .add_subscription("shop", "filtered", &["--where", "type=paid"])
        .await;

    // New connections and slow runs also cause planning, so one good period is enough.
    until(TIMEOUT, "a period in which polls keep plans", async || {
        let db = &relay.db;
        db.execute("select public.pg_stat_statements_reset()", &[])
            .await;
        db.wait_for(HAS_POLLED, "true").await;

        let rows = db.query(ALWAYS_PLANNED, &[]).await;
        let queries: Vec<String> = rows.iter().map(|row| row.get("query")).collect();
        if queries.is_empty() {
            Ok(())
        } else {
            Err(queries)
        }
    })
    .await;
}

//! Lists the events that have been erased.

use hooks_testkit::relay::Relay;

pub async fn erased_events(relay: &Relay) -> String {
    let sql =
        "select coalesce(string_agg(source || '/' || sequence, ' ' order by source, sequence), '')
        from events where erased_at is not null";
    relay.db.query_one(sql, &[]).await.get(0)
}

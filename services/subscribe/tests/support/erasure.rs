//! Erases events as the inspector does.

use super::TestApp;
use std::ops::RangeInclusive;

pub async fn erase(relay: &TestApp, sequences: RangeInclusive<i64>) {
    let sql = "select erase_events(array_agg('render'::text), array_agg(n))
        from generate_series($1::bigint, $2::bigint) n";
    relay
        .db
        .execute(sql, &[sequences.start(), sequences.end()])
        .await;
}

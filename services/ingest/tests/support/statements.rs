//! Runs the statement that appends events.

use hooks_ingest::store;
use hooks_postgres::number_parameters;
use std::net::IpAddr;
use time::OffsetDateTime;
use tokio_postgres::{Client, Row};

/// Appends `count` events of `source` with the given window, in a transaction that stays open.
pub async fn append(client: &Client, source: &str, window_seconds: i64, count: usize) -> Vec<Row> {
    client
        .batch_execute("set plan_cache_mode = force_generic_plan; begin")
        .await
        .expect("begin");
    client
        .query(&number_parameters(store::LOCK_HEADS.text), &[&vec![source]])
        .await
        .expect("lock the heads");
    let ids: Vec<String> = (0..count).map(|n| format!("evt_{n}")).collect();
    let keys: Vec<Vec<u8>> = ids.iter().map(|id| id.clone().into_bytes()).collect();
    let none: Vec<Option<String>> = vec![None; count];
    let no_time: Vec<Option<OffsetDateTime>> = vec![None; count];
    let nobody: Vec<Option<IpAddr>> = vec![None; count];
    let bytes: Vec<&[u8]> = vec![b"x"; count];
    client
        .query(
            &number_parameters(store::APPEND.text),
            &[
                &vec![source; count],
                &ids,
                &keys,
                &vec![window_seconds; count],
                &none,
                &none,
                &no_time,
                &vec!["POST"; count],
                &bytes,
                &bytes,
                &vec![true; count],
                &nobody,
                &bytes,
                &bytes,
                &vec![None::<i64>; count],
                &vec![false; count],
                &vec![None::<i64>; count],
                &vec![false; count],
                &vec![false; count],
                &none,
            ],
        )
        .await
        .expect("append")
}

//! Starts ingest, and waits for the rejected requests that it records.

use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};

pub const SOURCES: &str = "
sources:
  hub: {verifier: github, secret: s3cret-of-the-tests}
  other: {verifier: github, secret: another-s3cret-entirely}
  quiet: {verifier: github, secret: s3cret-of-the-tests, record_rejected: false}
  key: {verifier: {type: token, from: 'header:X-Key'}, secret: s3cret-of-the-tests}
  task: {verifier: asana}
";

pub async fn start(sources: &str, keys: &str) -> Relay {
    Relay::builder(sources)
        .keys(keys)
        .start(&[Program::Ingest])
        .await
}

pub async fn row_count(relay: &Relay, table: &str, source: &str) -> i64 {
    relay
        .db
        .query_one(
            &format!("select count(*) from {table} where source = $1"),
            &[&source],
        )
        .await
        .get(0)
}

pub async fn wait_for_rows(relay: &Relay, table: &str, source: &str, expected: i64) {
    until(
        TIMEOUT,
        &format!("{expected} rows of {source} in {table}"),
        async || {
            let count = row_count(relay, table, source).await;
            if count == expected {
                Ok(())
            } else {
                Err(count)
            }
        },
    )
    .await;
}

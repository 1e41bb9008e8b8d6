//! An ingest that recovers events from a simulated provider.

use super::provider::github::GitHub;
use super::{event_count, ingest_with};
use hooks_testkit::db::TestDb;
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until, until_done};
use time::{Duration, OffsetDateTime};

/// Starts ingest with the source `hub`, and waits until it has checked the provider's list.
pub async fn start(provider: &GitHub, more: &str) -> Relay {
    let relay = start_with(&(provider.source() + more)).await;
    provider.deliver_to(Some(relay.address(Program::Ingest)));
    relay
}

pub async fn start_with(source: &str) -> Relay {
    let relay = ingest_with(&format!("sources:\n{source}")).await;
    wait_for_run(&relay.db).await;
    relay
}

pub async fn wait_for_run(db: &TestDb) {
    until(TIMEOUT, "the first run", async || {
        db.query_one(
            "select count(*) from recoveries where ran_at is not null",
            &[],
        )
        .await
        .get::<_, i64>(0)
            == 1
    })
    .await;
}

pub async fn recover(relay: &Relay, args: &[&str]) -> Output {
    recover_from(relay, "hub", args).await
}

pub async fn recover_from(relay: &Relay, source: &str, args: &[&str]) -> Output {
    let args = [&["sources", "recover", source], args].concat();
    run(
        "hooksctl",
        &args,
        &[("HOOKS_DATABASE_URL", &relay.db.url())],
        b"",
    )
    .await
}

/// Asserts what the command prints.
pub async fn assert_recovers(relay: &Relay, args: &[&str], expected: &str) {
    let output = recover(relay, args).await;
    assert_eq!(output.code(), 0, "{output:?}");
    assert_eq!(output.stdout.trim(), expected, "{output:?}");
}

pub async fn wait_for_events(relay: &Relay, count: i64) {
    until_done(TIMEOUT, &format!("{count} events"), async || {
        let found = event_count(relay, "hub").await;
        if found == count { Ok(()) } else { Err(found) }
    })
    .await;
}

pub fn minutes_ago(minutes: i64) -> OffsetDateTime {
    OffsetDateTime::now_utc() - Duration::minutes(minutes)
}

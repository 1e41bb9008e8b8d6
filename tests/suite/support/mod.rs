//! The sources and relays that several files use.

pub mod attempt_totals;
pub mod bulk_replay;
pub mod chat_services;
pub mod commit_order;
pub mod connections;
pub mod credentials_in_bodies;
pub mod decoded_bodies;
pub mod delivery_advice;
pub mod erased_events;
pub mod erasure;
pub mod erasure_scenario;
pub mod heartbeat;
pub mod incidents;
pub mod maintenance_job;
pub mod managed_server;
pub mod pages;
pub mod problem_steps;
pub mod receipts;
pub mod receiver_outage;
pub mod remedies;
pub mod report;
pub mod restore;
pub mod reusable_credentials;
pub mod run_maintenance;
pub mod several_hosts;
pub mod severity;
pub mod small_relay;
pub mod sso;
pub mod stored_data;
pub mod token_rights;
pub mod unreadable_events;
pub mod wrong_key;

use hooks_testkit::db::TestDb;
use hooks_testkit::http::RawResponse;
use hooks_testkit::load::Feed;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::{Builder, Program, Relay};
use hooks_testkit::sign::{self, Headers};
use hooks_testkit::sse::Stream;
use std::net::SocketAddr;

pub const SECRET: &str = "s3cret-of-the-tests";
/// A listener token for all [`SOURCES`].
pub const TOKEN: &str = "hk_listener_of_the_tests_000000000000000000";

/// GitHub's signatures contain no time, so no event counts as stale on the initial backfill.
pub const SOURCES: &str = "
subscribe: {keepalive: 500ms}
sources:
  one: {verifier: github, secret: s3cret-of-the-tests}
  two: {verifier: github, secret: s3cret-of-the-tests}
  three: {verifier: github, secret: s3cret-of-the-tests}
";

/// The feeds of a load that sends to all [`SOURCES`].
pub const FEEDS: [Feed; 3] = [("one", signed), ("two", signed), ("three", signed)];

pub fn signed(id: &str, body: &[u8]) -> Headers {
    sign::github(SECRET, id, "push", body)
}

/// Stores [`TOKEN`] in the database.
pub async fn make_token(db: &TestDb) {
    let sources = FEEDS.map(|(source, _)| source);
    db.add_token(TOKEN, "listener", &sources).await;
}

/// Opens a stream of `source` that begins after `cursor`.
pub async fn listen(subscribe: SocketAddr, source: &str, cursor: i64) -> Stream {
    Stream::open(
        subscribe,
        &format!("/subscribe/{source}?since={cursor}"),
        TOKEN,
    )
    .await
}

/// Describes a relay with [`SOURCES`]. `push` is added to the section `push:` of `hooks.yaml`.
pub fn github_relay(push: &str) -> Builder {
    let yaml = format!("push: {{allow_destinations: [loopback], {push}}}\n{SOURCES}");
    Relay::builder(&yaml).with_admin()
}

/// The services between a provider and a listener.
pub const STREAMING: [Program; 2] = [Program::Ingest, Program::Subscribe];
/// The services that create a subscription and deliver to it.
pub const PUSHING: [Program; 3] = [Program::Ingest, Program::Inspector, Program::PushWorker];

/// The secret of sources with `verifier: generic_api_key` and others that send it in plain text.
pub const KEY: &str = "key-of-the-source";

/// A `hooks.yaml` with these lines below `sources:`. `KEY` in them stands for [`KEY`].
pub fn with_sources(sources: &str) -> String {
    let sources = sources.replace("KEY", KEY);
    format!("push: {{allow_destinations: [loopback]}}\nsources:\n{sources}")
}

/// Describes a relay with the source `shop`, whose secret is [`KEY`].
pub fn shop_relay() -> Builder {
    let yaml = with_sources("  shop: {verifier: generic_api_key, secret: KEY}");
    Relay::builder(&yaml).with_admin()
}

/// Creates a database on its own server, with `pg_stat_statements` in the schema `public`.
///
/// Fedora packages that extension separately, so a plain `cargo test` must not need it.
pub async fn database_with_statistics() -> TestDb {
    let options = ClusterOptions::default()
        .with("shared_preload_libraries", "pg_stat_statements")
        .with("pg_stat_statements.track_planning", "on");
    let db = TestDb::on(&Cluster::start(options).await).await;

    db.execute("create extension pg_stat_statements schema public", &[])
        .await;
    db
}

/// Starts all services but subscribe [`with_sources`], and otherwise with default settings.
pub async fn push_relay(sources: &str) -> Relay {
    Relay::builder(&with_sources(sources))
        .with_admin()
        .start(&PUSHING)
        .await
}

/// Starts all services [`with_sources`], and otherwise with default settings.
pub async fn whole_relay(sources: &str) -> Relay {
    Relay::builder(&with_sources(sources))
        .with_admin()
        .start(&Program::ALL)
        .await
}

/// Sends a webhook with [`KEY`] in `X-Api-Key`. `target` begins with the source's name.
pub async fn post_with_key(
    relay: &Relay,
    target: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> RawResponse {
    let headers = [&[("X-Api-Key", KEY)], headers].concat();
    relay.post(target, &headers, body).await
}

/// As [`post_with_key`], for a request that must be stored. Returns its sequence.
pub async fn store_event(
    relay: &Relay,
    target: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> i64 {
    post_with_key(relay, target, headers, body).await.sequence()
}

//! The sources of these tests, their signed requests, and checks of what ingest has stored.

pub mod bytes;
pub mod commits;
pub mod connections;
pub mod crashes;
pub mod duplicates;
pub mod fetch;
pub mod holding;
pub mod limits;
pub mod managed;
pub mod outages;
pub mod poison;
#[path = "../provider/mod.rs"]
pub mod provider;
pub mod recovery;
pub mod rejected_requests;
pub mod statements;
pub mod vectors;

use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{RawConnection, RawResponse, exchange, request};
use hooks_testkit::load::{Feed, Load, assert_accounts_agree, assert_gapless};
use hooks_testkit::process::Launch;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{self, Headers, STANDARD_WEBHOOKS_SECRET, borrowed};
use hooks_testkit::{TIMEOUT, until};

/// The secret of every source except `plain`.
pub const SECRET: &str = "s3cret-of-the-tests";

/// Sources of four providers, and one with a custom scheme whose events have neither id nor time.
pub const SOURCES: &str = "
sources:
  plain: {verifier: standard_webhooks, secret: whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw}
  hub: {verifier: github, secret: s3cret-of-the-tests}
  pay: {verifier: stripe, secret: s3cret-of-the-tests}
  chat: {verifier: slack, secret: s3cret-of-the-tests}
  bare:
    verifier: {type: hmac, signature: ['header:X-Signature'], signed: '{body}'}
    secret: s3cret-of-the-tests
";

/// The requests that a load sends.
pub const FEEDS: [Feed; 2] = [("plain", plain), ("hub", hub)];

/// Starts ingest with [`SOURCES`].
pub async fn start_ingest() -> Relay {
    ingest_with(SOURCES).await
}

/// Starts ingest with this `hooks.yaml`, and without secret keys.
pub async fn ingest_with(yaml: &str) -> Relay {
    Relay::builder(yaml)
        .keys("")
        .start(&[Program::Ingest])
        .await
}

/// Starts ingest like [`ingest_with`], but on a prepared database that it reaches at `url`.
pub async fn ingest_on(db: TestDb, url: &str, yaml: &str) -> Relay {
    Relay::builder(yaml)
        .database_via(db, |_| url.to_owned())
        .keys("")
        .start(&[Program::Ingest])
        .await
}

/// Stores an event of `plain` and returns its sequence number. Panics if it is a duplicate.
pub async fn store_plain(relay: &Relay, id: &str) -> i64 {
    let response = relay.post_signed("plain", &plain(id, b"{}"), b"{}").await;
    assert_eq!(response.status, 202, "{}", response.text());
    response.sequence()
}

/// Sends a request until it gets 200, and returns its sequence number. A short `commit_deadline`
/// can pass on a busy machine, and while a writer pauses after a failure.
pub async fn resend_until_accepted(relay: &Relay, bytes: &[u8]) -> i64 {
    until(TIMEOUT, "the webhook to be accepted", async || {
        let response = exchange(relay.address(Program::Ingest), bytes).await;
        if response.status == 200 {
            Ok(response.sequence())
        } else {
            Err(response.status)
        }
    })
    .await
}

pub async fn event_count(relay: &Relay, source: &str) -> i64 {
    relay
        .db
        .query_one("select count(*) from events where source = $1", &[&source])
        .await
        .get(0)
}

/// Creates the partitions of the last three days. Call it before the first event, because
/// writers remember the days.
pub async fn create_past_days(relay: &Relay) {
    let sql = "set role hooks_owner;
        select create_events_partition((now() at time zone 'UTC')::date - n)
            from generate_series(1, 3) n";
    relay
        .db
        .client()
        .await
        .batch_execute(sql)
        .await
        .expect("partitions");
}

/// Ends a load and checks that every acknowledged event is stored. Returns how many events were
/// accepted.
pub async fn finish_load(relay: &Relay, load: Load) -> usize {
    let sent = load.end().await;
    assert_gapless(&relay.db).await;
    assert_accounts_agree(&relay.db, &sent).await
}

/// Waits until the bodies in memory have this total size. The gauge is updated only when a request
/// is counted, so each check first sends a request that gets 404.
pub async fn wait_for_body_bytes(relay: &Relay, bytes: usize) {
    let admin = relay.ingest().admin().await;
    until(
        TIMEOUT,
        &format!("{bytes} bytes of bodies to be in memory"),
        async || {
            exchange(
                relay.address(Program::Ingest),
                &request("POST", "/ingest/nobody", &[], b""),
            )
            .await;
            let text = exchange(admin, &request("GET", "/metrics", &[], b""))
                .await
                .text();

            let value = text
                .lines()
                .find_map(|line| line.strip_prefix("hooks_ingest_budget_used_bytes "));
            if value == Some(&bytes.to_string()) {
                Ok(())
            } else {
                Err(value.map(str::to_owned))
            }
        },
    )
    .await;
}

/// Polls `/metrics` until the sample `name` (with its labels) has this value.
pub async fn wait_for_metric(relay: &Relay, name: &str, value: f64) {
    let admin = relay.ingest().admin().await;
    until(TIMEOUT, &format!("{name} to be {value}"), async || {
        let text = exchange(admin, &request("GET", "/metrics", &[], b""))
            .await
            .text();
        let sample = text
            .lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
        if sample == Some(value) {
            Ok(())
        } else {
            Err(sample)
        }
    })
    .await;
}

/// Prepares ingest without secret keys, with the database at `url`.
pub fn launch(config: &ConfigFile, url: &str) -> Launch {
    Program::Ingest
        .launch_on(config, url)
        .env("HOOKS_SECRET_KEYS", "")
}

/// The bytes of a POST.
pub fn post(source: &str, headers: &Headers, body: &[u8]) -> Vec<u8> {
    request(
        "POST",
        &format!("/ingest/{source}"),
        &borrowed(headers),
        body,
    )
}

/// The headers of an event of `plain`, signed now.
pub fn plain(id: &str, body: &[u8]) -> Headers {
    sign::standard_webhooks(STANDARD_WEBHOOKS_SECRET, id, sign::now(), body)
}

/// The headers of an event of `hub`.
pub fn hub(id: &str, body: &[u8]) -> Headers {
    sign::github(SECRET, id, "push", body)
}

/// The headers of an event of `bare`. Only the body is signed.
pub fn bare(body: &[u8]) -> Headers {
    vec![(
        "X-Signature".into(),
        hex::encode(sign::hmac_sha256(SECRET.as_bytes(), body)),
    )]
}

/// Sends on an open connection and reads one response.
pub async fn round_trip(connection: &mut RawConnection, bytes: &[u8]) -> RawResponse {
    connection.send(bytes).await.expect("send");
    connection.recv().await.expect("a response")
}

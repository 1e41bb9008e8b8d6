//! An outage of the database that a test controls, and ingest's report about it.

use super::{SOURCES, hub, ingest_on, post, resend_until_accepted, wait_for_metric};
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::relay::Relay;
use hooks_testkit::sign::Headers;
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

const MORE_SOURCES: &str = "
  other: {verifier: github, secret: s3cret-of-the-tests}
  brief: {verifier: github, secret: s3cret-of-the-tests, dedupe_window: 4s}
  no-window: {verifier: github, secret: s3cret-of-the-tests, dedupe_window: off}
  command: {verifier: {preset: github, interactive: true}, secret: s3cret-of-the-tests}
  files: {verifier: bearer, secret: s3cret-of-the-tests}
  chat-no-window: {verifier: slack, secret: s3cret-of-the-tests, dedupe_window: off}
  no-id: {verifier: {preset: slack, interactive_without_id: false}, secret: s3cret-of-the-tests}
  alerts: {verifier: alertmanager, secret: s3cret-of-the-tests}
  lab: {verifier: gitlab_signing_token, secret: whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw}
  forgetful: {verifier: mailgun, secret: s3cret-of-the-tests, retention: 1h}
  unique:
    verifier: {type: hmac, signature: ['header:X-Signature'], signed: '{body}', unique_bodies: true}
    secret: s3cret-of-the-tests
";

/// Ingest behind a proxy that can take the database away.
pub struct Outage {
    pub relay: Relay,
    pub proxy: Proxy,
}

impl Outage {
    /// `settings` are added to the section `ingest`.
    pub async fn prepare(settings: &str) -> Self {
        Self::prepare_on(TestDb::create().await, settings).await
    }

    pub async fn prepare_on(db: TestDb, settings: &str) -> Self {
        let url = db.url_for("ingest");
        let proxy = Proxy::to_database(&url).await;
        let yaml = format!(
            "ingest: {{commit_deadline: 1s, {settings}}}{}{MORE_SOURCES}",
            SOURCES.trim_end()
        );
        Self {
            relay: ingest_on(db, &proxy.url(&url), &yaml).await,
            proxy,
        }
    }

    pub async fn begin(&self) {
        self.proxy.refuse().await;
        self.proxy.cut().await;
    }

    /// Ends the outage, and returns the body of its system event.
    pub async fn end(&self) -> Value {
        self.proxy.pass().await;
        report(&self.relay.db).await
    }

    pub async fn reject(&self, source: &str, headers: &Headers, body: &[u8]) {
        assert_eq!(
            self.relay.post_signed(source, headers, body).await.status,
            503,
            "{source}"
        );
    }

    /// Sends a GitHub webhook whose body is its id.
    pub async fn reject_github(&self, source: &str, id: &str) {
        self.reject(source, &hub(id, id.as_bytes()), id.as_bytes())
            .await;
    }

    pub async fn accept_github(&self, id: &str) -> i64 {
        resend_until_accepted(
            &self.relay,
            &post("hub", &hub(id, id.as_bytes()), id.as_bytes()),
        )
        .await
    }

    pub async fn wait_for_held(&self, events: u32) {
        wait_for_metric(&self.relay, "hooks_ingest_held_events", events.into()).await;
    }

    pub async fn wait_for_outcome(&self, outcome: &str, webhooks: u32) {
        let name = format!("hooks_ingest_outage_webhooks_total{{outcome=\"{outcome}\"}}");
        wait_for_metric(&self.relay, &name, webhooks.into()).await;
    }
}

/// Waits for the event `ingest.recovered` about the outage in which the database was unreachable,
/// and returns its body.
pub async fn report(db: &TestDb) -> Value {
    let sql = "select body from (select convert_from(body, 'UTF8')::jsonb as body from events
        where event_type = 'ingest.recovered') e where body->'data'->>'cause' = 'unreachable'";
    let rows = until(TIMEOUT, "the system event", async || {
        let rows = db.query(sql, &[]).await;
        if rows.is_empty() { None } else { Some(rows) }
    })
    .await;

    assert_eq!(rows.len(), 1);
    rows[0].get(0)
}

/// Returns how many webhooks an outage report counts as stored, dropped and not held.
pub fn counts(report: &Value) -> [Option<u64>; 3] {
    ["stored", "dropped", "not_held"].map(|name| report["data"][name].as_u64())
}

/// The providers' ids of a source's events, in the order of the log.
pub async fn ids(db: &TestDb, source: &str) -> Vec<String> {
    let rows = db
        .query(
            "select provider_id from events where source = $1 order by sequence",
            &[&source],
        )
        .await;
    rows.iter().map(|row| row.get(0)).collect()
}

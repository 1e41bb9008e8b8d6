//! A relay that sends heartbeats, and a count of them.

use super::problem_steps::Step::{self, *};
use super::with_sources;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};

pub const PATH: &str = "/ping/PRIVATE";
pub const SET_UP_ALERTS: Step =
    Run("subscriptions add hooks.system URL/chat --name chat --retry 1h");

/// Only the inspector has the variable with the URL.
pub async fn start() -> Relay {
    let sources = with_sources("  shop: {verifier: generic_api_key, secret: KEY}");
    let yaml = format!("inspector: {{heartbeat_url: '${{HEARTBEAT_URL}}'}}\n{sources}");
    let mut relay = Relay::builder(&yaml)
        .with_admin()
        .start(&[Program::Ingest, Program::PushWorker])
        .await;

    let inspector = relay
        .launch(Program::Inspector)
        .env("HEARTBEAT_URL", relay.receiver.url(PATH))
        .env("HOOKS_LOG_LEVEL", "trace");
    relay
        .adopt(Program::Inspector, inspector.start_ready(TIMEOUT).await)
        .await;
    relay
}

pub fn beats(relay: &Relay) -> usize {
    relay.receiver.requests_to(PATH).len()
}

pub async fn expect_beats(relay: &Relay) {
    let before = beats(relay);
    until(TIMEOUT, "two heartbeats", async || {
        relay.db.evaluate_alerts(1).await;
        beats(relay) >= before + 2
    })
    .await;
}

pub async fn expect_log(relay: &Relay, reason: &str) {
    until(TIMEOUT, reason, async || {
        relay.db.evaluate_alerts(1).await;
        relay.inspector().logs().contains(reason)
    })
    .await;
}

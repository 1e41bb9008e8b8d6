//! Records answered and rejected handshakes, after the response. A handshake is a request with
//! which a provider checks a URL. If the provider expects a confirmation request, that request is
//! sent before the handshake is recorded.

use crate::store;
use hooks_postgres::{Pool, describe, query};
use hooks_telemetry::log_limit::LogLimit;
use hooks_telemetry::tasks::restarting;
use hooks_verify::{Fetch, FetchError, FetchRequest};
use log::Level;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The maximum number of queued handshakes. Further ones are not recorded, because anybody can send
/// them.
const QUEUE_CAPACITY: usize = 32;

/// How a handshake ended. Operators see its `Display` text.
#[derive(Debug, derive_more::Display)]
pub enum HandshakeOutcome {
    #[display("answered")]
    Answered,
    /// The reason may name headers and settings, but must not contain their values.
    #[display("rejected: {_0}")]
    Rejected(String),
    /// The provider accepted ingest's confirmation request.
    #[display("confirmed")]
    Confirmed,
    #[display("not confirmed: {_0}")]
    NotConfirmed(FetchError),
}

/// A handshake to record.
#[derive(Debug)]
pub struct Handshake {
    pub source: Arc<str>,
    pub kind: &'static str,
    pub outcome: HandshakeOutcome,
    /// The provider's URL to request with GET, if the handshake needs a confirmation.
    pub confirm: Option<String>,
}

/// Queues handshakes to be recorded. Cheap to clone.
#[derive(Debug, Clone)]
pub struct HandshakeLog {
    /// Verified handshakes that need a confirmation. They have their own queue, so that
    /// unauthenticated clients cannot crowd them out.
    to_confirm: mpsc::Sender<Handshake>,
    others: mpsc::Sender<Handshake>,
}

impl HandshakeLog {
    pub fn start(pool: Pool, fetch: Arc<dyn Fetch>) -> Self {
        Self {
            to_confirm: spawn_writer(pool.clone(), fetch.clone()),
            others: spawn_writer(pool, fetch),
        }
    }

    /// Queues a handshake, or drops it if the queue is full. Never waits.
    pub fn enqueue(&self, handshake: Handshake) {
        let queue = if handshake.confirm.is_some() {
            &self.to_confirm
        } else {
            &self.others
        };
        let _ = queue.try_send(handshake);
    }
}

/// Starts a task that records handshakes, and returns its queue.
fn spawn_writer(pool: Pool, fetch: Arc<dyn Fetch>) -> mpsc::Sender<Handshake> {
    let (queue, mut receiver) = mpsc::channel(QUEUE_CAPACITY);
    tokio::spawn(restarting("handshakes", async move || {
        while let Some(handshake) = receiver.recv().await {
            confirm_and_record(&pool, fetch.as_ref(), handshake).await;
        }
    }));
    queue
}

async fn confirm_and_record(pool: &Pool, fetch: &dyn Fetch, handshake: Handshake) {
    let outcome = match handshake.confirm {
        None => handshake.outcome,
        Some(url) => match fetch.fetch(FetchRequest { url, json: None }).await {
            Ok(_) => HandshakeOutcome::Confirmed,
            Err(error) => HandshakeOutcome::NotConfirmed(error),
        },
    }
    .to_string();

    let source = handshake.source.as_ref();
    static LINES: LogLimit = LogLimit::new("received handshakes", Level::Info);
    log::log!(LINES.level_for(source),
        source, kind = handshake.kind, outcome = outcome.as_str(); "received a handshake");

    let Ok(connection) = pool.get().await else {
        return;
    };
    let query = query!(store::INSERT_HANDSHAKE {
        source,
        kind: handshake.kind,
        outcome
    });
    if let Err(error) = connection.run(query).await {
        log::debug!(source; "cannot record a handshake: {}", describe(&error));
    }
}

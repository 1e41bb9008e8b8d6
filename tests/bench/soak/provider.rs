//! Sends events on a fixed schedule, and retries each until it is accepted.

use super::event::{Event, SHOP, secret};
use super::ledger::Run;
use hooks_testkit::http::{RawConnection, RawResponse, request};
use hooks_testkit::sign;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

const CONNECTIONS: usize = 16;
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// One of this many events is sent again after its 2xx.
const DUPLICATE_EVERY: u64 = 49;
/// Events after the last step: enough for every subscription to get one with the newest secret.
const LAST_EVENTS: u64 = 100;

#[derive(Debug)]
pub struct Provider {
    numbers: Arc<Numbers>,
    senders: JoinSet<()>,
}

#[derive(Debug)]
struct Numbers {
    next: AtomicU64,
    /// The first number that is not sent.
    end: AtomicU64,
}

impl Provider {
    pub fn start(run: &Arc<Run>, ingest: SocketAddr) -> Self {
        let numbers = Arc::new(Numbers { next: AtomicU64::new(0), end: AtomicU64::new(u64::MAX) });
        let sender = |_| Sender { run: run.clone(), ingest, connection: None }.send_all(numbers.clone());
        Self { senders: (0..CONNECTIONS).map(sender).collect(), numbers }
    }

    /// Returns when at least `events` events were sent, and all of them were accepted.
    pub async fn finish(self, events: u64) {
        let end = events.max(self.numbers.next.load(Ordering::SeqCst) + LAST_EVENTS);
        self.numbers.end.store(end, Ordering::SeqCst);
        self.senders.join_all().await;
    }
}

struct Sender {
    run: Arc<Run>,
    ingest: SocketAddr,
    connection: Option<RawConnection>,
}

impl Sender {
    async fn send_all(mut self, numbers: Arc<Numbers>) {
        loop {
            let event = Event(numbers.next.fetch_add(1, Ordering::SeqCst));
            if event.0 >= numbers.end.load(Ordering::SeqCst) {
                return;
            }
            self.run.sleep_until(self.run.plan.due(event.0)).await;
            let sequence = self.send(event).await;
            self.run.accepted.record(&self.run, event, sequence);
            if event.0.is_multiple_of(DUPLICATE_EVERY) && self.send(event).await != sequence {
                self.run.fail(format!("ingest stored {} twice", event.id()));
            }
        }
    }

    /// Returns the sequence from the 2xx.
    async fn send(&mut self, event: Event) -> i64 {
        loop {
            if let Some(response) = self.attempt(event).await {
                match (response.status, response.header("x-hooks-sequence").map(str::parse)) {
                    (200..=299, Some(Ok(sequence))) => return sequence,
                    (503, _) => {}
                    (401, _) => _ = self.run.rejected.fetch_add(1, Ordering::Relaxed),
                    (status, _) => self.run.fail(format!("ingest: {status} {}", response.text().trim())),
                }
            }
            self.connection = None;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn attempt(&mut self, event: Event) -> Option<RawResponse> {
        let (source, body) = (event.source(), event.body());
        let rotations = if source == SHOP { self.run.rotations_done.load(Ordering::SeqCst) } else { 0 };
        let mut headers = sign::standard_webhooks(&secret(rotations), &event.id(), sign::now(), &body);
        headers.push(("Content-Type".into(), "application/json".into()));
        let bytes = request("POST", &format!("/ingest/{source}"), &sign::borrowed(&headers), &body);
        if self.connection.is_none() {
            self.connection = RawConnection::try_connect(self.ingest).await.ok();
        }
        let connection = self.connection.as_mut()?;
        connection.send(&bytes).await.ok()?;
        connection.recv().await.ok()
    }
}

//! A provider that sends signed events and retries them until they are accepted.

use hooks_testkit::{TIMEOUT, http, sign, until};
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

/// The default secret in docker-compose.yml.
pub const SECRET: &str = "whsec_c2VjcmV0LW9mLXRoZS1jb250YWluZXItc3VpdGU=";
/// Longer than ingest's `commit_deadline`.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause between two attempts for one event.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The result of a load.
#[derive(Debug, Default, Clone)]
pub struct LoadOutcome {
    /// The ids of the accepted events.
    pub accepted: Vec<String>,
    /// The number of responses by status. 0 stands for requests without a response.
    pub responses: BTreeMap<u16, usize>,
    /// The longest time from the first attempt for an event to its acceptance.
    pub max_wait: Duration,
}

impl fmt::Display for LoadOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            accepted,
            responses,
            max_wait,
        } = self;
        write!(
            f,
            "{} accepted, responses {responses:?}, longest wait {max_wait:.1?}",
            accepted.len()
        )
    }
}

impl LoadOutcome {
    /// Adds the result of another load.
    pub fn add(&mut self, other: Self) {
        self.accepted.extend(other.accepted);
        for (status, count) in other.responses {
            *self.responses.entry(status).or_default() += count;
        }
        self.max_wait = self.max_wait.max(other.max_wait);
    }
}

/// Sends one request and returns the status of the response, or 0 without a response.
pub async fn send_once(ingest: SocketAddr, id: &str) -> u16 {
    send_with(ingest, id, &[]).await
}

/// Like [`send_once`], with additional headers.
pub async fn send_with(ingest: SocketAddr, id: &str, more: &[(&str, &str)]) -> u16 {
    send_to(ingest, "demo", id, more).await
}

/// Sends one event to a source that may be new, until it is accepted.
pub async fn send_one(ingest: SocketAddr, source: &str, id: &str) {
    until(TIMEOUT, "an accepted event", async || {
        let status = send_to(ingest, source, id, &[]).await;
        (status == 200).then_some(()).ok_or(status.to_string())
    })
    .await;
}

/// The body's `sender` is the id without its last part.
async fn send_to(ingest: SocketAddr, source: &str, id: &str, more: &[(&str, &str)]) -> u16 {
    let sender = id.rsplit_once('-').map_or(id, |(sender, _)| sender);
    let body = format!(r#"{{"type":"load","id":"{id}","sender":"{sender}"}}"#);

    let headers = sign::standard_webhooks(SECRET, id, sign::now(), body.as_bytes());
    let mut headers = sign::borrowed(&headers);
    headers.push(("Connection", "close"));
    headers.extend(more);
    let path = format!("/ingest/{source}");
    let bytes = http::request("POST", &path, &headers, body.as_bytes());

    let response = async {
        let mut connection = http::RawConnection::try_connect(ingest).await.ok()?;
        connection.send(&bytes).await.ok()?;
        connection.recv().await.ok().map(|response| response.status)
    };
    timeout(RESPONSE_TIMEOUT, response)
        .await
        .ok()
        .flatten()
        .unwrap_or_default()
}

/// Sends one event until it is accepted or `stop` is true.
async fn send_until_accepted(ingest: SocketAddr, id: String, stop: &AtomicBool) -> LoadOutcome {
    let mut outcome = LoadOutcome::default();
    let began = Instant::now();
    let mut tries = every(RETRY_PAUSE);

    loop {
        tries.tick().await;
        let status = send_once(ingest, &id).await;
        *outcome.responses.entry(status).or_default() += 1;

        if status / 100 == 2 {
            outcome.accepted.push(id);
            outcome.max_wait = began.elapsed();
            return outcome;
        }
        if stop.load(Ordering::Relaxed) {
            return outcome;
        }
    }
}

/// An interval that starts immediately and does not catch up on missed ticks.
fn every(pause: Duration) -> Interval {
    let mut schedule = interval(pause);
    schedule.set_missed_tick_behavior(MissedTickBehavior::Delay);
    schedule
}

/// Sends `count` events with the ids `<prefix>-<n>` from `connections` concurrent senders. Returns
/// when all are accepted.
pub async fn send(
    ingest: SocketAddr,
    prefix: &str,
    count: usize,
    connections: usize,
) -> LoadOutcome {
    let next = Arc::new(AtomicUsize::new(0));
    let mut tasks = JoinSet::new();
    for _ in 0..connections {
        let next = next.clone();
        let prefix = prefix.to_owned();
        tasks.spawn(async move {
            let mut outcome = LoadOutcome::default();
            let never = AtomicBool::new(false);
            loop {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= count {
                    return outcome;
                }
                outcome
                    .add(send_until_accepted(ingest, format!("{prefix}-{number}"), &never).await);
            }
        });
    }

    let mut all = LoadOutcome::default();
    while let Some(outcome) = tasks.join_next().await {
        all.add(outcome.expect("a sender"));
    }
    all
}

/// A load that runs in the background of a scenario.
#[derive(Debug)]
pub struct BackgroundLoad {
    stop: Arc<AtomicBool>,
    accepted: Arc<AtomicUsize>,
    tasks: JoinSet<LoadOutcome>,
}

impl BackgroundLoad {
    /// Starts `connections` senders. Each sends one event per `pause`.
    pub fn start(ingest: SocketAddr, prefix: &str, connections: usize, pause: Duration) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let accepted = Arc::new(AtomicUsize::new(0));

        let mut tasks = JoinSet::new();
        for sender in 0..connections {
            let stop = stop.clone();
            let accepted = accepted.clone();
            let prefix = prefix.to_owned();
            tasks.spawn(async move {
                let mut outcome = LoadOutcome::default();
                let mut pace = every(pause);
                for number in 0.. {
                    pace.tick().await;
                    if stop.load(Ordering::Relaxed) {
                        break;
                    }

                    let sent =
                        send_until_accepted(ingest, format!("{prefix}-{sender}-{number}"), &stop)
                            .await;
                    accepted.fetch_add(sent.accepted.len(), Ordering::Relaxed);
                    outcome.add(sent);
                }
                outcome
            });
        }

        Self {
            stop,
            accepted,
            tasks,
        }
    }

    /// Waits until `count` more events have been accepted.
    pub async fn wait_accepted(&self, count: usize) {
        let target = self.accepted.load(Ordering::Relaxed) + count;
        until(
            Duration::from_secs(60),
            &format!("{count} more events to be accepted"),
            async || {
                let accepted = self.accepted.load(Ordering::Relaxed);
                if accepted >= target {
                    Ok(())
                } else {
                    Err(format!("{accepted} of {target}"))
                }
            },
        )
        .await;
    }

    /// Stops the senders after their current requests and returns the result.
    pub async fn finish(mut self) -> LoadOutcome {
        self.stop.store(true, Ordering::Relaxed);

        let mut all = LoadOutcome::default();
        while let Some(outcome) = self.tasks.join_next().await {
            all.add(outcome.expect("a sender"));
        }
        all
    }
}

//! The LISTEN connection of a process. Notifications can be lost, so each is only a hint to read
//! the tables, and the process must also poll.

use super::{ConnectionOptions, DatabaseTarget, StoreError, connect_and_listen};
use hooks_net::backoff::Backoff;
use hooks_telemetry::tasks::restarting;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;

/// What the notifications of one channel mean.
pub trait Hint: Sized + Send + 'static {
    /// The channel's name.
    const CHANNEL: &str;
    /// The hint that anything may have changed. It stands in for notifications that were lost.
    const EVERYTHING: Self;

    /// Parses a payload. None ignores the notification.
    fn parse(payload: &str) -> Option<Self>;
}

/// Whether LISTEN works. If not, processes poll more often.
#[derive(Debug, Clone, Default)]
pub struct ListenState(Arc<AtomicBool>);

impl ListenState {
    /// Whether the LISTEN connection is open.
    pub fn is_healthy(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    fn set_healthy(&self, is_healthy: bool) {
        self.0.store(is_healthy, Ordering::Relaxed);
    }

    /// The time between two polls.
    pub fn poll_interval(&self) -> Duration {
        if self.is_healthy() {
            Duration::from_secs(1)
        } else {
            Duration::from_millis(200)
        }
    }
}

/// How often to test the connection. A connection that only listens would not notice that its
/// server is gone.
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// How many hints the channel buffers.
const QUEUE_CAPACITY: usize = 256;

/// Returns a channel of hints. A task listens until the channel is dropped, and reconnects after
/// every failure. If the channel is full, a single [`Hint::EVERYTHING`] replaces the hints
/// that do not fit.
pub fn listen<H: Hint>(
    target: DatabaseTarget,
    application_name: &'static str,
) -> (mpsc::Receiver<H>, ListenState) {
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
    let state = ListenState::default();

    let task_state = state.clone();
    tokio::spawn(restarting("LISTEN", async move || {
        keep_listening(&target, application_name, &sender, &task_state).await;
    }));
    (receiver, state)
}

async fn keep_listening<H: Hint>(
    target: &DatabaseTarget,
    application_name: &'static str,
    sender: &mpsc::Sender<H>,
    state: &ListenState,
) {
    let mut backoff = Backoff::default();

    while !sender.is_closed() {
        let forwarding = forward_hints(target, application_name, sender, state, &mut backoff);
        let result = tokio::select! {
            result = forwarding => result,
            () = sender.closed() => break,
        };

        state.set_healthy(false);
        if let Err(error) = result {
            log::warn!("lost the LISTEN connection, reconnecting: {error}");
        }
        backoff.wait().await;
    }

    state.set_healthy(false);
}

/// Opens one connection, and passes its notifications on until it fails.
async fn forward_hints<H: Hint>(
    target: &DatabaseTarget,
    application_name: &'static str,
    sender: &mpsc::Sender<H>,
    state: &ListenState,
    backoff: &mut Backoff,
) -> Result<(), StoreError> {
    let options = ConnectionOptions::service(application_name);
    // `incoming` is unbounded, but the loop below moves its hints into the bounded channel.
    let (connection, mut incoming) = connect_and_listen(target, &options, H::CHANNEL).await?;
    state.set_healthy(true);
    backoff.reset();

    // Notifications sent before LISTEN are lost, so tell the process to check everything.
    let mut next = Some(H::EVERYTHING);
    let mut check =
        tokio::time::interval_at(tokio::time::Instant::now() + CHECK_EVERY, CHECK_EVERY);

    loop {
        if let Some(hint) = next.take()
            && let Err(mpsc::error::TrySendError::Full(_)) = sender.try_send(hint)
        {
            // The channel is full. Drop this hint, because `EVERYTHING` covers it.
            let _ = sender.send(H::EVERYTHING).await;
        }

        tokio::select! {
            payload = incoming.recv() => match payload {
                Some(payload) => next = H::parse(&payload),
                None => {
                    let reason = "the server closed the connection".to_owned();
                    return Err(StoreError::Unusable(reason));
                }
            },
            _ = check.tick() => connection.batch_execute("select 1").await?,
        }
    }
}

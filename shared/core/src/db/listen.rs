//! The LISTEN connection of a process. A notification is only a hint to read the tables, so losing
//! it delays events but loses none (migrations/README.md, "Channel").

use super::{ConnectionOptions, DatabaseTarget, StoreError, connect_and_listen};
use crate::tasks::restarting;
use crate::timing::backoff::ReconnectBackoff;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;

/// The content of a notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeHint {
    /// These sources have new events.
    Sources(Vec<String>),
    /// Anything may have changed. This hint is sent for the payload `*`, and after every new
    /// connection.
    Everything,
    /// An operator requested a replay to listeners.
    Replay,
    /// An operator changed subscriptions or deliveries.
    Push,
    /// Tokens were revoked.
    Tokens,
    /// A managed source has changed.
    ManagedSources,
}

impl ChangeHint {
    /// Parses a payload: comma-separated source names, `*`, or a keyword such as `!push`. Returns
    /// None for unknown keywords.
    pub fn parse(payload: &str) -> Option<Self> {
        match payload {
            "*" => Some(ChangeHint::Everything),
            "!replay" => Some(ChangeHint::Replay),
            "!push" => Some(ChangeHint::Push),
            "!tokens" => Some(ChangeHint::Tokens),
            "!sources" => Some(ChangeHint::ManagedSources),
            word if word.starts_with('!') => None,
            names => Some(ChangeHint::Sources(
                names
                    .split(',')
                    .filter(|n| !n.is_empty())
                    .map(str::to_owned)
                    .collect(),
            )),
        }
    }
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
/// every failure. If the channel is full, a single [`ChangeHint::Everything`] replaces the hints
/// that do not fit.
pub fn listen(
    target: DatabaseTarget,
    application_name: &'static str,
) -> (mpsc::Receiver<ChangeHint>, ListenState) {
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
    let state = ListenState::default();

    let task_state = state.clone();
    tokio::spawn(restarting("LISTEN", async move || {
        keep_listening(&target, application_name, &sender, &task_state).await;
    }));
    (receiver, state)
}

async fn keep_listening(
    target: &DatabaseTarget,
    application_name: &'static str,
    sender: &mpsc::Sender<ChangeHint>,
    state: &ListenState,
) {
    let mut backoff = ReconnectBackoff::default();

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
async fn forward_hints(
    target: &DatabaseTarget,
    application_name: &'static str,
    sender: &mpsc::Sender<ChangeHint>,
    state: &ListenState,
    backoff: &mut ReconnectBackoff,
) -> Result<(), StoreError> {
    let options = ConnectionOptions::service(application_name);
    // `incoming` is unbounded, but the loop below moves its hints into the bounded channel.
    let (connection, mut incoming) = connect_and_listen(target, &options).await?;
    state.set_healthy(true);
    backoff.reset();

    // Notifications sent before LISTEN are lost, so tell the service to check everything.
    let mut next = Some(ChangeHint::Everything);
    let mut check =
        tokio::time::interval_at(tokio::time::Instant::now() + CHECK_EVERY, CHECK_EVERY);

    loop {
        if let Some(hint) = next.take()
            && let Err(mpsc::error::TrySendError::Full(_)) = sender.try_send(hint)
        {
            // The channel is full. Drop this hint, because `Everything` covers it.
            let _ = sender.send(ChangeHint::Everything).await;
        }

        tokio::select! {
            payload = incoming.recv() => match payload {
                Some(payload) => next = ChangeHint::parse(&payload),
                None => {
                    let reason = "the server closed the connection".to_owned();
                    return Err(StoreError::Unusable(reason));
                }
            },
            _ = check.tick() => connection.batch_execute("select 1").await?,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_keywords_are_ignored() {
        assert_eq!(
            ChangeHint::parse("a,b"),
            Some(ChangeHint::Sources(vec!["a".into(), "b".into()]))
        );
        assert_eq!(ChangeHint::parse("*"), Some(ChangeHint::Everything));
        assert_eq!(ChangeHint::parse("!replay"), Some(ChangeHint::Replay));
        assert_eq!(ChangeHint::parse("!later"), None);
    }
}

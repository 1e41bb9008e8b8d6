//! Keeps `forward` from sending an event that was erased while it waited in the local queue.

use crate::client::Endpoint;
use crate::client::stream::{Message, SleepAwareInstant};
use anyhow::Result;
use hooks_subscribe_api::{ListQuery, Order};
use std::time::Duration;

/// How long to trust the relay's answer that an event is not erased. This is short, because an
/// erasure must take effect within five seconds.
const VALID_FOR: Duration = Duration::from_secs(4);
/// How long to wait for the relay's answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks the relay whether events were erased, and caches its last answer. An answer covers a whole
/// page of events, so that a long queue needs few requests.
#[derive(Debug, Default)]
pub struct ErasureCheck {
    asked_at: Option<SleepAwareInstant>,
    /// The sequences of the events that were not erased. `None` if the relay did not answer, in
    /// which case all events are sent.
    intact: Option<Vec<i64>>,
}

impl ErasureCheck {
    /// Whether the event was erased.
    ///
    /// This always asks the relay before a retry. Otherwise it asks only if the event was not
    /// recently known to be intact.
    pub async fn is_erased(
        &mut self,
        endpoint: &Endpoint,
        message: &Message,
        is_retry: bool,
    ) -> bool {
        if !is_retry && self.was_recently_intact(message) {
            return false;
        }

        *self = Self {
            asked_at: Some(SleepAwareInstant::now()),
            intact: None,
        };
        let answer = tokio::time::timeout(TIMEOUT, self.ask(endpoint, message)).await;
        // After a timeout or an error, the event counts as not erased.
        matches!(answer, Ok(Ok(true)))
    }

    /// Whether the event has only just arrived, or a recent answer allows sending it.
    fn was_recently_intact(&self, message: &Message) -> bool {
        if message.read_at.elapsed() < VALID_FOR {
            return true;
        }

        let is_covered = match &self.intact {
            Some(intact) => intact.contains(&message.sequence),
            // The relay did not answer. Do not wait for it again with every event.
            None => true,
        };
        is_covered && self.asked_at.is_some_and(|at| at.elapsed() < VALID_FOR)
    }

    /// Asks whether the event was erased, and remembers which of the following events were not.
    async fn ask(&mut self, endpoint: &Endpoint, message: &Message) -> Result<bool> {
        let source = &message.source;
        let sequence = message.sequence;
        let query = ListQuery {
            after: Some(sequence - 1),
            order: Some(Order::OldestFirst),
            ..ListQuery::default()
        };
        let page = endpoint
            .event_pages(source, &query)?
            .next()
            .await?
            .unwrap_or_default();

        let intact = self
            .intact
            .insert(page.iter().map(|event| event.sequence).collect());
        // An event is also missing from the list if retention has deleted it. Such an event should
        // still be sent, so confirm the erasure.
        Ok(!intact.contains(&sequence) && endpoint.is_erased(source, sequence).await?)
    }
}

//! Decides what to tell users about a delivery: how it stands, why its event has not arrived, and
//! what they can do next. The console and hooksctl only put these decisions into words.

use super::{Attempt, Delivery, DeliveryDetail, Subscription};
use hooks_core::Timestamp;
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_push_api::{Outcome, SubscriptionState};

/// Whether a delivery's event has arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryResult {
    /// The receiver has accepted it.
    Delivered,
    /// The receiver has accepted it, but may have ignored it, because its signature had expired.
    DeliveredWithExpiredSignature,
    /// The receiver has accepted it, and only a later replay was cancelled.
    ReplayCancelled,
    /// The event with this sequence is sent instead.
    Replaced(i64),
    /// It won't be sent.
    Cancelled,
    /// A worker has claimed it.
    Sending,
    /// It has not been tried since it was queued.
    Waiting,
    /// It was given up, or waits for a retry.
    Failed,
}

/// How the last try to deliver an event failed.
#[derive(Debug, Clone, Copy)]
pub enum LastFailure<'a> {
    /// No request was sent, for this reason.
    NotSent(&'a str),
    /// This request failed.
    Attempt(&'a Attempt),
}

/// What a pending delivery waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitsFor {
    /// Its subscription, which is not active.
    Subscription,
    /// The earlier events with its ordering key.
    EarlierEvents,
    /// Newer events that may replace it, until this time.
    NewerEvents(Timestamp),
    /// Its first attempt, which is due at this time.
    FirstAttempt(Timestamp),
    /// Another attempt, which is due at this time.
    Retry(Timestamp),
}

/// What a user can do about an event that has not arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice<'a> {
    /// Look at the event with this sequence, which is sent instead.
    SeeReplacement(i64),
    /// Resume the subscription, because a retry would send nothing until then.
    Resume,
    /// Look at this delivery, because a retry would not overtake it.
    SeeBlocker(&'a DeliveryId),
    /// Retry the delivery instead of waiting until it is due.
    RetryNow,
    /// Retry the delivery, which was given up.
    Retry,
}

impl Delivery {
    /// Whether the delivery is pending or given up. Only those can be retried and cancelled.
    pub fn is_actionable(&self) -> bool {
        matches!(self.state, DeliveryState::Pending | DeliveryState::Failed)
    }

    /// What the delivery waits for. None unless it is pending.
    pub fn waits_for(&self) -> Option<WaitsFor> {
        if self.state != DeliveryState::Pending {
            return None;
        }
        if self.subscription_state != SubscriptionState::Active {
            return Some(WaitsFor::Subscription);
        }

        Some(match self.next_attempt_at {
            None => WaitsFor::EarlierEvents,
            Some(due) if self.waits_for_period => WaitsFor::NewerEvents(due),
            Some(due) if self.history_length() == 0 => WaitsFor::FirstAttempt(due),
            Some(due) => WaitsFor::Retry(due),
        })
    }
}

impl DeliveryDetail {
    /// The last attempt that counts. A late one doesn't, because it has not changed the delivery.
    pub fn last_attempt(&self) -> Option<&Attempt> {
        self.attempt_history.iter().rfind(|attempt| !attempt.late)
    }

    /// Whether the event has arrived.
    pub fn result(&self) -> DeliveryResult {
        let delivery = &self.delivery;
        if let Some(sequence) = delivery.replaced_by {
            return DeliveryResult::Replaced(sequence);
        }

        let is_suspect = self.stale_signature_seconds.is_some() && self.last_failure().is_none();
        if delivery.is_delivered() && is_suspect {
            return DeliveryResult::DeliveredWithExpiredSignature;
        }

        match delivery.state {
            DeliveryState::Delivered => DeliveryResult::Delivered,
            DeliveryState::Cancelled if delivery.is_delivered() => DeliveryResult::ReplayCancelled,
            DeliveryState::Cancelled => DeliveryResult::Cancelled,
            DeliveryState::Processing => DeliveryResult::Sending,
            DeliveryState::Pending if self.queue.retry_budget_used == 0 => DeliveryResult::Waiting,
            DeliveryState::Pending | DeliveryState::Failed => DeliveryResult::Failed,
        }
    }

    /// How the last try failed. None if there was none, or if it succeeded, as before a replay.
    pub fn last_failure(&self) -> Option<LastFailure<'_>> {
        if let Some(reason) = &self.queue.unsent_reason {
            return Some(LastFailure::NotSent(reason));
        }

        let attempt = self.last_attempt()?;
        (attempt.outcome != Outcome::Succeeded).then_some(LastFailure::Attempt(attempt))
    }

    /// What to do next. None if nothing is needed, or nothing would help.
    pub fn advice(&self) -> Option<Advice<'_>> {
        let delivery = &self.delivery;
        if let Some(sequence) = delivery.replaced_by {
            return Some(Advice::SeeReplacement(sequence));
        }
        if !delivery.is_actionable() {
            return None;
        }

        match delivery.subscription_state {
            SubscriptionState::Active => {}
            SubscriptionState::Paused | SubscriptionState::Disabled => {
                return Some(Advice::Resume);
            }
            SubscriptionState::Deleted => return None,
        }

        if delivery.state == DeliveryState::Failed {
            return Some(Advice::Retry);
        }
        if let Some(blocker) = &self.queue.blocked_by {
            return Some(Advice::SeeBlocker(blocker));
        }
        // Without a due time or a blocker, it is next in its key, and the next claim sends it.
        delivery.next_attempt_at.map(|_| Advice::RetryNow)
    }

    /// Whether the last attempt got an error response whose text is missing, and further ones may
    /// follow. Recording then helps, unless [it is on](Subscription::records_errors) already.
    pub fn lacks_response(&self) -> bool {
        let Some(attempt) = self.last_attempt() else {
            return false;
        };

        let is_error = attempt.status >= Some(400) && attempt.outcome != Outcome::Succeeded;
        let is_deleted = self.delivery.subscription_state == SubscriptionState::Deleted;
        is_error && attempt.response.is_none() && !is_deleted
    }
}

impl Subscription {
    /// Whether the text of its error responses is recorded. `is_on_for_all` is the relay's
    /// `push.record_error_responses`.
    pub fn records_errors(&self, is_on_for_all: bool) -> bool {
        is_on_for_all || self.settings.recorded_response_bytes > 0
    }
}

/// Returns the error of a request that was redirected. It says more than the status, because it
/// names the redirect's target.
pub fn redirect_error(status: Option<i32>, error: Option<&str>) -> Option<&str> {
    error.filter(|_| matches!(status, Some(300..400)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    const TIME: &str = "2026-05-09T14:00:00Z";

    /// A new delivery to an active subscription. The members of `changes` replace the defaults.
    fn detail(changes: &Value) -> DeliveryDetail {
        let mut detail = json!({
            "id": "dlv_2", "source": "demo", "sequence": 2, "state": "pending",
            "subscription_id": "sub_1", "subscription_name": "shop", "subscription_state": "active",
            "received_at": TIME, "created_at": TIME, "next_attempt_at": TIME, "due_reason": "new",
            "attempts": 0, "cycle_attempts": 0, "unsent_total": 0, "retry_budget_used": 0,
            "replayed": false, "from_other_source": false, "cancelled_by_script": false,
            "delivered_before_cancel": false, "is_debounced": false, "waits_for_period": false,
            "lost_claims": 0, "in_flight": 0, "ahead": 0, "status_message": "",
            "attempt_history": [], "unsent_history": [], "record_error_responses": false,
        });
        for (name, value) in changes.as_object().expect("an object") {
            detail[name] = value.clone();
        }
        serde_json::from_value(detail).expect("a delivery")
    }

    fn attempt(status: i32) -> Value {
        let outcome = if status == 200 {
            "succeeded"
        } else {
            "http_error"
        };
        json!({
            "number": 1, "started_at": TIME, "duration_ms": 3, "outcome": outcome, "status": status,
            "url": "https://shop.example", "worker": "a", "late": false,
        })
    }

    fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
        object[name] = value.into();
        object
    }

    fn late(status: i32) -> Value {
        with(attempt(status), "late", true)
    }

    #[test]
    fn result_says_whether_the_event_has_arrived() {
        use DeliveryResult::*;

        let replay_cancelled = json!({"state": "cancelled", "delivered_before_cancel": true});
        let stale = |changes: &Value, status| {
            let changes = with(changes.clone(), "stale_signature_seconds", 600.0);
            with(changes, "attempt_history", [attempt(status)])
        };

        for (changes, expected) in [
            (json!({}), Waiting),
            (json!({"attempts": 3}), Waiting),
            (json!({"retry_budget_used": 1}), Failed),
            (json!({"state": "failed"}), Failed),
            (stale(&json!({"state": "failed"}), 401), Failed),
            (json!({"state": "processing"}), Sending),
            (json!({"state": "cancelled"}), Cancelled),
            (json!({"state": "cancelled", "replaced_by": 7}), Replaced(7)),
            (json!({"state": "delivered"}), Delivered),
            (
                stale(&json!({"state": "delivered"}), 200),
                DeliveredWithExpiredSignature,
            ),
            (stale(&replay_cancelled, 200), DeliveredWithExpiredSignature),
            (stale(&replay_cancelled, 401), ReplayCancelled),
            (replay_cancelled, ReplayCancelled),
        ] {
            assert_eq!(detail(&changes).result(), expected, "{changes}");
        }
    }

    #[test]
    fn last_failure_is_neither_a_success_nor_a_late_attempt() {
        for (attempts, unsent_reason, expected) in [
            (vec![], None, None),
            (vec![attempt(500), attempt(200)], None, None),
            (vec![attempt(200), late(500)], None, None),
            (vec![attempt(500), attempt(503)], None, Some("503")),
            (vec![attempt(503), late(200)], None, Some("503")),
            (
                vec![attempt(503)],
                Some("the script failed"),
                Some("the script failed"),
            ),
        ] {
            let changes = json!({"attempt_history": attempts, "unsent_reason": unsent_reason});

            let failure = detail(&changes)
                .last_failure()
                .map(|failure| match failure {
                    LastFailure::NotSent(reason) => reason.to_owned(),
                    LastFailure::Attempt(attempt) => attempt.status.expect("a status").to_string(),
                });

            assert_eq!(failure.as_deref(), expected, "{changes}");
        }
    }

    #[test]
    fn only_a_pending_delivery_waits() {
        use WaitsFor::*;

        let due = serde_json::from_value(json!(TIME)).expect("a time");
        for (changes, expected) in [
            (json!({}), Some(FirstAttempt(due))),
            (json!({"attempts": 1}), Some(Retry(due))),
            (json!({"unsent_total": 1}), Some(Retry(due))),
            (json!({"waits_for_period": true}), Some(NewerEvents(due))),
            (json!({"next_attempt_at": null}), Some(EarlierEvents)),
            (json!({"subscription_state": "paused"}), Some(Subscription)),
            (json!({"state": "processing"}), None),
            (json!({"state": "failed"}), None),
        ] {
            assert_eq!(detail(&changes).delivery.waits_for(), expected, "{changes}");
        }
    }

    #[test]
    fn advice_is_a_step_that_can_help() {
        use Advice::*;

        let blocker = DeliveryId::from("dlv_1");
        let blocked = json!({"blocked_by": blocker});
        let given_up = |state| json!({"state": "failed", "subscription_state": state});

        for (changes, expected) in [
            (json!({}), Some(RetryNow)),
            (json!({"next_attempt_at": null}), None),
            (blocked.clone(), Some(SeeBlocker(&blocker))),
            (
                with(blocked.clone(), "next_attempt_at", ()),
                Some(SeeBlocker(&blocker)),
            ),
            (with(blocked, "subscription_state", "paused"), Some(Resume)),
            (given_up("active"), Some(Retry)),
            (given_up("disabled"), Some(Resume)),
            (given_up("deleted"), None),
            (
                json!({"state": "cancelled", "replaced_by": 7}),
                Some(SeeReplacement(7)),
            ),
            (json!({"state": "cancelled"}), None),
            (json!({"state": "processing"}), None),
            (json!({"state": "delivered"}), None),
        ] {
            assert_eq!(detail(&changes).advice(), expected, "{changes}");
        }
    }

    #[test]
    fn only_an_error_response_without_text_is_lacking() {
        let timeout = with(with(attempt(0), "status", ()), "outcome", "timeout");

        for (attempts, state, expected) in [
            (vec![attempt(500)], "active", true),
            (vec![attempt(400)], "paused", true),
            (vec![attempt(500), late(200)], "active", true),
            (vec![attempt(200), late(500)], "active", false),
            (vec![attempt(500)], "deleted", false),
            (vec![attempt(302)], "active", false),
            (vec![timeout], "active", false),
            (
                vec![with(attempt(500), "response", "disk full")],
                "active",
                false,
            ),
            (
                vec![with(attempt(409), "outcome", "succeeded")],
                "active",
                false,
            ),
            (vec![], "active", false),
        ] {
            let changes = json!({"attempt_history": attempts, "subscription_state": state});
            assert_eq!(detail(&changes).lacks_response(), expected, "{changes}");
        }
    }
}

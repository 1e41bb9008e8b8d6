//! The rules for deliveries that fail: an outage of the receiver, retries of some deliveries, and
//! given-up deliveries. The three alert at different times, but are described in the same way.
//!
//! These rules never read a handler's response. `push::problem_errors` adds the handler's
//! errors afterwards, if the caller asks for them.

use super::draft::{Draft, duration_text};
use super::store::{LastFailure, SubscriptionFacts};
use super::subscription::{BRIEF_FAILURE, OVERLOAD_ADVICE, SubscriptionRules};
use crate::ui::wording::{self, are, capped, counted, were};
use hooks_inspector_api::problems::{ProblemKind, Severity};
use hooks_inspector_api::push::{LastOutcome, MAX_COUNTED, REDIRECT_ADVICE, capped_count};
use hooks_inspector_api::shell::name_or_id;
use hooks_inspector_domain::push::cause::Cause;
use hooks_push_api::rejection::signature_advice;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{
    Debounce, ErrorKind, Lag, RemovedCredential, SignatureRenewal, encrypted_settings, timeout,
};
use time::{Duration, OffsetDateTime};
use tokio_postgres::types::Json;

/// The maximum number of ordering keys that the SQL function `blocked_keys` returns.
const MAX_BLOCKED_KEYS: usize = 20;

/// How long a given-up delivery counts as new. It is longer than the time between two evaluations,
/// so that one of them sees each.
const JUST_GIVEN_UP: Duration = Duration::MINUTE;

const READ_OWN_OUTPUT: &str =
    "hooks has no error message from the handler, so look for one in the application's own output.";

/// What is known about the cause of a subscription's failures.
struct Diagnosis<'a> {
    /// The most frequent cause.
    cause: Option<Cause>,
    /// Whether some deliveries fail with a different cause.
    has_other_causes: bool,
    /// Whether a recorded response names the handler's error.
    names_error: bool,
    /// A delivery that shows the problem.
    example: Option<&'a LastFailure>,
}

impl<'a> Diagnosis<'a> {
    fn of_example(example: Option<&'a Json<LastFailure>>) -> Self {
        let example = example.map(|Json(last)| last);
        Self {
            cause: example.and_then(|last| last.cause),
            has_other_causes: false,
            names_error: example.is_some_and(|last| last.names_error),
            example,
        }
    }

    /// Diagnoses the deliveries that are being retried. A delivery has no cause after a user has
    /// retried it or a newer event has replaced it, so this falls back on the example's last
    /// history entry, and then on the subscription's last response.
    fn of_retries(facts: &'a SubscriptionFacts) -> Self {
        let example = facts.open_example.as_ref();
        let mut diagnosis = Self::of_example(example.or(facts.blocked_example.as_ref()));

        let last_status = facts.last_status.map(Cause::Status);
        diagnosis.cause = facts.retry_cause.or(diagnosis.cause).or(last_status);
        diagnosis.has_other_causes = facts.retry_causes > 1;
        diagnosis.names_error |= facts.retries_name_error;
        diagnosis
    }

    /// Completes "18 events fail", such as ` with 500` or ` (connection refused)`.
    fn phrase(&self) -> String {
        let mostly = if self.has_other_causes { "mostly " } else { "" };
        match self.cause {
            Some(Cause::Status(status)) => format!(" {mostly}with {status}"),
            Some(cause) => format!(" ({mostly}{})", cause.label()),
            None => String::new(),
        }
    }
}

impl SubscriptionRules<'_> {
    /// Reports that no request succeeds, as long as deliveries are open.
    pub(super) fn failing(&self) -> Option<Draft> {
        let facts = self.facts;
        let since = facts.failing_since?;
        if facts.open == 0 {
            return None;
        }

        let severity = if self.is_outage() {
            Severity::Error
        } else {
            Severity::Notice
        };
        let history = "No request has succeeded";

        // If the receiver fails again soon after an outage, that still counts as the same outage.
        let is_relapse = facts
            .outage_ended_at
            .is_some_and(|ended_at| since - ended_at < BRIEF_FAILURE);

        let draft = self
            .retries(ProblemKind::Failing, severity, history, since)
            .size(facts.lag.events)
            .outage_since(if is_relapse { None } else { Some(since) });
        Some(draft)
    }

    /// Reports deliveries that keep failing although others may succeed, and the ordering keys that
    /// they block.
    pub(super) fn retrying(&self) -> Option<Draft> {
        let facts = self.facts;
        let since = facts.first_failure_at()?;

        let severity = if self.has_lasted(since, BRIEF_FAILURE) {
            Severity::Warning
        } else {
            Severity::Notice
        };
        let history = match &facts.open_example {
            Some(Json(last)) if facts.retrying_since == Some(since) => {
                format!("Event {}/{} has been failing", facts.source, last.sequence)
            }
            _ => "Requests have been failing".to_owned(),
        };

        // A user's retry keeps the age of a delivery. It gets time to work, or every repair would
        // raise an alert.
        let has_had_time = facts
            .requeued_since
            .is_none_or(|since| self.has_lasted(since, BRIEF_FAILURE));

        let draft = self
            .retries(ProblemKind::Retrying, severity, &history, since)
            .alerts_if(has_had_time)
            .size(failing_count(facts));
        Some(draft)
    }

    /// Describes the deliveries that are being retried. `history` is the start of a sentence, such
    /// as `No request has succeeded`, which this completes with the time that has passed `since`.
    fn retries(
        &self,
        kind: ProblemKind,
        severity: Severity,
        history: &str,
        since: OffsetDateTime,
    ) -> Draft {
        let facts = self.facts;
        let diagnosis = Diagnosis::of_retries(facts);
        let elapsed = facts.read_at - since;

        let count = failing_count(facts);
        let verb = if count == 1 { "fails" } else { "fail" };
        let failures = format!("{} {verb}{}", capped(count, "event"), diagnosis.phrase());
        let cost = impact_clause(facts, kind);
        let details = earlier_failures_sentence(facts, since) + &blocked_keys_sentence(facts);

        let age = wording::age(elapsed);
        let message = format!("{failures}{cost}. {history} for {age}.{details}");
        let alert = format!(
            "{failures} at subscription {}{cost}. {history} for {}.{details} {}",
            facts.name,
            duration_text(elapsed),
            self.alert_advice(diagnosis.cause)
        );

        let outlook = if facts.is_debounced {
            "hooks keeps retrying, and newer events replace those that fail."
        } else if facts.blockers.is_empty() {
            "hooks keeps retrying."
        } else {
            "hooks keeps retrying. Cancelling a delivery frees its key, but the receiver then never \
             gets that event."
        };
        let example_id = diagnosis.example.map(|last| &last.id);
        Draft::new(kind, severity, message)
            .since(since)
            .cause(diagnosis.cause)
            .alert(alert)
            .advice(format!("{} {outlook}", self.advice(&diagnosis)))
            .delivery(example_id.or(facts.blockers.first()))
    }

    pub(super) fn failed_deliveries(&self) -> Option<Draft> {
        let facts = self.facts;
        if facts.failed == 0 {
            // A user's retry empties the list of given-up deliveries, but is no repair yet.
            let draft = Draft::unknown(ProblemKind::FailedDeliveries);
            return (facts.replayed > 0).then(|| draft.remainder(Some(facts.replayed)));
        }

        let diagnosis = Diagnosis::of_example(facts.failed_example.as_ref());
        let mut message = wording::given_up(facts.failed);
        if let Some(error) = diagnosis.example.and_then(|last| last.error.as_ref()) {
            message += &format!(" The last failure was: {}.", error.trim_end_matches('.'));
        }

        let mut advice = format!(
            "{} Retry them once that is fixed. If you cancel them instead, the receiver never gets \
             those events.",
            self.advice(&diagnosis)
        );
        if facts.is_debounced {
            advice += &format!(" {}", Debounce::BULK_RETRY_NOTE);
        }

        let has_settled = facts
            .last_given_up_at
            .is_some_and(|at| self.has_lasted(at, JUST_GIVEN_UP));

        let draft = Draft::new(ProblemKind::FailedDeliveries, Severity::Error, message)
            .since(facts.failed_since)
            .size(facts.failed)
            .remainder(has_settled.then_some(facts.failed + facts.replayed))
            .advice(advice)
            .delivery(diagnosis.example.map(|last| &last.id));
        Some(draft)
    }

    /// What to do if this subscription fails to deliver alerts, for example to a chat.
    pub(super) fn chat_advice(&self) -> String {
        let is_rejected = matches!(self.facts.last_status, Some(400..=404));
        if is_rejected && !self.facts.has_script {
            return "Check the format, and that the chat's webhook still exists.".to_owned();
        }
        "Send a test to see the response.".to_owned()
    }

    /// What to do about the failures, judging only by the response and the subscription's settings.
    fn advice(&self, diagnosis: &Diagnosis<'_>) -> String {
        // Only attempts reveal that a push-worker can't decrypt the secret that ingest handed over.
        let signature = diagnosis.example.and_then(|last| last.signature);
        if let Some(renewal @ SignatureRenewal::SecretUnreadable) = signature {
            return wording::signature(renewal).to_owned();
        }

        match diagnosis.cause {
            Some(Cause::Status(300..400)) => REDIRECT_ADVICE.to_owned(),
            Some(Cause::Status(429)) => OVERLOAD_ADVICE.to_owned(),
            Some(Cause::Status(status)) => self.response_advice(status, diagnosis.names_error),
            Some(Cause::Outcome(LastOutcome::Timeout)) => {
                let current = self.time_limits.timeout(self.facts.timeout());
                timeout::advice(current, self.short_lived_signature())
            }
            Some(Cause::Network(ErrorKind::ConnectionRefused)) => {
                "Nothing listens at the URL, so start the receiver or correct the URL.".to_owned()
            }
            Some(Cause::Network(ErrorKind::ConnectionClosed)) => {
                "The connection ended after the request was sent, so the handler may have crashed. \
                 Look for the error in the application's own output."
                    .to_owned()
            }
            _ => "Fix the cause that the error names.".to_owned(),
        }
    }

    fn response_advice(&self, status: i32, names_error: bool) -> String {
        let first_step = if names_error {
            "Fix the error that the receiver reports."
        } else {
            READ_OWN_OUTPUT
        };

        if RemovedCredential::may_cause(Some(status))
            && let Some(obstacle) = self
                .removed_credential()
                .or_else(|| self.signature_obstacle())
        {
            return format!("{first_step} {obstacle}.");
        }
        first_step.to_owned()
    }

    /// Advice for a subscription that removes the provider's credential from its requests.
    fn removed_credential(&self) -> Option<String> {
        let facts = self.facts;
        let mut settings = SubscriptionSettings {
            url: facts.url.clone(),
            signing: facts.signing.clone(),
            forward_credentials: facts.forward_credentials,
            preserve_path: facts.preserve_path,
            ..SubscriptionSettings::default()
        };
        if let Some(sealed) = facts.sealed_headers.as_deref() {
            let opened = encrypted_settings::open(self.keyring?, &facts.id, Some(sealed)).ok()?;
            settings.headers = opened.headers;
            settings.basic_auth = opened.basic_auth;
            settings.oauth2 = opened.oauth2;
        }

        let removed = RemovedCredential::find(&settings, &self.source?.verifier)?;
        Some(removed.advice(&facts.id, facts.declared))
    }

    /// Says why this provider's signature can't be checked behind a relay, if that is so.
    fn signature_obstacle(&self) -> Option<String> {
        let facts = self.facts;
        let verifier = &self.source?.verifier;
        signature_advice(verifier, &facts.signing, &facts.id, facts.declared)
    }

    /// The last sentences of an alert. During an outage, they quote the relay's own description of
    /// the last failure, unless the cause is an error status, which the alert has named already.
    fn alert_advice(&self, cause: Option<Cause>) -> String {
        let facts = self.facts;
        let argument = name_or_id(&facts.name, facts.id.as_str());
        let next_step = format!(
            "hooks keeps retrying. Run `hooksctl subscriptions show {argument}` to see what to do."
        );

        let is_error_status = matches!(cause, Some(Cause::Status(400..)));
        match &facts.last_error {
            Some(error) if facts.failing_since.is_some() && !is_error_status => {
                let error = error.trim_end_matches('.');
                format!("The last failure was: {error}. {next_step}")
            }
            _ => next_step,
        }
    }
}

/// How many deliveries are being retried. Blocked ordering keys count too, because with `debounce`,
/// a key's failing delivery may just have been replaced by one that has no attempt yet.
fn failing_count(facts: &SubscriptionFacts) -> i64 {
    facts.retrying.max(facts.blockers.len() as i64).max(1)
}

/// The events that wait only because others fail.
fn waiting(facts: &SubscriptionFacts, kind: ProblemKind) -> Lag {
    let holds_up_all = kind == ProblemKind::Failing || facts.ordered;
    let is_counted = facts.blockers.len() < MAX_BLOCKED_KEYS && facts.blocked_events < MAX_COUNTED;
    if is_counted && !holds_up_all {
        return Lag {
            events: facts.blocked_events,
            ..Lag::default()
        };
    }

    Lag {
        events: (facts.lag.events - failing_count(facts)).max(0),
        ..facts.lag
    }
}

/// The clause that says what else the failures affect, such as `, and 30 more wait behind them`. It
/// ends the message's first sentence, and may be empty.
fn impact_clause(facts: &SubscriptionFacts, kind: ProblemKind) -> String {
    let mut clauses = Vec::new();

    let waiting = waiting(facts, kind);
    if facts.retrying > MAX_COUNTED {
        // Retries beyond the limit look like waiting events, so report only the whole backlog.
        let backlog = wording::pending_count(&facts.lag);
        clauses.push(format!("{backlog} are in the backlog"));
    } else if waiting.events > 0 {
        let verb = if waiting.events == 1 { "waits" } else { "wait" };
        let them = if failing_count(facts) == 1 {
            "it"
        } else {
            "them"
        };
        let count = wording::pending_count(&waiting);
        clauses.push(format!("{count} more {verb} behind {them}"));
    }
    if facts.failed > 0 {
        let count = capped_count(facts.failed);
        clauses.push(format!("{count} more {} given up", were(facts.failed)));
    }

    match clauses.as_slice() {
        [only] => format!(", and {only}"),
        [first, second] => format!(", {first}, and {second}"),
        _ => String::new(),
    }
}

/// A sentence, with its leading space, that says when the given-up deliveries began to fail. Empty
/// unless that was noticeably earlier than `since`. With a short retry schedule, no open delivery
/// gets as old as the trouble.
fn earlier_failures_sentence(facts: &SubscriptionFacts, since: OffsetDateTime) -> String {
    match facts.failed_since {
        Some(earlier) if since - earlier >= Duration::MINUTE => format!(
            " The given-up events began to fail {} ago.",
            duration_text(facts.read_at - earlier)
        ),
        _ => String::new(),
    }
}

/// A sentence such as ` 3 keys are blocked.`, with its leading space. Empty if no ordering key is
/// blocked.
fn blocked_keys_sentence(facts: &SubscriptionFacts) -> String {
    let keys = facts.blockers.len() as i64;
    if !facts.has_ordering_key || keys == 0 {
        return String::new();
    }

    let is_capped = facts.blockers.len() >= MAX_BLOCKED_KEYS;
    let at_least = if is_capped { "At least " } else { "" };
    format!(" {at_least}{} {} blocked.", counted(keys, "key"), are(keys))
}

/// A sentence about the deliveries that still fail when an incident ends. None if there are none.
pub fn remaining_failures(facts: &SubscriptionFacts) -> Option<String> {
    let mut parts = Vec::new();
    if facts.retrying > 0 {
        let deliveries = capped(facts.retrying, "delivery");
        parts.push(format!(
            "{deliveries} {} still retrying",
            are(facts.retrying)
        ));
    }
    if facts.failed > 0 {
        let deliveries = capped(facts.failed, "delivery");
        parts.push(format!("{deliveries} {} given up", were(facts.failed)));
    }

    if parts.is_empty() {
        return None;
    }
    Some(format!("However, {}.", parts.join(", and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_is_a_status_or_a_kind_of_error() {
        for (cause, has_other_causes, expected) in [
            ("500", false, " with 500"),
            ("500", true, " mostly with 500"),
            ("connection_refused", false, " (connection refused)"),
            ("timeout", true, " (mostly timeout)"),
        ] {
            let diagnosis = Diagnosis {
                cause: cause.parse().ok(),
                has_other_causes,
                ..Diagnosis::of_example(None)
            };
            assert_eq!(diagnosis.phrase(), expected);
        }
    }
}

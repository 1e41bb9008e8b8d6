//! The rules for subscriptions. `store/subscriptions.sql` must select every subscription to
//! which one of them can apply.

use super::draft::{Draft, span, with_cause};
use super::store::{LastTry, SubscriptionFacts};
use crate::ui::phrases::{self, are, capped, counted, failure_cause, state_cause};
use hooks_core::config::{SYSTEM_SOURCE, Source};
use hooks_core::secrets::sealed::Keyring;
use hooks_filter::Filter;
use hooks_http1::certificate_expiry;
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity, Subject, SubjectKind};
use hooks_inspector_api::push::{
    MIN_UNMATCHED, REDIRECT_ADVICE, StateWord, capped_count, is_disabled_as_gone, window,
};
use hooks_inspector_api::shell::name_or_id;
use hooks_push_api::config::TimeLimits;
use hooks_push_api::rejection::{COMMON_CAUSES, READ_FIRST, signature_advice};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::timeout::{self, ShortLivedSignature, Timeout};
use hooks_push_api::{
    Debounce, Outcome, RemovedCredential, SignatureRenewal, SubscriptionState, WindowReason,
    encrypted_settings,
};
use hooks_verify::signature_lifetime;
use time::{Duration, OffsetDateTime};
use tokio_postgres::types::Json;

/// A few failures are normal, so a shorter one is only a notice. This is also the delay of the
/// alert `subscription.failing`.
pub const BRIEF_FAILURE: Duration = Duration::minutes(5);
/// The delay of the alert `subscription.blocked`.
pub const BRIEF_BLOCK: Duration = Duration::minutes(15);
/// A time can be a little later than the start of the statement that has read it.
const CLOCK_TOLERANCE: Duration = Duration::MINUTE;
/// How early to warn of an expiring certificate: early enough to get a new one from another team.
const EXPIRY_NOTICE: Duration = Duration::days(14);
/// How many keys the SQL function `blocked_keys` returns at most.
const MAX_BLOCKED_KEYS: usize = 20;
/// Above this many failing deliveries for each blocked key, the keys are not the main trouble.
const MANY_MORE: i64 = 5;
/// Advice names cancelling only after retrying, and only with this.
const CANCEL_COST: &str = "If you cancel it instead, the receiver never gets that event.";
/// Some receivers fail quickly under load instead of slowing down, so the window does not shrink.
const LOAD_ADVICE: &str = "If the receiver fails only under load, for example because its database \
    is locked, limit the concurrent requests, as with `--max-in-flight 1`.";
const OVERLOAD_ADVICE: &str =
    "Check the receiver's load, or limit the requests with `--max-in-flight` or `--rate`.";

/// A subscription with everything else that its rules depend on.
#[derive(Debug)]
pub struct Rules<'a> {
    pub facts: &'a SubscriptionFacts,
    /// The values of some of its blocked keys.
    pub key_values: Vec<String>,
    /// The settings of its source, unless that is built in, deleted or invalid.
    pub source: Option<&'a Source>,
    pub has_worker: bool,
    pub time_limits: TimeLimits,
    pub keyring: Option<&'a Keyring>,
}

impl Rules<'_> {
    pub fn subject(&self) -> Subject {
        Subject {
            kind: SubjectKind::Subscription,
            name: self.facts.name.clone(),
            source: Some(self.facts.source.clone()),
            subscription_id: Some(self.facts.id.clone()),
        }
    }

    /// Applies all rules.
    pub fn examine(&self) -> Vec<Draft> {
        // Each of these explains those after it, and all problems with sending.
        let obstacles = [self.undelivered_alerts(), self.stopped(), self.set_aside()];
        let mut drafts = Vec::new();
        for draft in obstacles.into_iter().flatten() {
            let is_explained = !drafts.is_empty();
            drafts.push(draft.hidden_if(is_explained));
        }

        let is_stopped = !drafts.is_empty();
        for draft in self.sending_problems() {
            drafts.push(draft.hidden_if(is_stopped));
        }
        // Lag is only measured while a subscription can send.
        if self.facts.lag.events > 0 && (is_stopped || self.is_outage()) {
            drafts.push(Draft::unknown(ProblemKind::Lagging));
        }

        drafts.extend(self.failed_deliveries());
        drafts.extend(self.certificates());
        drafts.extend(self.old_signatures().or_else(|| self.renewal_turned_off()));
        drafts.extend(self.timeout_needed());
        drafts.extend(self.timeout_shortened());
        drafts.extend(self.types_not_sent());
        drafts
    }

    /// The problems of a subscription that should be sending. One cause is reported once.
    fn sending_problems(&self) -> Vec<Draft> {
        if self.only_waits_for_period() {
            return Vec::new();
        }

        let mut drafts = self.failures();
        drafts.extend(self.lagging());
        drafts.extend(self.no_worker());
        drafts.extend(self.no_matches().or_else(|| self.all_cancelled()));
        drafts
    }

    /// Reports failing requests in each way that applies, and hides those that repeat another.
    fn failures(&self) -> Vec<Draft> {
        let facts = self.facts;
        let is_blocked = facts.blocked_since.is_some();
        let others_succeed =
            facts.retrying_since.is_some() && facts.recovered_at > facts.retrying_since;

        // Each retry of a stuck delivery is a brief failure, until another delivery succeeds.
        let is_only_a_retry = !self.is_outage() && (is_blocked || others_succeed);
        let failing = self.failing();
        let is_failing = failing.is_some() && !is_only_a_retry;
        // With one key for all events, "blocked" would say the same as "failing".
        let repeats_failing = is_failing && !facts.has_ordering_key;

        let drafts = [
            (self.blocked(), repeats_failing),
            (failing, is_only_a_retry),
            (self.retrying(), is_blocked || is_failing),
            (self.backing_off(), is_blocked || is_failing),
        ];

        let mut failures = Vec::new();
        for (draft, is_explained) in drafts {
            let Some(draft) = draft else {
                continue;
            };
            // A brief failure may be a relapse, so it must not count as a recovery.
            if draft.severity == Severity::Notice && draft.kind != ProblemKind::Retrying {
                failures.push(Draft::unknown(draft.kind));
            }
            failures.push(draft.hidden_if(is_explained));
        }
        failures
    }

    /// Whether requests have been failing for more than a moment.
    fn is_outage(&self) -> bool {
        let facts = self.facts;
        let Some(since) = facts.failing_since else {
            return false;
        };
        self.has_lasted(since, BRIEF_FAILURE) || facts.backoff_until.is_some()
    }

    /// Whether something that began at `since` has lasted this long. If the clock was set back since
    /// then, its age is unknown, and it must not count as brief until the clock has caught up.
    fn has_lasted(&self, since: OffsetDateTime, duration: Duration) -> bool {
        let age = self.facts.read_at - since;
        age >= duration || age < -CLOCK_TOLERANCE
    }

    fn only_waits_for_period(&self) -> bool {
        self.facts.is_debounced && self.facts.lag.only_waits_for_period()
    }

    fn age(&self, since: OffsetDateTime) -> String {
        phrases::age(self.facts.read_at - since)
    }

    /// The first sentence of a problem that holds up all events.
    fn backlog_because(&self, reason: &str) -> String {
        with_cause(&phrases::pending(&self.facts.lag), Some(reason))
    }

    /// Reports why alerts do not arrive here. No alert can report that.
    fn undelivered_alerts(&self) -> Option<Draft> {
        let facts = self.facts;
        if facts.source != SYSTEM_SOURCE {
            return None;
        }
        let undelivered = |cause: &str| {
            let message = with_cause("Alerts do not arrive", Some(cause));
            Draft::new(ProblemKind::AlertsUndelivered, Severity::Error, message)
        };

        if facts.state != SubscriptionState::Active {
            let draft = undelivered(&format!("the subscription is {}", facts.state));
            return Some(
                draft
                    .since(facts.state_at)
                    .action(NextAction::Resume)
                    .advice("Resume it."),
            );
        }
        if facts.failed == 0 && (facts.open == 0 || self.only_waits_for_period()) {
            return None;
        }

        let since = facts.failing_since?;
        let mut draft = undelivered(facts.last_error.as_deref().unwrap_or("no request succeeds"));

        // Unlike a wrong URL or format, a chat's server error usually passes.
        let is_server_error = matches!(facts.last_status, Some(500..));
        if is_server_error && facts.failed == 0 && !self.is_outage() {
            draft.severity = Severity::Notice;
        }
        Some(
            draft
                .since(since)
                .action(NextAction::SendTest)
                .advice(self.failure_advice(facts.last_status)),
        )
    }

    /// Reports a subscription that sends nothing. A pause matters once events wait.
    fn stopped(&self) -> Option<Draft> {
        let facts = self.facts;
        let cause = state_cause(facts.state_by.as_deref(), facts.state_reason.as_deref());
        let mut severity = Severity::Notice;
        let mut backlog = String::new();
        if facts.lag.events != 0 {
            severity = Severity::Warning;
            backlog = format!(" {}.", phrases::pending(&facts.lag));
        }

        let stopped = |label: &str| {
            if facts.lag.events == 0 {
                return format!("{label}{cause}.");
            }

            let state = facts.state;
            let summary = self.backlog_because(&format!("sending is {state}"));
            if cause.is_empty() {
                return summary;
            }
            format!("{summary} It was {state}{cause}.")
        };

        let draft = match facts.state {
            SubscriptionState::Active if facts.source_paused => {
                let message = if facts.lag.events == 0 {
                    "Its source is paused.".to_owned()
                } else {
                    self.backlog_because("its source is paused")
                };
                // One alert stands for all of the source's subscriptions.
                let alert = format!(
                    "Source {} is paused, so its events are stored but not delivered. {} for {} \
                     alone. Resume the source to send them.",
                    facts.source,
                    phrases::pending(&facts.lag),
                    facts.name
                );
                let draft = Draft::new(ProblemKind::SourcePaused, severity, message).alert(alert);
                return Some(draft.advice("Events wait until the source is resumed."));
            }
            SubscriptionState::Active | SubscriptionState::Deleted => return None,
            SubscriptionState::Paused => Draft::new(
                ProblemKind::Paused,
                severity,
                stopped("Paused"),
            )
            .alert(format!(
                "Subscription {name} has been paused for {}.{backlog} Run `hooksctl subscriptions \
                 resume {argument}` to send them.",
                span(facts.read_at - facts.state_at),
                argument = name_or_id(&facts.name, facts.id.as_str()),
                name = facts.name
            )),
            SubscriptionState::Disabled => {
                let message = stopped("Disabled");
                Draft::new(ProblemKind::Disabled, Severity::Error, message)
            }
        };

        let mut advice = "Events wait until it is resumed.".to_owned();
        if is_disabled_as_gone(facts.state_by.as_deref(), facts.state_reason.as_deref()) {
            advice += " Afterwards, retry the deliveries that got 410, because they were given up.";
        }
        Some(
            draft
                .since(facts.state_at)
                .action(NextAction::Resume)
                .advice(advice),
        )
    }

    fn set_aside(&self) -> Option<Draft> {
        let error = self.facts.set_aside_error.as_deref()?;
        let message = with_cause("Set aside after an error in the database", Some(error));
        let advice = "It is tried again automatically. Look at the database's log, and for a long \
                      lock such as that of `vacuum full`.";
        Some(Draft::new(ProblemKind::SetAside, Severity::Error, message).advice(advice))
    }

    /// Reports that no request succeeds, as long as deliveries are open.
    fn failing(&self) -> Option<Draft> {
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
        let cause = failure_cause(facts.last_status, facts.last_error.as_deref());
        let summary = self.backlog_because("every attempt fails");
        let message = format!("{summary} Failing for {}{cause}.", self.age(since));
        let mut advice = self.failure_advice(facts.last_status).to_owned();
        if let Some(causes) = self.likely_causes(facts.last_status) {
            advice += &format!(" {causes}");
        }
        if facts.last_status.is_none()
            && let Some(remedies) = self.timeout_advice(facts.open_example.as_ref())
        {
            advice = format!("Check that the receiver runs. {remedies}");
        }

        // A receiver that comes and goes has one outage.
        let is_relapse = facts
            .outage_ended_at
            .is_some_and(|ended_at| since - ended_at < BRIEF_FAILURE);

        let draft = Draft::new(ProblemKind::Failing, severity, message)
            .since(since)
            .size(facts.lag.events)
            .outage_since(if is_relapse { None } else { Some(since) })
            .advice(format!("{advice} The backlog is retried automatically."));
        Some(with_example(draft, facts.open_example.as_ref()))
    }

    /// What an operator can do about a receiver that responds with this status, or not at all.
    fn failure_advice(&self, status: Option<i32>) -> &'static str {
        let has_script = self.facts.has_script;
        match status {
            Some(400..=404) if self.facts.source == SYSTEM_SOURCE && !has_script => {
                "Check the format, and that the chat's webhook still exists."
            }
            Some(300..400) => REDIRECT_ADVICE,
            Some(400 | 401 | 403) => READ_FIRST,
            Some(404 | 405) => "Check the path of the URL.",
            Some(429) => OVERLOAD_ADVICE,
            Some(_) => "Look at the receiver's log.",
            None if has_script => "Check the script, the URL, and that the receiver runs.",
            None => "Check the URL, and that the receiver runs.",
        }
    }

    /// What can make an application respond with this status.
    fn likely_causes(&self, status: Option<i32>) -> Option<String> {
        let facts = self.facts;
        let source = self.source?;
        if status == Some(500) {
            return Some(LOAD_ADVICE.to_owned());
        }
        if !RemovedCredential::may_cause(status) {
            return None;
        }
        if let Some(advice) = self.credential_advice() {
            return Some(advice);
        }

        match signature_advice(&source.verifier, &facts.signing, &facts.id, facts.declared) {
            Some(advice) => Some(format!("{COMMON_CAUSES} {advice}.")),
            None => Some(COMMON_CAUSES.to_owned()),
        }
    }

    /// Names the credential that the subscription removes.
    fn credential_advice(&self) -> Option<String> {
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
        Some(removed.advice(&facts.id, facts.declared) + ".")
    }

    /// Appends [`Self::likely_causes`] for the last try of a delivery.
    fn with_likely_causes(&self, mut draft: Draft, example: Option<&Json<LastTry>>) -> Draft {
        let status = example.and_then(|Json(last)| last.status);
        if let Some(advice) = self
            .timeout_advice(example)
            .or_else(|| self.likely_causes(status))
        {
            draft.next_step.advice += &format!(" {advice}");
        }
        draft
    }

    /// Reports keys whose events wait behind a failing delivery.
    fn blocked(&self) -> Option<Draft> {
        let facts = self.facts;
        let since = facts.blocked_since?;
        let severity = if self.has_lasted(since, BRIEF_BLOCK) {
            Severity::Error
        } else if self.has_lasted(since, BRIEF_FAILURE) {
            Severity::Warning
        } else {
            Severity::Notice
        };

        let age = self.age(since);
        let count = facts.blockers.len();
        let mut message = match count {
            1 if !facts.has_ordering_key => format!("Its requests have been failing for {age}"),
            1 => format!("1 key has been blocked for {age}"),
            MAX_BLOCKED_KEYS.. => {
                format!("At least {count} keys have been blocked for up to {age}")
            }
            _ => format!("{count} keys have been blocked for up to {age}"),
        };
        if !self.key_values.is_empty() {
            let lead = if self.key_values.len() < count {
                ". They include"
            } else {
                ". This concerns"
            };
            message += &format!("{lead} `{}`", self.key_values.join("`, `"));
        }

        let example = facts.blocked_example.as_ref();
        if example.is_some() {
            message += &format!(". Last failure{}", cause_of(example));
        }

        // This problem hides that of the deliveries with other keys, so it must report them.
        let others_fail = facts.retrying >= MANY_MORE * count.max(1) as i64;
        if others_fail {
            message += &format!(". {} are retrying", capped(facts.retrying, "delivery"));
        }

        let mut draft = Draft::new(ProblemKind::Blocked, severity, message + ".")
            .since(since)
            .size(facts.lag.events);
        if others_fail {
            let status = facts.newest_retry_status;
            let oldest = facts.retrying_since.unwrap_or(since);
            draft = draft
                .status(status)
                .alert(self.retrying_alert("A delivery", oldest, status));
        }
        if facts.is_debounced {
            let advice = "Look at the receiver's log. Newer events replace a failing delivery, \
                          unless it is a replay.";
            let draft = with_example(draft.advice(advice), example);
            return Some(self.with_likely_causes(draft, example));
        }

        let draft = draft.delivery(facts.blockers.first()).advice(format!(
            "Later events wait for the failing delivery, so fix the receiver and retry it. \
                 {CANCEL_COST}"
        ));
        Some(self.with_likely_causes(draft, facts.open_example.as_ref()))
    }

    /// Reports the delivery that has been failing longest, even if others succeed.
    fn retrying(&self) -> Option<Draft> {
        let facts = self.facts;
        let since = facts.retrying_since?;
        let severity = if self.has_lasted(since, BRIEF_FAILURE) {
            Severity::Warning
        } else {
            Severity::Notice
        };

        let example = facts.open_example.as_ref();
        let event = match example {
            Some(Json(last)) => format!("Event {}/{}", facts.source, last.sequence),
            None => "A delivery".to_owned(),
        };
        let status = facts.newest_retry_status;
        let summary = retrying_summary(facts.retrying.max(1), status);

        // The summary has the status already, but not the target of a redirect.
        let cause = match example {
            Some(Json(last)) if last.status == status && matches!(status, Some(400..)) => {
                String::new()
            }
            _ => cause_of(example),
        };
        let age = self.age(since);
        let message = format!("{summary} {event} has been failing for {age}{cause}.");

        let draft = Draft::new(ProblemKind::Retrying, severity, message)
            .since(since)
            .size(facts.retrying.max(1))
            .status(status)
            .alert(self.retrying_alert(&event, since, status))
            .advice(format!(
                "A failing delivery is retried automatically, so read the receiver's log and fix \
                 the cause. {CANCEL_COST}"
            ));
        Some(self.with_likely_causes(with_example(draft, example), example))
    }

    fn retrying_alert(&self, event: &str, since: OffsetDateTime, status: Option<i32>) -> String {
        let facts = self.facts;
        let name = &facts.name;
        let time = span(facts.read_at - since);

        let what = if facts.retrying > 1 {
            let deliveries = capped(facts.retrying, "delivery");
            format!("{deliveries} to subscription {name} are retrying, the oldest for {time}.")
        } else {
            format!(
                "{event} has been failing at subscription {name} for {time}, and is the only one that fails."
            )
        };
        let response = match status {
            Some(status) => format!("The last response was {status}."),
            None => "The last try got no response.".to_owned(),
        };
        format!("{what} {response} hooks keeps retrying, so read the receiver's log for the cause.")
    }

    /// Reports a receiver that gets few requests. One that is merely at its capacity is fine.
    fn backing_off(&self) -> Option<Draft> {
        let facts = self.facts;
        if facts.lag.events == 0 {
            return None;
        }

        // A handler's bug shrinks the window too, but its events wait only for their retries.
        let keeps_up = facts.untried().events <= i64::from(facts.window_size);

        let pace = match (facts.backoff_until, facts.window_reason) {
            (Some(until), reason) => phrases::backing_off(reason, until - facts.read_at),
            (None, None | Some(WindowReason::Slow)) => return None,
            (None, Some(WindowReason::ServerErrors | WindowReason::Recovering)) if keeps_up => {
                return None;
            }
            (None, reason) => window::sending(facts.window_size.into(), reason) + ".",
        };
        let message = format!("{} {pace}", self.backlog_because("hooks is backing off"));

        let pending = phrases::pending(&facts.lag);
        let draft = Draft::new(ProblemKind::BackingOff, Severity::Warning, message).alert(format!(
            "The receiver of subscription {} is overloaded, so hooks sends it less. {pending}. \
             {OVERLOAD_ADVICE}",
            facts.name
        ));
        Some(draft.advice(OVERLOAD_ADVICE))
    }

    fn lagging(&self) -> Option<Draft> {
        let cause = self.facts.lag.limited_by?;
        let waiting = phrases::events_are(StateWord::Waiting, &self.facts.lag);
        let mut message = format!("{waiting}. It is lagging, because {}.", cause.reason());
        if let Some(seconds) = self.facts.lag.oldest_seconds {
            message += &format!(" The longest wait is {}.", phrases::duration(seconds));
        }

        let draft =
            Draft::new(ProblemKind::Lagging, Severity::Error, message).size(self.facts.lag.events);
        Some(draft.since(self.facts.lagging_since).advice(cause.advice()))
    }

    fn no_worker(&self) -> Option<Draft> {
        if self.has_worker || self.facts.lag.events == 0 {
            return None;
        }

        let message = self.backlog_because("no push-worker runs");
        let draft = Draft::new(ProblemKind::NoWorker, Severity::Error, message)
            .since(self.facts.oldest_at)
            .action(NextAction::CheckServices)
            .advice("Start `hooks-push-worker`.");
        Some(draft)
    }

    fn no_matches(&self) -> Option<Draft> {
        if self.facts.lag.events > 0 || self.facts.unmatched < MIN_UNMATCHED {
            return None;
        }

        let events = counted(self.facts.unmatched, "event");
        let message = format!("None of the last {events} matched its filter.");
        let draft = Draft::new(ProblemKind::NoMatches, Severity::Notice, message)
            .action(NextAction::TryFilter)
            .advice("Check the filter, unless such events are rare.");
        Some(draft)
    }

    fn all_cancelled(&self) -> Option<Draft> {
        if !self.facts.script_cancels_all {
            return None;
        }

        let message = format!("Its script has cancelled all of the last {MIN_UNMATCHED} events.");
        let draft = Draft::new(ProblemKind::NoMatches, Severity::Notice, message);
        Some(draft.advice("Check the script, unless the events that it sends are rare."))
    }

    fn failed_deliveries(&self) -> Option<Draft> {
        let facts = self.facts;
        if facts.failed == 0 {
            return None;
        }

        let example = facts.failed_example.as_ref();
        let mut message = phrases::given_up(facts.failed);
        if example.is_some() {
            message += &format!(" Last failure{}.", cause_of(example));
        }

        let draft = Draft::new(ProblemKind::FailedDeliveries, Severity::Error, message)
            .since(facts.failed_since)
            .advice(
                "Fix the receiver, and then retry them. If you cancel them instead, it never gets \
                 those events.",
            );
        let mut draft = with_example(draft, example);
        if facts.is_debounced {
            draft.next_step.advice += &format!(" {}", Debounce::BULK_RETRY_NOTE);
        }
        Some(self.with_likely_causes(draft, example))
    }

    fn certificates(&self) -> Vec<Draft> {
        let Some(sealed) = self.facts.sealed_certificates.as_deref() else {
            return Vec::new();
        };
        let opened = self
            .keyring
            .map(|keyring| encrypted_settings::open(keyring, &self.facts.id, Some(sealed)));
        let Some(Ok(settings)) = opened else {
            let message = "The inspector cannot decrypt its certificates.";
            let draft = Draft::new(
                ProblemKind::CertificateUnreadable,
                Severity::Warning,
                message,
            );
            return vec![
                draft.advice("Add their key to HOOKS_SECRET_KEYS, or set them again."),
                Draft::unknown(ProblemKind::CertificateExpiring),
            ];
        };

        let tls = settings.tls.unwrap_or_default();
        let certificates = [
            (
                "The client certificate",
                &tls.cert,
                NextAction::ReplaceCertificate,
            ),
            ("A CA certificate", &tls.ca, NextAction::ReplaceCa),
        ];

        let mut drafts = Vec::new();
        for (name, pem, action) in certificates {
            if let Some(end) = pem.as_deref().and_then(certificate_expiry)
                && let Some(draft) = expiring(name, end, self.facts.read_at)
            {
                let alert = format!(
                    "Subscription {subscription} needs a new certificate, or its deliveries will \
                     fail. {} Replace it with `hooksctl subscriptions update {argument}`.",
                    draft.message,
                    argument = name_or_id(&self.facts.name, self.facts.id.as_str()),
                    subscription = self.facts.name
                );
                drafts.push(draft.alert(alert).action(action).advice("Replace it."));
            }
        }
        drafts
    }

    /// Mentions the types that the filter asks for, but that the provider is not set to send.
    fn types_not_sent(&self) -> Option<Draft> {
        let Json(sent) = self.facts.sent_types.as_ref()?;
        let filter = Filter::try_from(self.facts.filter.as_ref()?).ok()?;
        if !self.source?.has_recover {
            return None;
        }

        let missing = filter.types_outside(sent);
        if missing.is_empty() {
            return None;
        }

        let message = format!(
            "Its filter asks for events that never arrive. The provider is not set to send `{}`.",
            missing.join("`, `")
        );
        let advice = "Check the spelling, or add the type to the webhook's events at the provider.";
        Some(Draft::new(ProblemKind::TypeNotSent, Severity::Notice, message).advice(advice))
    }

    fn short_lived_signature(&self) -> Option<ShortLivedSignature> {
        ShortLivedSignature::find(
            self.source,
            &self.facts.signing,
            self.facts.renew_signatures,
        )
    }

    /// What to do if the last try of a delivery has timed out.
    fn timeout_advice(&self, example: Option<&Json<LastTry>>) -> Option<String> {
        let Json(last) = example?;
        if last.outcome != Some(Outcome::Timeout) {
            return None;
        }

        let current = self.time_limits.timeout(self.facts.timeout());
        Some(timeout::advice(current, self.short_lived_signature()))
    }

    /// Asks for a timeout where the default can lose events, until somebody has chosen any.
    fn timeout_needed(&self) -> Option<Draft> {
        let facts = self.facts;
        if facts.timeout().is_some() {
            return None;
        }
        let signature = self.short_lived_signature()?;
        let needed = signature.needed_timeout(&self.time_limits)?;

        let message = format!(
            "Its timeout of {} can lose events. An event whose signature expires while it waits \
             for a response can count as delivered.",
            Timeout(self.time_limits.attempt_timeout)
        );
        let change = if facts.declared {
            format!("Set `timeout: {needed}` in hooks.yaml and apply it")
        } else {
            let argument = name_or_id(&facts.name, facts.id.as_str());
            format!("Run `hooksctl subscriptions update {argument} --timeout {needed}`")
        };

        let draft = Draft::new(ProblemKind::TimeoutNeeded, Severity::Warning, message);
        Some(draft.advice(format!("{change}. {}.", signature.explanation())))
    }

    fn timeout_shortened(&self) -> Option<Draft> {
        let chosen = self.facts.timeout()?;
        let current = Timeout(self.time_limits.timeout(Some(chosen)));
        if current == chosen {
            return None;
        }

        let message = format!(
            "Requests time out after {current} instead of {chosen}. `push.lease` is too short."
        );
        let lease = self.time_limits.lease_for(chosen);
        let draft = Draft::new(ProblemKind::TimeoutShortened, Severity::Warning, message);
        Some(draft.advice(format!(
            "Raise `push.lease` to {lease}, or lower the timeout."
        )))
    }

    /// Mentions a short-lived signature that is not renewed, because any delay lets it expire.
    fn renewal_turned_off(&self) -> Option<Draft> {
        let source = self.source?;
        let is_renewed = self.facts.renew_signatures && source.renew_signatures;
        if is_renewed || !self.facts.signing.keeps_provider_signature() {
            return None;
        }
        ShortLivedSignature::with_lifetime(signature_lifetime(&source.verifier)?)?;

        let message = "The provider's signature is not renewed. It expires within seconds, so a \
                       handler can drop late events although it responds with 200.";
        let draft = Draft::new(ProblemKind::SignatureNotRenewed, Severity::Notice, message);
        Some(draft.advice(
            "Turn `renew_signatures` on, unless your handler doesn't check that signature.",
        ))
    }

    fn old_signatures(&self) -> Option<Draft> {
        if !self.facts.lacks_renewal_secret {
            return None;
        }

        let message = "Late deliveries keep the provider's old signature. Ingest has not \
                       handed over the secret.";
        let draft = Draft::new(ProblemKind::SignatureNotRenewed, Severity::Warning, message);
        Some(draft.advice("Check that ingest runs with this source and with HOOKS_SECRET_KEYS."))
    }
}

/// Says how many deliveries are retrying. With a status, there is no room for the noun.
fn retrying_summary(count: i64, status: Option<i32>) -> String {
    let are = are(count);
    let Some(status @ 300..) = status else {
        return format!("{} {are} retrying.", capped(count, "delivery"));
    };

    let number = capped_count(count);
    format!("{number} {are} retrying, most recently after a {status}.")
}

fn expiring(name: &str, end: OffsetDateTime, now: OffsetDateTime) -> Option<Draft> {
    let since = end - EXPIRY_NOTICE;
    if now < since {
        return None;
    }

    let (severity, verb) = if end < now {
        (Severity::Error, "expired")
    } else {
        (Severity::Warning, "expires")
    };
    let message = format!("{name} {verb} on {}.", end.date());
    let draft = Draft::new(ProblemKind::CertificateExpiring, severity, message);
    Some(draft.label(format!("Certificate {verb}")).since(since))
}

fn cause_of(example: Option<&Json<LastTry>>) -> String {
    match example {
        Some(Json(last)) => failure_cause(last.status, last.error.as_deref()),
        None => String::new(),
    }
}

/// Lets the next step lead to a delivery that shows the problem.
fn with_example(mut draft: Draft, example: Option<&Json<LastTry>>) -> Draft {
    let Some(Json(last)) = example else {
        return draft;
    };

    // Only attempts show that a push-worker has other keys than ingest.
    if let Some(renewal @ SignatureRenewal::SecretUnreadable) = last.signature {
        draft = draft.advice(phrases::signature(renewal));
    }
    draft.delivery(Some(&last.id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_of_retries_leads_with_the_count() {
        assert_eq!(retrying_summary(1, None), "1 delivery is retrying.");
        assert_eq!(
            retrying_summary(1001, Some(500)),
            "1,000+ are retrying, most recently after a 500."
        );
    }

    #[test]
    fn certificate_warning_begins_14_days_before_its_end() {
        let now = OffsetDateTime::UNIX_EPOCH;
        let severity = |days| Some(expiring("It", now + Duration::days(days), now)?.severity);

        assert_eq!(
            [15, 14, -1].map(severity),
            [None, Some(Severity::Warning), Some(Severity::Error)]
        );
    }
}

//! What each kind of problem means, and when it alerts. The page "Troubleshooting" is generated
//! from this table.

use crate::problems::BRIEF_FAILURE;
use hooks_inspector_api::problems::ProblemKind;
use time::Duration;

/// How long most problems must last before they alert: longer than a restart or a deployment.
pub const USUAL_DELAY: Duration = Duration::minutes(5);
const SOON: Alerting = Alerting::After(USUAL_DELAY);
/// The longer delay, for states that are normal while somebody works on the relay or on a receiver.
const LATER: Alerting = Alerting::After(Duration::HOUR);

/// How an error or a warning is announced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alerting {
    /// `problem.opened` is sent after this delay, and `problem.ended` when the problem is over.
    After(Duration),
    /// Like `After`, but the alerts of many subjects are never combined, because each has its own
    /// cause and size. The alert is repeated when the problem gets worse, not when its severity
    /// changes.
    Separately(Duration),
    /// The service that causes the problem sends an event of this type, so the inspector sends only
    /// `problem.ended`. If the incident is announced again, so is that event (`is_correction_due` in
    /// SQL).
    AnnouncedBy(&'static str),
    /// One `problem.opened` is sent for each occurrence, and nothing at its end.
    Once,
    Never,
}

impl Alerting {
    /// How long a problem must last until its incident opens. None if it gets no incident.
    pub fn delay(self) -> Option<Duration> {
        match self {
            Self::After(delay) | Self::Separately(delay) => Some(delay),
            Self::AnnouncedBy(_) | Self::Once => Some(Duration::ZERO),
            Self::Never => None,
        }
    }
}

#[derive(Debug)]
pub struct KindDescription {
    pub alerting: Alerting,
    /// What the problem means, in words that name no particular source or subscription.
    pub sentence: &'static str,
    #[cfg_attr(not(test), expect(dead_code, reason = "only for the generated page"))]
    advice: &'static str,
    #[cfg_attr(not(test), expect(dead_code, reason = "only for the generated page"))]
    end: &'static str,
}

#[expect(
    clippy::too_many_lines,
    reason = "a table with one entry for each kind"
)]
pub fn describe(kind: ProblemKind) -> KindDescription {
    match kind {
        ProblemKind::CannotStore => KindDescription {
            alerting: SOON,
            sentence: "It cannot store events.",
            advice: "Run `hooksctl doctor`, which names the cause.",
            end: "Ingest stores events again.",
        },
        ProblemKind::ServiceDown => KindDescription {
            alerting: SOON,
            sentence: "The service, or one of its processes, is not running.",
            advice: "Read its log, and start it again. If it is not needed, dismiss the warning.",
            end: "A process starts, another one carries on, or the warning is dismissed.",
        },
        ProblemKind::AlertsUndelivered => KindDescription {
            alerting: SOON,
            sentence: "Alerts do not arrive there.",
            advice: "Resume the subscription, or correct its URL and format.",
            end: "An alert is delivered, or the subscription is deleted.",
        },
        ProblemKind::Disabled => KindDescription {
            alerting: Alerting::AnnouncedBy("subscription.disabled"),
            sentence: "The relay has disabled the subscription.",
            advice: "Repair the receiver, and run `hooksctl subscriptions resume`. If five events \
                     in a row got 410, send them again with `hooksctl deliveries retry \
                     --subscription NAME --status 410`.",
            end: "It is resumed.",
        },
        ProblemKind::Paused => KindDescription {
            alerting: LATER,
            sentence: "Events wait, because the subscription is paused.",
            advice: "Run `hooksctl subscriptions resume`.",
            end: "It is resumed.",
        },
        ProblemKind::SourcePaused => KindDescription {
            alerting: LATER,
            sentence: "Events wait, because the source is paused.",
            advice: "Resume the source.",
            end: "It is resumed.",
        },
        ProblemKind::Quarantined => KindDescription {
            alerting: SOON,
            sentence: "The database fails on the subscription's work.",
            advice: "Read the database's log, and look for a long lock.",
            end: "A push-worker's next claim succeeds.",
        },
        ProblemKind::Failing => KindDescription {
            alerting: Alerting::Separately(BRIEF_FAILURE),
            sentence: "No request succeeds.",
            advice: "Fix the error that the problem names. hooks keeps retrying.",
            end: "The failing deliveries succeed, are given up or are cancelled.",
        },
        ProblemKind::FailedDeliveries => KindDescription {
            alerting: Alerting::AnnouncedBy("delivery.failed"),
            sentence: "Deliveries were given up.",
            advice: "Repair the receiver, and retry them. If you cancel them instead, the \
                     receiver never gets those events.",
            end: "They are retried, cancelled or expired. The end of the alert is also announced \
                  if at most a tenth of them remain.",
        },
        ProblemKind::UnreadableEvents => KindDescription {
            alerting: Alerting::After(Duration::ZERO),
            sentence: "Events were not sent, because the filter cannot read their bodies.",
            advice: "Run `hooksctl subscriptions show`, which prints the commands that list, send \
                     and dismiss them. Look at them before you send them, because they may be \
                     meant for another receiver. Retention keeps them meanwhile.",
            end: "They are replayed, dismissed or erased.",
        },
        ProblemKind::Lagging => KindDescription {
            alerting: Alerting::Separately(Duration::ZERO),
            sentence: "An event has waited 15 minutes for its first attempt.",
            advice: "Remove the limit that the problem names.",
            end: "No event has been waiting for five minutes.",
        },
        ProblemKind::NoWorker => KindDescription {
            alerting: Alerting::Never,
            sentence: "Events wait for a push-worker. The alert is that of `service_down`.",
            advice: "Start `hooks-push-worker`.",
            end: "One starts.",
        },
        ProblemKind::Retrying => KindDescription {
            alerting: Alerting::Separately(BRIEF_FAILURE),
            sentence: "Some deliveries keep failing, although others may succeed.",
            advice: "Fix the error that the problem names before the retries run out. Later \
                     events with the same ordering key wait meanwhile. If you cancel a delivery \
                     instead, the receiver never gets that event.",
            end: "They succeed, are given up or are cancelled.",
        },
        ProblemKind::BackingOff => KindDescription {
            alerting: LATER,
            sentence: "Events wait, because the receiver is overloaded.",
            advice: "Check the receiver's load, or limit the requests with `--max-in-flight` or \
                     `--rate`.",
            end: "The receiver recovers, or no event waits.",
        },
        ProblemKind::CertificateExpiring => KindDescription {
            alerting: SOON,
            sentence: "A certificate has expired, or will within 14 days.",
            advice: "Replace it with `hooksctl subscriptions update`.",
            end: "It is replaced.",
        },
        ProblemKind::CertificateUnreadable => KindDescription {
            alerting: SOON,
            sentence: "The inspector cannot decrypt the certificates.",
            advice: "Add their key to `HOOKS_SECRET_KEYS`, or set them again.",
            end: "The inspector can read them.",
        },
        ProblemKind::SignatureNotRenewed => KindDescription {
            alerting: SOON,
            sentence: "Late deliveries keep the provider's old signature.",
            advice: "Run ingest with this source and with `HOOKS_SECRET_KEYS`. If this is only a \
                     notice, `renew_signatures` is off for a signature that expires within \
                     seconds.",
            end: "Ingest hands over the secret, or `renew_signatures` is turned on.",
        },
        ProblemKind::TimeoutNeeded => KindDescription {
            alerting: Alerting::Never,
            sentence: "A signature as short-lived as Paddle's can expire while its request waits at \
                       the receiver, and some handlers then respond with 200 and drop the event.",
            advice: "Run `hooksctl subscriptions update` with `--timeout 3s`. If your handler \
                     responds to an invalid signature with an error, you can choose a longer \
                     timeout.",
            end: "The subscription has its own `timeout`.",
        },
        ProblemKind::TimeoutShortened => KindDescription {
            alerting: Alerting::Never,
            sentence: "The subscription's `timeout` no longer fits into `push.lease`, so requests \
                       time out earlier.",
            advice: "Raise `push.lease`, or lower the timeout.",
            end: "The timeout fits.",
        },
        ProblemKind::NoMatches => KindDescription {
            alerting: Alerting::Never,
            sentence: "The filter or the script has excluded many events in a row.",
            advice: "Check it, unless such events are rare.",
            end: "An event passes.",
        },
        ProblemKind::TypeNotSent => KindDescription {
            alerting: Alerting::Never,
            sentence: "The filter names a type that the provider is not set to send. Only a \
                       source with `recover` can know that.",
            advice: "Check the spelling, or add the type to the webhook's events at the provider.",
            end: "The filter or the webhook changes.",
        },
        ProblemKind::ResponseLost => KindDescription {
            alerting: Alerting::After(Duration::ZERO),
            sentence: "The handler responds with an action for the provider, such as TwiML or a \
                       call of Telegram's Bot API. The action is lost, because ingest has already \
                       responded.",
            advice: "Follow the problem's advice, which depends on the provider. In Telegraf, for \
                     example, set `webhookReply: false`.",
            end: "A day has passed without such a response.",
        },
        ProblemKind::SourceInvalid => KindDescription {
            alerting: SOON,
            sentence: "The source's settings are invalid, so it responds with 503.",
            advice: "Correct its settings or its secret.",
            end: "Ingest can use them.",
        },
        ProblemKind::NeedsSecret => KindDescription {
            alerting: LATER,
            sentence: "The source has no secret, so it accepts no events.",
            advice: "Run `hooksctl sources set-secret`, or repeat the handshake.",
            end: "It has a secret.",
        },
        ProblemKind::Rejecting => KindDescription {
            alerting: Alerting::Separately(USUAL_DELAY),
            sentence: "Requests that look like the provider's are rejected.",
            advice: "Compare the source's secret and settings with the provider's. An alert takes \
                     three such requests. If the scheme can't tell who sent them, any three since \
                     the last event count.",
            end: "An event arrives from the provider, and the secret was changed or nothing \
                  is rejected for 30 seconds. It also ends, even without a repair, after an hour \
                  without a rejection, or after a day if the scheme can't tell who sent a \
                  request. A warning of the kind `webhooks_missing` remains.",
        },
        ProblemKind::WebhookDisabled => KindDescription {
            alerting: SOON,
            sentence: "The provider has disabled the webhook. Only a source with `recover` can \
                       know that.",
            advice: "Enable it at the provider. For Stripe, then run `hooksctl sources recover`.",
            end: "Ingest finds it enabled, at its next check or in `hooksctl sources recover`.",
        },
        ProblemKind::Silent => KindDescription {
            alerting: Alerting::Separately(Duration::ZERO),
            sentence: "No event has arrived within `expect_every`.",
            advice: "Check the webhook at the provider, or raise `expect_every`.",
            end: "An event arrives from the provider, or the setting changes.",
        },
        ProblemKind::RecoveryFailed => KindDescription {
            alerting: Alerting::AnnouncedBy("recovery.failed"),
            sentence: "Missed events cannot be recovered.",
            advice: "Correct the cause, and run `hooksctl sources recover`.",
            end: "A run succeeds.",
        },
        ProblemKind::SourceRemoved => KindDescription {
            alerting: SOON,
            sentence: "The source is turned off, or was removed and still has subscriptions.",
            advice: "Restore the source, or delete its subscriptions.",
            end: "It is back, or they are deleted.",
        },
        ProblemKind::SourceOverridden => KindDescription {
            alerting: SOON,
            sentence: "hooks.yaml overrides a managed source.",
            advice: "Remove one of the two.",
            end: "Only one is left.",
        },
        ProblemKind::RequestsRejected => KindDescription {
            alerting: Alerting::Never,
            sentence: "The source has rejected stray requests.",
            advice: "Nothing, unless you miss events.",
            end: "An hour has passed.",
        },
        ProblemKind::UnknownSources => KindDescription {
            alerting: Alerting::Never,
            sentence: "Requests for sources that don't exist got 404. Anybody can send them.",
            advice: "If a provider has sent them, correct its URL, and resend its webhooks.",
            end: "An hour has passed, or a source of that name receives an event.",
        },
        ProblemKind::BodyLimitLowered => KindDescription {
            alerting: SOON,
            sentence: "Ingest accepts smaller bodies than the source allows.",
            advice: "Raise ingest's limit, or lower `body_size_limit`.",
            end: "The limits agree.",
        },
        ProblemKind::ConfigurationsDiffer => KindDescription {
            alerting: LATER,
            sentence: "Services run with different versions of hooks.yaml.",
            advice: "Send the older ones SIGHUP, or restart them.",
            end: "All have read the same version.",
        },
        ProblemKind::MaintenanceOverdue => KindDescription {
            alerting: LATER,
            sentence: "Maintenance has missed several runs, so expired events are not deleted.",
            advice: "Check that `hooks-push-worker --maintain` runs, and read its log.",
            end: "A run completes.",
        },
        ProblemKind::EventsKept => KindDescription {
            alerting: Alerting::Separately(USUAL_DELAY),
            sentence: "Events are kept past their retention, because subscriptions have not \
                       received them. The daily reminder repeats their number and size.",
            advice: "Send or cancel them, or delete the subscription. On a full disk, run \
                     `hooks-push-worker --release` with the subscription's name.",
            end: "A run of maintenance has deleted them.",
        },
        ProblemKind::RetentionLagging => KindDescription {
            alerting: SOON,
            sentence: "The time by which maintenance deletes is behind the database's clock, \
                       because maintenance has not run for days, or because that clock has leapt.",
            advice: "Check the clock. If it is right, wait, or run `hooks-push-worker --catch-up`.",
            end: "Maintenance has caught up, or has run with the corrected clock.",
        },
        ProblemKind::RetentionAmbiguous => KindDescription {
            alerting: SOON,
            sentence: "A period such as `6m` can mean months or minutes, so nothing is deleted by \
                       it.",
            advice: "Write it without doubt, such as `180d` or `360s`.",
            end: "The services use the corrected setting.",
        },
        ProblemKind::DatabaseRestored => KindDescription {
            alerting: SOON,
            sentence: "The database was restored from a dump, and may be a copy, so only alerts \
                       are delivered.",
            advice: "Run `hooksctl admin after-restore` with `--real` or `--copy`, and follow its \
                     steps.",
            end: "That command has run.",
        },
        ProblemKind::WebhooksMissing => KindDescription {
            alerting: Alerting::Once,
            sentence: "Webhooks may be missing after a failover, a restore or an outage, after \
                       five minutes without ingest, or because a source has rejected them.",
            advice: "Resend them from the providers' delivery logs, and dismiss the warning.",
            end: "Silently, after a day or when an administrator dismisses it. Rejected webhooks \
                  alert only if their provider is known not to retry. Otherwise the warning ends \
                  after an hour.",
        },
        ProblemKind::Other => KindDescription {
            alerting: Alerting::Never,
            sentence: "Only a newer version knows this kind.",
            advice: "Follow the problem's advice, and update hooksctl.",
            end: "It depends on the kind.",
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_testkit::generated::assert_section_current;

    fn when(alerting: Alerting) -> String {
        let event_type = match alerting {
            Alerting::After(_) | Alerting::Separately(_) | Alerting::Once => "problem.opened",
            Alerting::AnnouncedBy(event_type) => event_type,
            Alerting::Never => return "None".to_owned(),
        };
        match alerting.delay().unwrap().whole_minutes() {
            0 => format!("`{event_type}`, at once"),
            minutes => format!("`{event_type}`, after {minutes} minutes"),
        }
    }

    #[test]
    fn troubleshooting_reference_is_current() {
        let mut text = String::new();
        for kind in ProblemKind::ALL {
            let description = describe(kind);
            text += &format!("### `{kind}`\n\n{}\n\n", description.sentence);
            text += &format!("- **Alert:** {}.\n", when(description.alerting));
            text += &format!("- **What to do:** {}\n", description.advice);
            text += &format!("- **How it ends:** {}\n\n", description.end);
        }
        assert_section_current("problems.md", "kinds", &text);
    }
}

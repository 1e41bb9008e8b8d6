//! The periods in which webhooks may be missing. `migrations/repeatable/missing.sql` records them.

use super::draft::{self, Assessment, Draft};
use super::resend;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::state::AppState;
use crate::ui::wording::counted;
use hooks_core::Timestamp;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity, Subject};
use hooks_inspector_domain::store::audit::{self, AuditEntry};
use hooks_postgres::{Connection, FromRow, StoreError, query, transaction};
use serde_json::json;
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

hooks_postgres::statements! {
    MISSING_PERIODS =
        "select id, cause, since, until from hooks_relay.listed_missing_periods order by since, id";

    /// The periods in which `$source` has rejected requests. A null `$source` selects all sources.
    REJECTED_PERIODS =
        "select id, source, since, until, requests, dismissed_at is not null as is_dismissed,
             now() as read_at
         from hooks_relay.rejected_periods
         where $source::text is null or source = $source
         order by since";

    DISMISS_PERIOD =
        "update hooks_relay.listed_missing_periods set dismissed_at = now() where id = $id
         returning id, cause, since, until";

    DISMISS_REJECTED_PERIOD =
        "update hooks_relay.rejected_periods set dismissed_at = now()
         where id = $id and dismissed_at is null
         returning id, cause, since, until";
}

const THEN_DISMISS: &str = "Then dismiss this warning.";
/// A period alerts only once its first rejection is at least this old. Before that, somebody is
/// probably still setting up the source.
const REJECTION_DELAY: Duration = Duration::minutes(5);

/// A period in which webhooks of any source may have been lost, for example in a failover.
#[derive(Debug, FromRow)]
pub struct MissingPeriod {
    pub id: Uuid,
    /// Why webhooks may be missing, as a code such as `restore`. [`Self::cause_text`] explains each
    /// code.
    pub cause: String,
    pub since: OffsetDateTime,
    /// When the period ended. None until an ingest process sends a heartbeat again.
    pub until: Option<OffsetDateTime>,
}

impl MissingPeriod {
    /// Describes this period as a problem. `earlier` are the periods before it, which are needed so
    /// that a process that keeps crashing alerts only once.
    pub fn assessment(&self, earlier: &[Self], state: &AppState) -> Assessment {
        let is_repeat = self.cause == "vanished"
            && earlier.iter().any(|other| {
                other.cause == self.cause && other.until.is_some_and(|end| end >= self.since)
            });

        let advice = resend::after_outage(state);
        let period = period_text(self.since, self.until);
        let alert = format!(
            "Webhooks from {period} may be missing. {} {advice}",
            self.cause_text()
        );

        let kind = ProblemKind::WebhooksMissing;
        let draft = Draft::new(kind, Severity::Warning, self.text())
            .since(self.since)
            // The system event `ingest.recovered` has already announced the webhooks that ingest
            // couldn't keep.
            .alerts_if(self.cause != "dropped" && !is_repeat)
            .alert(alert)
            .advice(format!("{advice} {THEN_DISMISS}"));
        dismissible(draft, self.id, &super::relay::subject("Event log"))
    }

    /// Describes the period, widened to whole seconds, and its cause. The text consists only of
    /// fixed sentences and times.
    pub fn text(&self) -> String {
        let since = whole_second(self.since);
        let until = match self.until {
            Some(until) => whole_second(until.saturating_add(Duration::SECOND)).to_string(),
            None => "now".to_owned(),
        };

        let cause = self.cause_text();
        format!("Webhooks may be missing. Check those between {since} and {until}. {cause}")
    }

    fn cause_text(&self) -> &'static str {
        match self.cause.as_str() {
            "promotion" => {
                "A standby or a restored backup became the primary database. A synchronous standby \
                 or a planned move loses nothing."
            }
            "restore" => "The database was restored. A planned move loses nothing.",
            "declared" => {
                "An administrator reported a failover or a restore. A synchronous standby or a \
                 planned move loses nothing."
            }
            "dropped" => "Ingest could neither store nor keep them. Its log names their sources.",
            "vanished" => {
                "An ingest process vanished. Nothing is lost if it could store events until it \
                 ended, and providers have retried the requests that got no response."
            }
            "stopped" => "Ingest was stopped, so nothing accepted them.",
            _ => "This version does not know the cause.",
        }
    }
}

/// A period in which a source has rejected requests that looked like its provider's.
#[derive(Debug, FromRow)]
pub struct RejectionPeriod {
    id: Uuid,
    pub source: String,
    since: OffsetDateTime,
    until: OffsetDateTime,
    requests: i64,
    is_dismissed: bool,
    read_at: OffsetDateTime,
}

impl RejectionPeriod {
    /// Describes this period as a problem. If the source is still rejecting requests,
    /// `rejecting_since` says when that began. A period that is part of those rejections is hidden,
    /// because the problem `rejecting` already reports them.
    ///
    /// Anybody can forge such requests, and most providers retry a real webhook, so usually nothing
    /// is lost. The period then raises no alert, and this returns None from an hour after its end.
    /// Only if the provider is known not to retry does the period alert and stay listed for a day.
    pub fn assessment(
        &self,
        subject: &Subject,
        rejecting_since: Option<OffsetDateTime>,
        state: &AppState,
    ) -> Option<Assessment> {
        // There is such advice only if the provider is known not to retry.
        let resend_advice = resend::after_rejection(state, &self.source);
        if resend_advice.is_none() && self.read_at - self.until > Duration::HOUR {
            return None;
        }

        let is_lost = resend_advice.is_some();
        let advice = resend_advice.unwrap_or_else(|| {
            "Most providers retry, but check in the provider's delivery log that they arrived."
                .to_owned()
        });
        let requests = counted(self.requests, "request");
        let period = period_text(self.since, Some(self.until));
        let rejected =
            format!("rejected {requests} that looked like its provider's, from {period}");
        let alert = format!("Source {} {rejected}. {advice}", self.source);
        let webhooks = counted(self.requests, "webhook");
        let message = format!("{webhooks} may be missing. The source {rejected}.");

        let is_ongoing = rejecting_since.is_some_and(|since| since <= self.until);
        let kind = ProblemKind::WebhooksMissing;
        let draft = Draft::new(kind, Severity::Warning, message)
            .since(self.since)
            // A dismissed period keeps its incident, so that it does not alert again.
            .hidden_if(is_ongoing || self.is_dismissed)
            .alerts_if(is_lost && self.read_at - self.since >= REJECTION_DELAY)
            .alert(alert)
            .advice(format!("{advice} {THEN_DISMISS}"));
        Some(dismissible(draft, self.id, subject))
    }
}

/// Turns a period's draft into an assessment that can be dismissed. `id` distinguishes the period
/// from others of the same subject.
fn dismissible(draft: Draft, id: Uuid, subject: &Subject) -> Assessment {
    let mut assessment = draft.action(NextAction::Dismiss).about(subject);
    assessment.problem.next_step.occurrence_id = Some(id);
    assessment.occurrence = Some(id.to_string());
    assessment
}

/// Formats a period, widened to whole minutes.
fn period_text(since: OffsetDateTime, until: Option<OffsetDateTime>) -> String {
    match until {
        Some(until) => draft::period(since, until.saturating_add(Duration::MINUTE)),
        None => format!("{} UTC until now", draft::time_text(since)),
    }
}

fn whole_second(time: OffsetDateTime) -> Timestamp {
    Timestamp(time - Duration::nanoseconds(time.nanosecond().into()))
}

/// Reads the periods that were found within the last day and are not dismissed, oldest first.
pub(crate) async fn periods(db: &Connection) -> Result<Vec<MissingPeriod>, StoreError> {
    Ok(db.list(query!(MISSING_PERIODS)).await?)
}

/// Reads the periods of the last day in which a source has rejected its provider's requests. A
/// `source` of None selects all sources.
pub(crate) async fn rejected_periods(
    db: &Connection,
    source: Option<&str>,
) -> Result<Vec<RejectionPeriod>, StoreError> {
    Ok(db.list(query!(REJECTED_PERIODS { source })).await?)
}

/// Dismisses the period whose id is in the request's path, and records that in the audit log.
pub(crate) async fn dismiss(context: &RequestContext) -> Result<(), Error> {
    let id = context.uuid("id", "problem")?;
    let db = context.connection().await?;

    transaction(&db, async {
        let mut dismissed: Vec<MissingPeriod> = db.list(query!(DISMISS_PERIOD { id })).await?;
        if dismissed.is_empty() {
            dismissed = db.list(query!(DISMISS_REJECTED_PERIOD { id })).await?;
        }
        let period = dismissed.first().ok_or(Error::NotFound("problem"))?;

        let entry =
            AuditEntry::new(AuditAction::ProblemDismiss, format!("problem:{id}")).details(json!({
                "cause": period.cause,
                "since": Timestamp(period.since),
                "until": period.until.map(Timestamp),
            }));
        audit::record(&db, &context.actor(), entry).await?;
        Ok(())
    })
    .await
}

//! The periods in which webhooks may be missing. `migrations/repeatable/missing.sql` records them.

use super::draft::{Draft, Finding};
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::db::{Connection, FromRow, StoreError, transaction};
use hooks_core::{Timestamp, query};
use hooks_inspector_api::problems::{NextAction, ProblemKind, Severity};
use hooks_inspector_api::store::audit::{self, AuditEntry};
use serde_json::json;
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

hooks_core::statements! {
    MISSING_PERIODS =
        "select id, cause, since, until from hooks_relay.listed_missing_periods order by since, id";

    DISMISS_PERIOD =
        "update hooks_relay.listed_missing_periods set dismissed_at = now() where id = $id
         returning id, cause, since, until";
}

const ADVICE: &str = "Compare that period with your providers' delivery logs, and resend what is \
                      missing. Then dismiss this warning.";

/// One occurrence after which webhooks may be missing.
#[derive(Debug, FromRow)]
pub struct MissingPeriod {
    pub id: Uuid,
    /// `promotion`, `restore`, `declared`, `dropped` or `vanished`.
    pub cause: String,
    pub since: OffsetDateTime,
    /// None until an ingest process reports again.
    pub until: Option<OffsetDateTime>,
}

impl MissingPeriod {
    /// `earlier` are the periods before it. A process that keeps crashing alerts only once.
    pub fn finding(&self, earlier: &[Self]) -> Finding {
        let is_repeat = self.cause == "vanished"
            && earlier.iter().any(|other| {
                other.cause == self.cause && other.until.is_some_and(|end| end >= self.since)
            });

        let kind = ProblemKind::WebhooksMissing;
        let mut draft = Draft::new(kind, Severity::Warning, self.text())
            .since(self.since)
            .action(NextAction::Dismiss)
            // `ingest.recovered` has announced dropped webhooks.
            .alerts_if(self.cause != "dropped" && !is_repeat)
            .advice(ADVICE);
        draft.next_step.occurrence_id = Some(self.id);

        let mut finding = draft.about(&super::relay::subject("Event log"));
        finding.occurrence = Some(self.id.to_string());
        finding.summary = Some(format!("{} {ADVICE}", self.text()));
        finding
    }

    /// The period, widened to whole seconds, and its cause. It has only fixed sentences and times.
    pub fn text(&self) -> String {
        let since = whole_second(self.since);
        let until = match self.until {
            Some(until) => whole_second(until.saturating_add(Duration::SECOND)).to_string(),
            None => "now".to_owned(),
        };

        let cause = match self.cause.as_str() {
            "promotion" => {
                "A standby or a base backup became the primary database. A synchronous standby or \
                 a planned move loses nothing."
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
            _ => "This version does not know the cause.",
        };
        format!("Webhooks between {since} and {until} may be missing. {cause}")
    }
}

fn whole_second(time: OffsetDateTime) -> Timestamp {
    Timestamp(time - Duration::nanoseconds(time.nanosecond().into()))
}

/// Reads the periods that were found within the last day and are not dismissed, oldest first.
pub async fn periods(db: &Connection) -> Result<Vec<MissingPeriod>, StoreError> {
    Ok(db.list(query!(MISSING_PERIODS)).await?)
}

/// Dismisses the period whose id is in the request's path, and records that in the audit log.
pub async fn dismiss(context: &RequestContext) -> Result<(), Error> {
    let id = context.uuid("id", "problem")?;
    let db = context.connection().await?;

    transaction(&db, async {
        let dismissed: Vec<MissingPeriod> = db.list(query!(DISMISS_PERIOD { id })).await?;
        let period = dismissed.first().ok_or(Error::NotFound("problem"))?;

        let entry = AuditEntry::new("problem.dismiss", format!("problem:{id}")).details(json!({
            "cause": period.cause,
            "since": Timestamp(period.since),
            "until": period.until.map(Timestamp),
        }));
        audit::record(&db, &context.actor(), entry).await?;
        Ok(())
    })
    .await
}

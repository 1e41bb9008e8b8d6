//! Stores incidents, and schedules the *evaluations* that compare them with the current problems.
//! No lock outlasts its statement, so a frozen replica blocks nobody.

use super::incidents::Incident;
use super::messages::IncidentReport;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::problems::ProblemKind;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::collections::BTreeMap;
use time::OffsetDateTime;
use tokio_postgres::types::Json;

hooks_postgres::statements! {
    CURRENT_INCIDENTS = include_str!("incidents.sql");
    SIGNS_OF_LIFE = include_str!("signs_of_life.sql");

    EVALUATION_STATUS =
        "select hooks_relay.is_due(next_at, '30 seconds') as is_due, evaluated_at, counts
         from hooks_relay.alert_evaluation";

    /// Schedules the next evaluation, and returns a row if the caller is to run the one that is
    /// due. An evaluation that is long overdue is skipped, because after an outage, the services
    /// would look stopped until they have reported again.
    TAKE_EVALUATION =
        "with taken as (
             update hooks_relay.alert_evaluation set next_at = now() + interval '30 seconds'
             where hooks_relay.is_due(next_at, '30 seconds')
             returning version, reminded_at)
         select version, reminded_at, now() as started_at
         from taken
         where (select next_at from hooks_relay.alert_evaluation) > now() - interval '1 minute'";

    /// When the oldest event was received that a subscription tried around a time, from the
    /// narrowest bar of its plots that is left (docs/design/search-and-reports.md#attempt-totals).
    OLDEST_TRIED_EVENT =
        "select first_received_at from hooks_relay.attempt_totals
         where source = $source and subscription_id = $subscription_id
             and starts_at <= $at and starts_at + make_interval(mins => minutes) > $at
         order by minutes
         limit 1";

    RECORD_EVALUATION =
        "select hooks_relay.record_evaluation($version, $started_at, $reports, $counts, $public_url)
             as reported";
}

/// Numbers of problems by kind and severity. The keys are text instead of enums, because a replica
/// with a newer version may know more kinds.
pub type ProblemCounts = BTreeMap<String, BTreeMap<String, i64>>;

#[derive(Debug, FromRow)]
pub struct EvaluationStatus {
    pub is_due: bool,
    pub evaluated_at: Option<OffsetDateTime>,
    pub counts: Json<ProblemCounts>,
}

pub(crate) async fn status(db: &Connection) -> Result<EvaluationStatus, StoreError> {
    Ok(db.one(query!(EVALUATION_STATUS)).await?)
}

/// When the oldest event was received that a subscription tried at about this time.
pub(crate) async fn oldest_tried_event(
    db: &Connection,
    source: &str,
    subscription_id: &str,
    at: OffsetDateTime,
) -> Result<Option<OffsetDateTime>, StoreError> {
    let query = query!(OLDEST_TRIED_EVENT {
        source,
        subscription_id,
        at
    });
    Ok(db.find_value(query).await?)
}

/// The right to run one evaluation.
#[derive(Debug, FromRow)]
pub struct EvaluationPermit {
    /// The version of the incidents. If another evaluation has changed it, this one is discarded.
    version: i64,
    /// When the evaluation began, by the database's clock.
    pub started_at: OffsetDateTime,
    /// When the last daily reminder of open incidents was raised.
    pub reminded_at: Option<OffsetDateTime>,
}

pub(crate) async fn take_permit(db: &Connection) -> Result<Option<EvaluationPermit>, StoreError> {
    Ok(db.find(query!(TAKE_EVALUATION)).await?)
}

/// Reads the incidents, except those of kinds that only a newer replica knows.
pub(crate) async fn incidents(db: &Connection) -> Result<Vec<Incident>, StoreError> {
    let kinds = ProblemKind::ALL.map(ProblemKind::as_str).to_vec();
    Ok(db.list(query!(CURRENT_INCIDENTS { kinds })).await?)
}

/// Stores an evaluation's result and its alerts. Returns one string per alert: type and subject.
pub(crate) async fn record(
    db: &Connection,
    permit: &EvaluationPermit,
    reports: &[IncidentReport],
    counts: &ProblemCounts,
    public_url: Option<&str>,
) -> Result<Vec<String>, StoreError> {
    let reports = Json(reports);
    let counts = Json(counts);
    let query = query!(RECORD_EVALUATION {
        version: permit.version,
        started_at: permit.started_at,
        reports,
        counts,
        public_url
    });
    Ok(db.column(query).await?)
}

/// The conditions for the heartbeat, which tells an outside service that alerts can still arrive.
#[derive(Debug, FromRow)]
pub struct SignsOfLife {
    /// Whether this evaluation's result was stored. False if another replica stored a later one.
    pub is_evaluation_stored: bool,
    /// Whether at least one running ingest process can store events.
    pub can_store: bool,
    pub has_worker: bool,
    /// False in a copy, and in a restored dump that may be one.
    pub is_real_relay: bool,
    /// The subscriptions to `hooks.system`, through which alerts are sent.
    pub chats: Vec<SubscriptionId>,
}

pub(crate) async fn signs_of_life(
    db: &Connection,
    permit: &EvaluationPermit,
) -> Result<SignsOfLife, StoreError> {
    let started_at = permit.started_at;
    Ok(db.one(query!(SIGNS_OF_LIFE { started_at })).await?)
}

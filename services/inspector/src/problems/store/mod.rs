//! Reads the facts from which the rules derive problems.

pub mod retention;
pub mod unreadable;

use crate::state::AppState;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::push::MIN_UNMATCHED;
use hooks_inspector_domain::push::cause::Cause;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use hooks_push_api::timeout::{ShortLivedSignature, Timeout};
use hooks_push_api::{Lag, SignatureRenewal, SigningScheme, SubscriptionState, WindowReason};
use serde::Deserialize;
use serde_json::Value;
use std::collections::HashMap;
use std::sync::LazyLock;
use time::OffsetDateTime;
use tokio_postgres::types::Json;
use uuid::Uuid;

hooks_postgres::statements! {
    SUBSCRIPTION_FACTS = include_str!("subscriptions.sql");
    SOURCE_FACTS = include_str!("sources.sql");
    SERVICE_FACTS = include_str!("services.sql");
    REJECTIONS = include_str!("rejections.sql");

    /// Deletes the rows of the processes that have stopped reporting, for the service to which the
    /// process `$id` belongs. Ingest's rows are kept, because they are evidence of missing
    /// webhooks.
    FORGET_PROCESSES =
        "delete from hooks_relay.service_instances
         where service = (select service from hooks_relay.service_instances where id = $id)
             and service <> 'ingest' and seen_at <= now() - interval '30 seconds'
         returning service";

    /// When maintenance last completed, and whether it is late. If it has never run, it counts as
    /// late an hour after the installation.
    MAINTENANCE_FACTS =
        "select max(completed_at) as completed_at,
             coalesce(
                 max(late_at),
                 (select min(completed_at) from hooks_relay.schema_versions) + interval '1 hour'
             ) < now() is true as is_late
         from hooks_relay.last_maintenance";

    UNKNOWN_SOURCES =
        "select name, requests from hooks_relay.recent_unknown_sources order by requests desc";

    /// Returns a row if one of the sources `$visible` has a subscription. Null means all sources.
    ANY_SUBSCRIPTION =
        "select id from hooks_relay.subscriptions
         where deleted_at is null and ($visible::text[] is null or source = any($visible))
         limit 1";
}

/// The state of a subscription that has work, or may have a problem.
#[derive(Debug, FromRow)]
pub struct SubscriptionFacts {
    pub id: SubscriptionId,
    pub name: String,
    pub source: String,
    /// The database's time, with which the other times are compared.
    pub read_at: OffsetDateTime,
    pub has_script: bool,
    pub ordered: bool,
    pub has_ordering_key: bool,
    pub is_debounced: bool,
    /// The encrypted settings, if they contain certificates.
    pub sealed_certificates: Option<Vec<u8>>,
    /// The URL may contain a credential, so no message shows it.
    pub url: String,
    pub signing: SigningScheme,
    pub forward_credentials: bool,
    pub preserve_path: bool,
    pub renew_signatures: bool,
    /// The subscription's own `timeout`, if it has one.
    timeout_seconds: Option<f64>,
    /// Whether the subscription is defined in hooks.yaml.
    pub declared: bool,
    /// The encrypted settings, if they add headers.
    pub sealed_headers: Option<Vec<u8>>,
    pub source_paused: bool,
    /// Whether the subscription renews signatures, but ingest has not handed over the secret.
    pub lacks_renewal_secret: bool,
    pub state: SubscriptionState,
    pub state_reason: Option<String>,
    pub state_by: Option<String>,
    pub state_at: OffsetDateTime,
    /// How many events in a row its filter has excluded.
    pub unmatched: i64,
    /// Whether events were not sent because its filter could not read them.
    pub has_unreadable_events: bool,
    /// Whether its script has cancelled all of the last [`MIN_UNMATCHED`] deliveries.
    pub script_cancels_all: bool,
    /// Since when no request has succeeded. After five minutes, this ignores the retries of events
    /// that were already failing in the same way, because they say nothing new about the receiver.
    pub failing_since: Option<OffsetDateTime>,
    /// When a request last succeeded after a failure.
    pub recovered_at: Option<OffsetDateTime>,
    /// When a request last succeeded after five minutes of failures.
    pub outage_ended_at: Option<OffsetDateTime>,
    pub last_status: Option<i32>,
    pub last_error: Option<String>,
    pub window_size: i32,
    pub window_reason: Option<WindowReason>,
    pub backoff_until: Option<OffsetDateTime>,
    /// The database error for which a worker has quarantined the subscription, if that is so now.
    pub quarantine_error: Option<String>,
    /// The number of deliveries that are pending or being sent.
    pub open: i64,
    #[from_row(flatten)]
    pub lag: Lag,
    /// Since when the oldest pending event has been waiting.
    pub oldest_at: Option<OffsetDateTime>,
    pub lagging_since: Option<OffsetDateTime>,
    /// The number of failed deliveries; 1001 means more than 1000.
    pub failed: i64,
    /// When the oldest failed delivery first failed.
    pub failed_since: Option<OffsetDateTime>,
    /// When one of the counted failed deliveries was last given up.
    pub last_given_up_at: Option<OffsetDateTime>,
    /// The newest failed delivery.
    pub failed_example: Option<Json<LastFailure>>,
    pub blocked_since: Option<OffsetDateTime>,
    /// The deliveries that block their ordering keys, oldest failure first.
    pub blockers: Vec<DeliveryId>,
    /// How many events wait for those deliveries.
    pub blocked_events: i64,
    /// With `debounce`, the last attempted delivery of the ordering key that `blockers[0]` blocks.
    pub blocked_example: Option<Json<LastFailure>>,
    /// When the open delivery that has been failing longest first failed.
    pub retrying_since: Option<OffsetDateTime>,
    /// If a user has queued that delivery again, when it first failed after that. Until it has, this
    /// is `read_at`.
    pub requeued_since: Option<OffsetDateTime>,
    /// The open delivery that has been failing longest, unless its event is from another source.
    pub open_example: Option<Json<LastFailure>>,
    /// How many open deliveries have a history entry; 1001 means more than 1000.
    pub retrying: i64,
    /// How many of the `retrying` deliveries a user has queued again, with no history entry since.
    requeued: i64,
    /// How many of the `retrying` deliveries a user has ever queued again.
    pub replayed: i64,
    /// The most frequent cause in a sample of up to 100 `retrying` deliveries.
    pub retry_cause: Option<Cause>,
    /// How many different causes that sample has.
    pub retry_causes: i64,
    /// Whether a recorded response in that sample names the handler's error.
    pub retries_name_error: bool,
    /// The subscription's filter. It is read only if the provider sends just some event types.
    pub filter: Option<Value>,
    /// The event types that the provider sends. None whenever `filter` is None.
    pub sent_types: Option<Json<Vec<String>>>,
    /// When its handler last responded with an action for the provider, if that was within a day.
    pub response_lost_at: Option<OffsetDateTime>,
}

impl SubscriptionFacts {
    /// The setting `timeout`.
    pub fn timeout(&self) -> Option<Timeout> {
        Some(Timeout(std::time::Duration::from_secs_f64(
            self.timeout_seconds?,
        )))
    }

    /// When the oldest ongoing failure began. With `debounce`, an ordering key's failure continues
    /// after a newer delivery has replaced the failing one.
    pub fn first_failure_at(&self) -> Option<OffsetDateTime> {
        let beginnings = [self.retrying_since, self.blocked_since];
        beginnings.into_iter().flatten().min()
    }

    /// How many open deliveries have failed since they were last queued, which is the number that
    /// the list of events shows. Deliveries beyond `MAX_COUNTED` are counted in [`Self::untried`].
    pub fn retrying_now(&self) -> i64 {
        self.retrying - self.requeued
    }

    /// The events that wait for their first attempt, which the Waiting tab lists.
    pub fn untried(&self) -> Lag {
        Lag {
            events: (self.lag.events - self.retrying_now()).max(0),
            ..self.lag
        }
    }
}

/// A delivery, and the failure in its last history entry.
#[derive(Debug, Deserialize)]
pub struct LastFailure {
    pub id: DeliveryId,
    pub sequence: i64,
    pub cause: Option<Cause>,
    /// Whether the recorded response names the handler's error.
    pub names_error: bool,
    /// The relay's own description of the failure.
    pub error: Option<String>,
    pub signature: Option<SignatureRenewal>,
}

/// The presets whose signatures are short-lived.
static SHORT_LIVED_PRESETS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    hooks_verify::presets()
        .filter(|preset| is_short(hooks_verify::signature_lifetime(preset.verifier)))
        .map(|preset| preset.name)
        .collect()
});

fn is_short(lifetime: Option<std::time::Duration>) -> bool {
    lifetime
        .and_then(ShortLivedSignature::with_lifetime)
        .is_some()
}

/// The sources whose signatures are short-lived.
fn short_lived_sources(state: &AppState) -> Vec<&str> {
    let lifetime = |name: &str| state.schemes.get(name)?.signature_lifetime;
    state
        .sources
        .names()
        .filter(|name| is_short(lifetime(name)))
        .collect()
}

/// Reads the subscriptions of the `visible` sources, or of all, that match the query.
///
/// Leaves out idle subscriptions to which no rule can apply.
pub(crate) async fn subscriptions(
    state: &AppState,
    db: &Connection,
    query: &ProblemQuery,
    visible: Option<&[String]>,
) -> Result<Vec<SubscriptionFacts>, StoreError> {
    // Given both an id and a source, `subscription_lag` would return the subscription twice.
    let source = match query.subscription {
        Some(_) => None,
        None => query.source.as_deref(),
    };
    let longest_timeout_seconds = state.config.time_limits.longest_timeout().as_secs_f64();
    let short_lived_sources = short_lived_sources(state);

    let query = query!(SUBSCRIPTION_FACTS {
        id: query.subscription,
        source,
        visible,
        min_unmatched: MIN_UNMATCHED,
        longest_timeout_seconds,
        short_lived_sources,
        short_lived_presets: *SHORT_LIVED_PRESETS
    });
    Ok(db.list(query).await?)
}

/// Whether one of the `visible` sources, or any source, has a subscription.
pub(crate) async fn has_subscriptions(
    db: &Connection,
    visible: Option<&[String]>,
) -> Result<bool, StoreError> {
    Ok(db
        .row(query!(ANY_SUBSCRIPTION { visible }))
        .await?
        .is_some())
}

/// The state of a source.
#[derive(Debug, Default, FromRow)]
pub struct SourceFacts {
    pub source: String,
    pub silent_since: Option<OffsetDateTime>,
    /// When the current series of rejections began. Stray requests don't count as a series.
    pub rejecting_since: Option<OffsetDateTime>,
    /// How many requests that series has.
    pub rejected_requests: i64,
    /// How many wrong signatures the provider has sent within the last hour on purpose, to test the
    /// URL.
    pub excused_rejections: i64,
    pub last_rejected_at: Option<OffsetDateTime>,
    /// The id of the newest stored request that was rejected for the same reason as the last one.
    pub rejected_example: Option<i64>,
    /// What ingest has found out about that request.
    pub rejection_diagnosis: Option<String>,
    /// Whether the rejected requests look like the provider's. Otherwise their sender is unknown.
    pub rejects_provider: bool,
    /// Whether the series is worth an alert, which takes three requests and five minutes.
    pub keeps_rejecting: bool,
    /// Whether the source has accepted an event since the last rejection.
    pub has_accepted_since: bool,
    /// Whether the source or its provider seems to have been corrected since the last rejection.
    pub is_rejection_over: bool,
    /// The longest pause between two rejections of the series, in seconds.
    pub longest_rejection_pause: Option<f64>,
    /// Since when the source has rejected its provider's requests, and accepted none.
    pub rejects_all_since: Option<OffsetDateTime>,
    /// Whether the provider has enabled the webhook. None if ingest has not found that out.
    pub is_webhook_enabled: Option<bool>,
    /// When the source began to wait for a handshake. None unless the provider has yet to send its
    /// secret.
    pub handshake_opened_at: Option<OffsetDateTime>,
    pub recovery_problem: Option<String>,
    /// The largest body that the source's settings or its preset allow, in bytes.
    pub configured_body_limit: Option<i64>,
    /// The largest body that ingest accepts, in bytes. None until ingest has recorded it.
    pub body_limit: Option<i64>,
}

/// Reads the facts of one source or of all sources, into a map by name.
pub(crate) async fn sources(
    db: &Connection,
    source: Option<&str>,
) -> Result<HashMap<String, SourceFacts>, StoreError> {
    let rows: Vec<SourceFacts> = db.list(query!(SOURCE_FACTS { source })).await?;
    Ok(rows
        .into_iter()
        .map(|row| (row.source.clone(), row))
        .collect())
}

/// The sources that have rejected requests at or after `since`, sorted by name.
pub(crate) async fn rejections(
    db: &Connection,
    since: OffsetDateTime,
) -> Result<Vec<Rejections>, StoreError> {
    Ok(db.list(query!(REJECTIONS { since })).await?)
}

/// The state of a service's processes.
#[derive(Debug, FromRow)]
pub struct ServiceFacts {
    pub service: String,
    pub is_running: bool,
    /// Whether a running process can decrypt none of the stored secrets that it needs.
    pub has_wrong_keys: bool,
    /// When a process last reported, if it has since stopped and was not replaced.
    pub missing_since: Option<OffsetDateTime>,
    /// The process that has reported last.
    pub last_process_id: Uuid,
    pub config_hashes: Vec<String>,
}

pub(crate) async fn services(db: &Connection) -> Result<Vec<ServiceFacts>, StoreError> {
    Ok(db.list(query!(SERVICE_FACTS)).await?)
}

/// Deletes the rows of stopped processes, for the service to which the process `id` belongs.
/// Returns the service's name if it deleted any.
pub(crate) async fn forget_processes(
    db: &Connection,
    id: Uuid,
) -> Result<Option<String>, StoreError> {
    let rows = db.rows(query!(FORGET_PROCESSES { id })).await?;
    Ok(rows.first().map(|row| row.get("service")))
}

/// The last complete run of maintenance.
#[derive(Debug, FromRow)]
pub struct MaintenanceFacts {
    pub completed_at: Option<OffsetDateTime>,
    /// Whether several runs have been missed since then.
    pub is_late: bool,
}

pub(crate) async fn maintenance(db: &Connection) -> Result<MaintenanceFacts, StoreError> {
    Ok(db.one(query!(MAINTENANCE_FACTS)).await?)
}

/// A source that doesn't exist, so that requests for it got a 404. Its name is untrusted input.
#[derive(Debug, FromRow)]
pub struct UnknownSource {
    pub name: String,
    pub requests: i64,
}

/// Reads the unknown sources that were requested most often in the last hour.
pub(crate) async fn unknown_sources(db: &Connection) -> Result<Vec<UnknownSource>, StoreError> {
    Ok(db.list(query!(UNKNOWN_SOURCES)).await?)
}

//! Reads the facts from which the rules derive problems.

use crate::state::State;
use hooks_core::db::{Connection, FromRow, StoreError};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::query;
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::push::MIN_UNMATCHED;
use hooks_inspector_domain::push::cause::Cause;
use hooks_push_api::timeout::{ShortLivedSignature, Timeout};
use hooks_push_api::{Lag, SignatureRenewal, SigningScheme, SubscriptionState, WindowReason};
use serde::Deserialize;
use serde_json::Value;
use std::collections::HashMap;
use std::sync::LazyLock;
use time::OffsetDateTime;
use tokio_postgres::types::Json;
use uuid::Uuid;

hooks_core::statements! {
    SUBSCRIPTION_FACTS = include_str!("subscriptions.sql");
    SOURCE_FACTS = include_str!("sources.sql");
    SERVICE_FACTS = include_str!("services.sql");
    REJECTIONS = include_str!("rejections.sql");

    /// Deletes the silent processes of the service to which the process `$id` belongs. Those of
    /// ingest are evidence of missing webhooks.
    FORGET_PROCESSES =
        "delete from hooks_relay.service_instances
         where service = (select service from hooks_relay.service_instances where id = $id)
             and service <> 'ingest' and seen_at <= now() - interval '30 seconds'
         returning service";

    /// The first run is late an hour after the installation.
    MAINTENANCE_FACTS =
        "select max(completed_at) as completed_at,
             coalesce(
                 max(late_at),
                 (select min(completed_at) from hooks_relay.schema_versions) + interval '1 hour'
             ) < now() is true as is_late
         from hooks_relay.last_maintenance";

    UNKNOWN_SOURCES =
        "select name, requests from hooks_relay.recent_unknown_sources order by requests desc";

    /// Returns a row if the database is a restored dump.
    RESTORED = "select where hooks_relay.is_unreviewed_restore()";

    /// A subscription of one of the sources `$visible`, or of any.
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
    /// It may contain a credential, so no message shows it.
    pub url: String,
    pub signing: SigningScheme,
    pub forward_credentials: bool,
    pub preserve_path: bool,
    pub renew_signatures: bool,
    /// Its own timeout.
    timeout_seconds: Option<f64>,
    /// Whether hooks.yaml defines it.
    pub declared: bool,
    /// The encrypted settings, if they add headers.
    pub sealed_headers: Option<Vec<u8>>,
    pub source_paused: bool,
    /// Whether it renews signatures, but ingest has not handed over the secret.
    pub lacks_renewal_secret: bool,
    pub state: SubscriptionState,
    pub state_reason: Option<String>,
    pub state_by: Option<String>,
    pub state_at: OffsetDateTime,
    /// How many events in a row its filter has excluded.
    pub unmatched: i64,
    /// Whether its script has cancelled all of the last [`MIN_UNMATCHED`] deliveries.
    pub script_cancels_all: bool,
    /// Since when no request succeeds. After five minutes, it leaves out the retries of events that
    /// were failing in the same way before, because those say nothing new about the receiver.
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
    /// The database's error, while a worker has quarantined it.
    pub quarantine_error: Option<String>,
    /// Deliveries that are pending or being sent.
    pub open: i64,
    #[from_row(flatten)]
    pub lag: Lag,
    /// Since when the oldest pending event has been waiting.
    pub oldest_at: Option<OffsetDateTime>,
    pub lagging_since: Option<OffsetDateTime>,
    /// Failed deliveries; 1001 means more than 1000.
    pub failed: i64,
    pub failed_since: Option<OffsetDateTime>,
    /// The newest failed delivery.
    pub failed_example: Option<Json<LastFailure>>,
    pub blocked_since: Option<OffsetDateTime>,
    /// The deliveries that block their keys, oldest failure first.
    pub blockers: Vec<DeliveryId>,
    /// How many events wait for those deliveries.
    pub blocked_events: i64,
    /// With `debounce`: the last delivery that was tried for the first blocker's key.
    pub blocked_example: Option<Json<LastFailure>>,
    /// The first failure of the open delivery that has been failing longest.
    pub retrying_since: Option<OffsetDateTime>,
    /// That delivery, unless its event is from another source.
    pub open_example: Option<Json<LastFailure>>,
    /// How many open deliveries have been tried; 1001 means more than 1000.
    pub retrying: i64,
    /// How many of them a user has queued again, without a try since then.
    requeued: i64,
    /// The most frequent cause among a hundred of them.
    pub retry_cause: Option<Cause>,
    /// How many different causes those have.
    pub retry_causes: i64,
    /// Whether the recorded response to one of those names the handler's error.
    pub retries_name_error: bool,
    /// Its filter, if its source's provider sends only some types.
    pub filter: Option<Value>,
    /// Those types.
    pub sent_types: Option<Json<Vec<String>>>,
}

impl SubscriptionFacts {
    /// The setting `timeout`.
    pub fn timeout(&self) -> Option<Timeout> {
        Some(Timeout(std::time::Duration::from_secs_f64(
            self.timeout_seconds?,
        )))
    }

    /// When the oldest failure began that still lasts. With `debounce`, it outlives its delivery.
    pub fn first_failure_at(&self) -> Option<OffsetDateTime> {
        let beginnings = [self.retrying_since, self.blocked_since];
        beginnings.into_iter().flatten().min()
    }

    /// How many open deliveries have failed since they were queued, as the workspace counts them.
    /// Above `MAX_COUNTED`, the rest of them are part of [`Self::untried`].
    pub fn retrying_now(&self) -> i64 {
        self.retrying - self.requeued
    }

    /// The events that the tab Pending lists, which wait for their first attempt.
    pub fn untried(&self) -> Lag {
        Lag {
            events: (self.lag.events - self.retrying_now()).max(0),
            ..self.lag
        }
    }
}

/// A delivery, and why its last try failed.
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
fn short_lived_sources(state: &State) -> Vec<&str> {
    let lifetime = |name: &str| state.schemes.get(name)?.signature_lifetime;
    state
        .sources
        .names()
        .filter(|name| is_short(lifetime(name)))
        .collect()
}

/// Reads the subscriptions of the `visible` sources, or of all, that match the query.
///
/// Leaves out idle ones to which no rule can apply.
pub(crate) async fn subscriptions(
    state: &State,
    db: &Connection,
    query: &ProblemQuery,
    visible: Option<&[String]>,
) -> Result<Vec<SubscriptionFacts>, StoreError> {
    // Given both, `subscription_lag` would return the subscription twice.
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
    /// The first of the rejected requests that are a problem. Strays are none.
    pub rejecting_since: Option<OffsetDateTime>,
    /// The number of those requests.
    pub rejected_requests: i64,
    /// How many wrong signatures its provider has sent on purpose within the last hour.
    pub excused_rejections: i64,
    pub last_rejected_at: Option<OffsetDateTime>,
    /// The id of the newest stored request with the last one's verdict.
    pub rejected_example: Option<i64>,
    /// What ingest has found out about that request.
    pub rejection_diagnosis: Option<String>,
    /// Whether they look like the provider's. Otherwise their sender is unknown.
    pub rejects_provider: bool,
    /// Whether they are worth an alert: at least three, over five minutes.
    pub keeps_rejecting: bool,
    /// Whether an event has followed the last of them.
    pub has_accepted_since: bool,
    /// Whether the source or its provider seems to have been corrected since.
    pub is_rejection_over: bool,
    /// The most seconds between two of these rejections.
    pub longest_rejection_pause: Option<f64>,
    /// Since when the source has rejected its provider's requests, and accepted none.
    pub rejects_all_since: Option<OffsetDateTime>,
    /// Whether the provider has enabled the webhook. None if ingest has not found that out.
    pub is_webhook_enabled: Option<bool>,
    /// Set while the provider has yet to send its secret.
    pub handshake_opened_at: Option<OffsetDateTime>,
    pub recovery_problem: Option<String>,
    /// The largest body that the source's settings or its preset allow, in bytes.
    pub configured_body_limit: Option<i64>,
    /// The largest body that ingest accepts, in bytes. None until ingest has recorded it.
    pub body_limit: Option<i64>,
}

/// Reads one source or all, by name.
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

/// The sources that have rejected requests since then, sorted by name.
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
    /// The last report of a process that has stopped and was not replaced.
    pub missing_since: Option<OffsetDateTime>,
    /// The process that has reported last.
    pub last_process_id: Uuid,
    pub config_hashes: Vec<String>,
}

pub(crate) async fn services(db: &Connection) -> Result<Vec<ServiceFacts>, StoreError> {
    Ok(db.list(query!(SERVICE_FACTS)).await?)
}

/// Forgets the stopped processes of this process's service. Returns its name, if there were any.
pub(crate) async fn forget_processes(
    db: &Connection,
    id: Uuid,
) -> Result<Option<String>, StoreError> {
    let rows = db.rows(query!(FORGET_PROCESSES { id })).await?;
    Ok(rows.first().map(|row| row.get("service")))
}

/// Whether the database is a restored dump for which nobody has run `admin after-restore`.
pub(crate) async fn is_restored(db: &Connection) -> Result<bool, StoreError> {
    Ok(db.row(query!(RESTORED)).await?.is_some())
}

/// The last complete run of maintenance.
#[derive(Debug, FromRow)]
pub struct MaintenanceFacts {
    pub completed_at: Option<OffsetDateTime>,
    /// Whether several runs are missing since then.
    pub is_late: bool,
}

pub(crate) async fn maintenance(db: &Connection) -> Result<MaintenanceFacts, StoreError> {
    Ok(db.one(query!(MAINTENANCE_FACTS)).await?)
}

/// A name in requests that got a 404. Their sender has chosen it.
#[derive(Debug, FromRow)]
pub struct UnknownSource {
    pub name: String,
    pub requests: i64,
}

/// Reads the most frequent names of the last hour.
pub(crate) async fn unknown_sources(db: &Connection) -> Result<Vec<UnknownSource>, StoreError> {
    Ok(db.list(query!(UNKNOWN_SOURCES)).await?)
}

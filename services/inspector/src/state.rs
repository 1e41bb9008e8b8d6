//! State that all requests share.

use crate::accounts::oidc::policy::StoredPolicy;
use crate::accounts::oidc::provider::OidcProvider;
use crate::accounts::password::Hasher;
use crate::config::{InspectorConfig, LiveConfig};
use crate::event_log::schemes::Schemes;
use crate::events::feed::EventFeed;
use crate::manual::Manual;
use hooks_core::Clock;
use hooks_core::config::{SYSTEM_SOURCE, Source};
use hooks_core::db::Standby;
use hooks_core::db::revision::LogRevision;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::key_check::KeyCheck;
use hooks_core::sources::{LiveSources, SourcesSnapshot};
use hooks_http1::destination::{Policy, Resolver};
use hooks_inspector_api::dev::DevSettings;
use hooks_inspector_api::push::Finding;
use hooks_inspector_domain::push::cause::FailureGroup;
use hooks_postgres::{Pool, PooledConnection, StoreError};
use hooks_server::body_memory::DownloadMemory;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// The state of the process, plus a snapshot of the configuration and the sources. A request keeps
/// its snapshot until it ends, so a reload can't change the settings halfway. Cheap to clone.
#[derive(Debug, Clone, derive_more::Deref)]
pub struct AppState {
    pub config: Arc<InspectorConfig>,
    /// All sources, whether they are defined in hooks.yaml or managed through the API.
    pub sources: Arc<SourcesSnapshot>,
    /// The verification schemes of `sources`.
    pub schemes: Arc<Schemes>,
    /// The most recent snapshot of the sources. All clones share it, so that each snapshot is
    /// compiled only once.
    latest_sources: Arc<Mutex<CompiledSources>>,
    #[deref(forward)]
    process: Arc<ProcessState>,
}

/// A snapshot of the sources, with the schemes that were compiled from it.
#[derive(Debug)]
struct CompiledSources {
    sources: Arc<SourcesSnapshot>,
    schemes: Arc<Schemes>,
}

/// The cached findings of a subscription. An erasure or a database restore changes the revision of
/// the event log, which invalidates them.
#[derive(Debug, Clone)]
pub struct RecentFindings {
    pub revision: LogRevision,
    pub findings: Vec<CachedFinding>,
}

/// A finding, and what only the console needs to know about it.
#[derive(Debug, Clone)]
pub struct CachedFinding {
    /// What the API shows.
    pub finding: Finding,
    /// The group of failures with the error that nearly all events in `finding.sequences` have
    /// failed with, if there is such an error.
    pub group: Option<FailureGroup>,
    /// Whether other failed events, beyond those in `finding.sequences`, also have what the finding
    /// describes, such as the same currency.
    pub has_more_events: bool,
}

/// The part of the state that lasts as long as the process.
pub struct ProcessState {
    pub live_config: LiveConfig,
    pub live_sources: LiveSources,
    pub pool: Pool,
    /// The standby database from which events are read, if one is configured.
    pub standby: Option<Standby>,
    /// The memory for the bodies of downloads and exports.
    pub download_memory: DownloadMemory,
    /// Limits how many database connections the streams of new events may use, so that some remain
    /// for other requests.
    pub live_reads: Semaphore,
    /// Held while findings are computed, so that only one subscription is examined at a time.
    pub findings_lock: Arc<tokio::sync::Mutex<()>>,
    pub recent_findings: Arc<Mutex<HashMap<SubscriptionId, RecentFindings>>>,
    pub clock: Clock,
    pub hasher: Hasher,
    pub oidc: OidcProvider,
    pub oidc_policy: StoredPolicy,
    /// Passes new events on to open pages.
    pub feed: EventFeed,
    /// Decrypts stored secrets. None if HOOKS_SECRET_KEYS is not set.
    pub keyring: Option<Keyring>,
    /// Whether `keyring` belongs to this database. None if there is no keyring.
    pub key_check: Option<KeyCheck>,
    /// Which destinations subscriptions may send to. A reload replaces it.
    pub policy: RwLock<Policy>,
    pub resolver: Arc<dyn Resolver>,
    /// Checks and previews subscriptions' scripts, in child processes.
    pub scripts: hooks_outgoing::script::Runner,
    /// The settings from `hooksctl dev`. None unless that command started this inspector.
    pub dev: Option<DevSettings>,
    /// How long a request body may take to arrive.
    pub body_time: Duration,
    pub manual: &'static LazyLock<Manual>,
    /// Ends the streams of open pages at shutdown.
    pub stopping: CancellationToken,
    /// The runtime that owns the database connections and runs the handlers.
    pub runtime: Handle,
}

impl std::fmt::Debug for ProcessState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProcessState")
            .field("keyring", &self.keyring)
            .finish_non_exhaustive()
    }
}

impl AppState {
    pub fn new(process: ProcessState) -> Self {
        let sources = process.live_sources.current();
        let schemes = Arc::new(Schemes::default().updated(&sources));
        let latest_sources = Arc::new(Mutex::new(CompiledSources {
            sources: sources.clone(),
            schemes: schemes.clone(),
        }));
        let config = process.live_config.read().clone();

        Self {
            config,
            sources,
            schemes,
            latest_sources,
            process: Arc::new(process),
        }
    }

    /// The state with the newest configuration and sources. Compiles the sources that have changed.
    pub fn current(&self) -> Self {
        let mut latest = self.latest_sources.lock();
        let sources = self.live_sources.current();
        if !Arc::ptr_eq(&sources, &latest.sources) {
            *latest = CompiledSources {
                sources: sources.clone(),
                schemes: Arc::new(latest.schemes.updated(&sources)),
            };
        }

        Self {
            config: self.live_config.read().clone(),
            sources,
            schemes: latest.schemes.clone(),
            ..self.clone()
        }
    }

    /// Writes the settings of single sign-on to the database, unless this process already has.
    pub async fn store_oidc_policy(&self) -> Result<(), StoreError> {
        self.oidc_policy.update(&self.live_config, &self.pool).await
    }

    /// Takes a connection from the pool.
    pub async fn connection(&self) -> Result<PooledConnection, StoreError> {
        self.pool.get().await
    }

    /// Takes a connection to the standby if it may be used and has caught up, and otherwise to the
    /// primary.
    pub async fn read_connection(
        &self,
        may_use_standby: bool,
    ) -> Result<PooledConnection, StoreError> {
        if may_use_standby
            && let Some(standby) = &self.standby
            && let Some(connection) = standby.connection().await
        {
            return Ok(connection);
        }
        self.connection().await
    }

    /// The settings of a source. None if the source is unknown, deleted or invalid.
    pub fn source(&self, name: &str) -> Option<&Source> {
        self.sources.get(name).map(AsRef::as_ref)
    }

    /// The names of all sources that are not deleted, including the built-in `hooks.system`.
    pub fn source_names(&self) -> Vec<String> {
        self.sources
            .names()
            .chain([SYSTEM_SOURCE])
            .map(str::to_owned)
            .collect()
    }

    /// Whether a source with this name exists and is not deleted, even if its settings are invalid.
    pub fn knows_source(&self, name: &str) -> bool {
        name == SYSTEM_SOURCE || self.sources.contains(name)
    }

    /// Whether a source gets its events from applications that publish them, instead of webhooks.
    pub fn is_published(&self, source: &str) -> bool {
        self.source(source).is_some_and(Source::is_published)
    }

    /// Whether the source has the setting `recover`, which asks its provider for missed events.
    pub fn has_recovery(&self, name: &str) -> bool {
        self.source(name).is_some_and(|source| source.has_recover)
    }

    /// Whether ingest records rejected requests of this source.
    pub fn keeps_rejected(&self, name: &str) -> bool {
        match self.source(name) {
            Some(source) => source.record_rejected,
            None => true,
        }
    }
}

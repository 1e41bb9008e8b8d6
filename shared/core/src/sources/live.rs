//! Keeps a service's snapshot of the sources up to date. Each poll reads one row, the *revision*,
//! which changes whenever a managed source does. After a change, the poll compares the versions of
//! all managed sources, and reads and decrypts only the sources that differ. During a database
//! outage, the last snapshot stays in use.

use super::SourcesSnapshot;
use super::record::{EntryInputs, SourceRecord};
use super::store::{self, DEFINITIONS, DEFINITIONS_WITH_SECRETS, Revision, SourceVersion};
use crate::config::{Config, Service};
use crate::secrets::sealed::Keyring;
use hooks_postgres::{Connection, Pool, StoreError, query};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};
use tokio_postgres::Row;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Users' scripts make many changes in a row and wait for each, so the first polls after a change
/// come sooner.
const QUICK_POLL_INTERVAL: Duration = Duration::from_millis(100);
const QUICK_POLLS: u32 = 20;

/// The current sources of a service. Cheap to clone.
#[derive(Debug, Clone)]
pub struct LiveSources {
    loader: Arc<Loader>,
    pool: Pool,
    hints: Arc<Notify>,
}

impl LiveSources {
    /// Starts with the sources in `hooks.yaml`. `ServiceRuntime::follow_sources` loads the managed
    /// sources. Their secrets are decrypted only in ingest, and in hooksctl if it has `keys`.
    pub fn new(config: &Config, pool: Pool, keys: Option<Keyring>) -> Self {
        Self {
            loader: Arc::new(Loader::new(config, keys)),
            pool,
            hints: Arc::default(),
        }
    }

    /// The newest snapshot. Never waits for the database.
    pub fn current(&self) -> Arc<SourcesSnapshot> {
        self.loader.current()
    }

    /// Returns a channel that receives every later snapshot.
    pub fn changes(&self) -> watch::Receiver<Arc<SourcesSnapshot>> {
        self.loader.published.subscribe()
    }

    /// Polls now instead of within a second.
    pub fn hint(&self) {
        self.hints.notify_one();
    }

    /// Returns a snapshot with every change that was committed before this call. It takes a
    /// connection from the pool.
    ///
    /// # Errors
    /// If the database cannot be read. The previous snapshot stays in use.
    pub async fn reload(&self) -> Result<Arc<SourcesSnapshot>, StoreError> {
        let connection = self.pool.get().await?;
        self.reload_on(&connection).await
    }

    /// Like [`Self::reload`], for a caller that holds a connection. It must not be in a
    /// transaction.
    ///
    /// # Errors
    /// As [`Self::reload`].
    pub async fn reload_on(
        &self,
        connection: &Connection,
    ) -> Result<Arc<SourcesSnapshot>, StoreError> {
        self.loader.load(connection).await
    }

    /// Applies a changed `hooks.yaml`, whose top-level defaults also apply to managed sources.
    /// Needs no database.
    pub fn reconfigure(&self, config: &Config) -> Arc<SourcesSnapshot> {
        let mut state = self.loader.state.lock();
        state.file = SourcesSnapshot::of_file(config);
        state.rebuild(|_, _| true);
        self.loader.publish(&state)
    }

    /// Polls until the future is dropped.
    pub(crate) async fn poll(&self) {
        let mut quick_polls = 0;
        let mut is_failing = false;
        let mut last_revision = None;

        loop {
            match self.reload().await {
                Ok(snapshot) => {
                    if last_revision.is_some() && last_revision != snapshot.revision() {
                        quick_polls = QUICK_POLLS;
                    }
                    last_revision = snapshot.revision();
                    is_failing = false;
                }
                Err(error) => {
                    if !is_failing {
                        log::warn!(
                            "cannot read the managed sources, so the known ones stay in use: \
                             {error}"
                        );
                    }
                    is_failing = true;
                    self.loader.expire_secrets();
                }
            }

            let interval = if quick_polls > 0 {
                QUICK_POLL_INTERVAL
            } else {
                POLL_INTERVAL
            };
            quick_polls = quick_polls.saturating_sub(1);
            tokio::select! {
                () = sleep(interval) => {}
                () = self.hints.notified() => {}
            }
        }
    }
}

impl SourcesSnapshot {
    /// Reads the managed sources once. `keys` is used as in [`LiveSources::new`].
    ///
    /// # Errors
    /// If the database cannot be read. An invalid row is not an error, but becomes a
    /// [`SourceEntry::Invalid`](super::SourceEntry::Invalid).
    pub async fn load(
        config: &Config,
        connection: &Connection,
        keys: Option<Keyring>,
    ) -> Result<Arc<Self>, StoreError> {
        Loader::new(config, keys).load(connection).await
    }
}

/// Reads managed sources and publishes snapshots.
#[derive(Debug)]
struct Loader {
    reads_secrets: bool,
    /// A lock that is held during a load, so that an older result never replaces a newer one.
    loading: tokio::sync::Mutex<()>,
    state: Mutex<LoaderState>,
    published: watch::Sender<Arc<SourcesSnapshot>>,
}

#[derive(Debug)]
struct LoaderState {
    file: SourcesSnapshot,
    keys: Option<Keyring>,
    records: BTreeMap<String, SourceRecord>,
    last_poll: Option<PollResult>,
}

/// The result of a successful poll.
#[derive(Debug, Clone, Copy)]
struct PollResult {
    row: Revision,
    received_at: Instant,
}

impl Loader {
    pub fn new(config: &Config, keys: Option<Keyring>) -> Self {
        let reads_secrets = match config.service {
            Service::Ingest => true,
            Service::Hooksctl => keys.is_some(),
            _ => false,
        };

        let file = SourcesSnapshot::of_file(config);
        Self {
            reads_secrets,
            loading: tokio::sync::Mutex::default(),
            published: watch::Sender::new(Arc::new(file.clone())),
            state: Mutex::new(LoaderState {
                file,
                keys,
                records: BTreeMap::new(),
                last_poll: None,
            }),
        }
    }

    fn current(&self) -> Arc<SourcesSnapshot> {
        self.published.borrow().clone()
    }

    /// Reads what has changed, and returns the resulting snapshot.
    ///
    /// The revision is read before the sources, so the sources may be newer than the revision, but
    /// never older.
    pub async fn load(&self, connection: &Connection) -> Result<Arc<SourcesSnapshot>, StoreError> {
        let _loading = self.loading.lock().await;
        let revision: Revision = connection.one(query!(store::REVISION)).await?;
        let poll = PollResult {
            row: revision,
            received_at: Instant::now(),
        };

        let last_change_id = self.state.lock().last_poll.map(|last| last.row.change_id);
        if last_change_id == Some(revision.change_id) {
            self.state.lock().last_poll = Some(poll);
            self.expire_secrets();
            return Ok(self.current());
        }

        let versions: Vec<SourceVersion> = connection.list(query!(store::VERSIONS)).await?;
        let names = self.state.lock().changed_names(&versions);
        let rows = if self.reads_secrets {
            let query = query!(DEFINITIONS_WITH_SECRETS { names });
            connection.rows(query).await?
        } else {
            let query = query!(DEFINITIONS { names });
            connection.rows(query).await?
        };

        let mut state = self.state.lock();
        state.last_poll = Some(poll);
        state.replace(&versions, &rows, revision.now);
        state.rebuild(SourceRecord::has_expired_secret);
        Ok(self.publish(&state))
    }

    fn expire_secrets(&self) {
        let mut state = self.state.lock();
        if state.rebuild(SourceRecord::has_expired_secret) {
            self.publish(&state);
        }
    }

    fn publish(&self, state: &LoaderState) -> Arc<SourcesSnapshot> {
        let managed = state
            .records
            .iter()
            .map(|(name, record)| (name, &record.entry));
        let revision = state.last_poll.map(|poll| poll.row.revision);

        let snapshot = Arc::new(state.file.with_managed(revision, managed));
        self.published.send_replace(snapshot.clone());
        snapshot
    }
}

impl LoaderState {
    /// The names of the sources that are new, or whose version has changed since they were loaded.
    fn changed_names<'a>(&self, versions: &'a [SourceVersion]) -> Vec<&'a str> {
        let loaded_version = |name: &str| self.records.get(name).map(|record| record.version);
        versions
            .iter()
            .filter(|stored| loaded_version(&stored.name) != Some(stored.version))
            .map(|stored| stored.name.as_str())
            .collect()
    }

    /// Stores the changed `rows`, and forgets the sources that are gone, as after a restore.
    fn replace(&mut self, versions: &[SourceVersion], rows: &[Row], now: OffsetDateTime) {
        let names: HashSet<&String> = versions.iter().map(|stored| &stored.name).collect();
        self.records.retain(|name, _| names.contains(name));

        let inputs = EntryInputs {
            config: self.file.config(),
            keys: self.keys.as_ref(),
            now,
        };
        self.records.extend(
            rows.iter()
                .map(|row| (row.get("name"), SourceRecord::new(row, inputs))),
        );
    }

    /// Rebuilds the entries of the records that `select` accepts. Returns whether it rebuilt any.
    fn rebuild(&mut self, select: impl Fn(&SourceRecord, OffsetDateTime) -> bool) -> bool {
        let Some(poll) = self.last_poll else {
            return false;
        };

        // Estimate the database's clock, so that secrets also expire during an outage.
        let now = poll.row.now + poll.received_at.elapsed();
        let inputs = EntryInputs {
            config: self.file.config(),
            keys: self.keys.as_ref(),
            now,
        };

        let mut has_rebuilt = false;
        for record in self.records.values_mut() {
            if select(record, now) {
                record.rebuild(inputs);
                has_rebuilt = true;
            }
        }
        has_rebuilt
    }
}

//! Caches the decrypted settings of subscriptions, so that a claim has to load only the
//! subscriptions that are new to this worker or have changed.

use crate::attempt::config::{LiveConfig, WorkerConfig};
use crate::attempt::subscription::PreparedSubscription;
use crate::claim::batch::ClaimedBatch;
use crate::limits::Limits;
use crate::store::{self, LockedSubscription, StoredSubscription};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::sources::LiveSources;
use hooks_postgres::{Connection, StoreError};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the worker keeps the settings, secrets and window of a subscription that sends nothing.
const MAX_IDLE: Duration = Duration::from_secs(3600);
/// How often to look for idle subscriptions: a tenth of [`MAX_IDLE`].
const PURGE_INTERVAL: Duration = Duration::from_secs(360);

/// The cached subscriptions, which were all prepared with the same version of the configuration.
#[derive(Debug)]
pub struct SubscriptionCache {
    live_config: LiveConfig,
    /// The configuration with which the entries were prepared. It changes only between claims.
    config: Arc<WorkerConfig>,
    keyring: Keyring,
    sources: LiveSources,
    entries: HashMap<SubscriptionId, CacheEntry>,
    last_purge: Instant,
}

#[derive(Debug)]
struct CacheEntry {
    version: String,
    subscription: Arc<PreparedSubscription>,
    used_at: Instant,
}

impl SubscriptionCache {
    pub fn new(live_config: LiveConfig, keyring: Keyring, sources: LiveSources) -> Self {
        let config = live_config.current();
        Self {
            live_config,
            config,
            keyring,
            sources,
            entries: HashMap::new(),
            last_purge: Instant::now(),
        }
    }

    /// Returns the configuration of the current claim.
    pub fn config(&self) -> &WorkerConfig {
        &self.config
    }

    pub fn get(&self, id: &SubscriptionId) -> Option<&Arc<PreparedSubscription>> {
        self.entries.get(id).map(|entry| &entry.subscription)
    }

    /// Whether the cache has the subscription in the version that the claim has just read.
    pub fn is_current(&self, subscription: &LockedSubscription) -> bool {
        self.entries
            .get(&subscription.id)
            .is_some_and(|entry| entry.version == subscription.version)
    }

    pub fn clear(&mut self) {
        self.entries.clear();
    }

    /// Empties the cache if the configuration was reloaded. Running attempts keep their prepared
    /// subscriptions, so they finish with the previous configuration.
    pub fn adopt_config(&mut self) {
        let config = self.live_config.current();
        if !Arc::ptr_eq(&config, &self.config) {
            self.entries.clear();
            self.config = config;
        }
    }

    /// Reloads the sources if the batch has subscriptions to prepare, because a source's verifier
    /// says which headers are credentials. Reloading only then is enough: creating or changing a
    /// source changes the version of its subscriptions, so they are loaded and prepared again.
    ///
    /// # Errors
    /// If the query fails. The cache is then emptied, so that the claims of the batch are released.
    pub async fn reload_sources(
        &mut self,
        connection: &Connection,
        batch: &mut ClaimedBatch,
    ) -> Result<(), StoreError> {
        if batch.loaded_subscriptions.is_empty() {
            return Ok(());
        }

        if let Err(error) = self.sources.reload_on(connection).await {
            batch.loaded_subscriptions.clear();
            self.entries.clear();
            return Err(error);
        }
        Ok(())
    }

    /// Prepares the subscriptions that a claim has loaded, and disables those whose settings cannot
    /// be read. From time to time, also removes idle subscriptions from the cache and from
    /// `limits`.
    pub async fn update(
        &mut self,
        connection: &Connection,
        batch: &mut ClaimedBatch,
        limits: &Limits,
    ) {
        let now = Instant::now();

        for stored in batch.loaded_subscriptions.drain(..) {
            if let Some(column) = &stored.columns.unusable {
                // If this fails, the next claim tries again.
                let _ = store::disable_unusable(connection, &stored.id, column).await;
                self.entries.remove(&stored.id);
            } else {
                self.insert(stored, limits, now);
            }
        }

        for id in batch.subscriptions.keys() {
            if let Some(entry) = self.entries.get_mut(id) {
                entry.used_at = now;
            }
        }

        if now - self.last_purge > PURGE_INTERVAL {
            self.purge_idle(limits, now);
        }
    }

    fn insert(&mut self, stored: StoredSubscription, limits: &Limits, now: Instant) {
        let sources = self.sources.current();
        let subscription =
            PreparedSubscription::new(&stored, &self.keyring, &sources, self.config.clone());

        // The script may have changed, so its duration must be measured again.
        limits.script_queue.forget(&stored.id);

        let entry = CacheEntry {
            version: stored.version,
            subscription: Arc::new(subscription),
            used_at: now,
        };
        self.entries.insert(stored.id, entry);
    }

    fn purge_idle(&mut self, limits: &Limits, now: Instant) {
        self.last_purge = now;

        let idle_entries = self
            .entries
            .extract_if(|_, entry| now - entry.used_at > MAX_IDLE);
        for (id, _) in idle_entries {
            limits.windows.forget(&id);
            limits.script_queue.forget(&id);
        }
    }
}

//! The compiled sources that ingest currently serves. After a change, only the affected sources are
//! compiled again, and requests use the previous set until that is done.

use super::{CapturedSecret, ReadySource};
use crate::http::error::IngestError;
use hooks_core::config::Source;
use hooks_core::service::logging::target;
use hooks_core::sources::{LiveSources, SourceEntry, SourcesSnapshot};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_postgres::{Connection, StoreError};
use hooks_telemetry::logging::printable;
use hooks_verify::KeyStore;
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Instant;
use uuid::Uuid;

/// The maximum length of the reason why a source is invalid. The reason must fit into a row of the
/// console's overview.
const MAX_REASON_CHARACTERS: usize = 500;

/// The state of one source name. A source keeps its `Arc` for as long as it is unchanged.
#[derive(Debug, Clone)]
pub enum ServedSource {
    Ready(Arc<ReadySource>),
    Invalid(Arc<InvalidSource>),
    Deleted,
}

impl ServedSource {
    /// Whether `self` and `other` are the result of the same compilation.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Ready(this), Self::Ready(other)) => Arc::ptr_eq(this, other),
            (Self::Invalid(this), Self::Invalid(other)) => Arc::ptr_eq(this, other),
            (Self::Deleted, Self::Deleted) => true,
            _ => false,
        }
    }

    /// Whether the source was compiled from exactly this `Arc`, and not just from an equal
    /// definition.
    fn has_definition(&self, definition: &Arc<Source>) -> bool {
        let compiled_from = match self {
            Self::Ready(source) => Some(&source.definition),
            Self::Invalid(source) => source.definition.as_ref(),
            Self::Deleted => None,
        };
        compiled_from.is_some_and(|compiled_from| Arc::ptr_eq(compiled_from, definition))
    }
}

/// A managed source that cannot be read, decrypted or compiled. The sources of `hooks.yaml` can't
/// be invalid, because [`super::check`] rejects such a file.
#[derive(Debug)]
pub struct InvalidSource {
    pub name: Arc<str>,
    pub version: Option<Uuid>,
    /// Why the source is invalid. The text contains no secret.
    pub reason: String,
    /// The source's definition, if that could be read and only its verifier is invalid.
    definition: Option<Arc<Source>>,
}

impl InvalidSource {
    /// Logs that a source is invalid, and returns its entry.
    fn report(
        name: &str,
        version: Option<Uuid>,
        reason: &str,
        definition: Option<Arc<Source>>,
    ) -> ServedSource {
        let reason = printable(reason, MAX_REASON_CHARACTERS);
        log::error!(source = name; "the source is invalid and responds with 503: {reason}");

        ServedSource::Invalid(Arc::new(Self {
            name: name.into(),
            version,
            reason,
            definition,
        }))
    }
}

/// All sources at one moment.
#[derive(Debug)]
pub struct Sources {
    served: HashMap<String, ServedSource>,
    pub snapshot: Arc<SourcesSnapshot>,
    /// When this process began to use the current `hooks.yaml`.
    pub configured_at: Instant,
}

impl Sources {
    /// Creates a set in which nothing is compiled yet.
    pub(super) fn empty(snapshot: Arc<SourcesSnapshot>) -> Self {
        Self {
            served: HashMap::new(),
            snapshot,
            configured_at: Instant::now(),
        }
    }

    pub fn served(&self, name: &str) -> Option<&ServedSource> {
        self.served.get(name)
    }

    pub fn entries(&self) -> impl Iterator<Item = (&str, &ServedSource)> {
        self.served
            .iter()
            .map(|(name, served)| (name.as_str(), served))
    }

    /// The sources of `hooks.yaml`, sorted by name.
    pub fn file_sources(&self) -> impl Iterator<Item = &Arc<ReadySource>> {
        self.snapshot
            .config()
            .file_sources()
            .keys()
            .filter_map(|name| match self.served.get(name) {
                Some(ServedSource::Ready(source)) => Some(source),
                _ => None,
            })
    }

    /// Returns the secrets of the other sources, each with the name of its source.
    /// `hooks_verify::doctor` tries them on a rejected request, in case two secrets were mixed up.
    ///
    /// Managed sources are left out: an explanation would name them, and its cost would grow with
    /// their number.
    pub fn secrets_of_others(&self, source: &ReadySource) -> Vec<(String, Secret)> {
        if source.definition.managed.is_some() {
            return Vec::new();
        }

        let mut pairs = Vec::new();
        for other in self
            .file_sources()
            .filter(|other| other.name != source.name)
        {
            for secret in &other.settings.secrets {
                pairs.push((other.name.to_string(), secret.clone()));
            }
        }
        pairs
    }

    /// The secrets of all sources of `hooks.yaml`, without duplicates.
    pub fn file_secrets(&self) -> Vec<Secret> {
        let mut all: Vec<Secret> = self
            .file_sources()
            .flat_map(|source| source.settings.all_secrets())
            .collect();

        all.sort_by(|a, b| a.expose_secret().cmp(b.expose_secret()));
        all.dedup_by(|a, b| a.expose_secret() == b.expose_secret());
        all
    }
}

/// The sources in use. Cheap to clone.
#[derive(Debug, Clone)]
pub struct CurrentSources(Arc<CurrentSourcesInner>);

#[derive(Debug)]
struct CurrentSourcesInner {
    sources: RwLock<Arc<Sources>>,
    live: LiveSources,
    keys: Arc<KeyStore>,
    /// The largest request body of any source, in bytes.
    max_body_size: u64,
    /// The secrets that providers have sent in handshakes, by source. The lock is held during an
    /// update, so that an older update never replaces a newer one.
    captured: Mutex<BTreeMap<String, CapturedSecret>>,
}

impl CurrentSources {
    /// Compiles the sources of the current snapshot. `max_body_size` caps every source's body
    /// limit.
    pub fn new(live: LiveSources, max_body_size: u64) -> Self {
        let sources = RwLock::new(Arc::new(Sources::empty(live.current())));
        let current = Self(Arc::new(CurrentSourcesInner {
            sources,
            live,
            keys: Arc::default(),
            max_body_size,
            captured: Mutex::default(),
        }));
        current.update();
        current
    }

    /// Looks up the source of a request, without a query.
    ///
    /// # Errors
    /// The response to send.
    pub fn find(&self, name: &str) -> Result<Arc<ReadySource>, IngestError> {
        let sources = self.0.sources.read();
        match sources.served(name) {
            Some(ServedSource::Ready(source)) => Ok(source.clone()),
            Some(ServedSource::Invalid(source)) => {
                Err(IngestError::InvalidSource(source.name.clone()))
            }
            // The name may belong to a managed source, and some providers disable an endpoint after
            // a 404.
            None if !sources.snapshot.is_loaded() => Err(IngestError::SourcesNotLoaded),
            None | Some(ServedSource::Deleted) => Err(IngestError::UnknownSource),
        }
    }

    pub fn get(&self, name: &str) -> Option<Arc<ReadySource>> {
        self.find(name).ok()
    }

    pub fn all(&self) -> Arc<Sources> {
        self.0.sources.read().clone()
    }

    /// The public keys that were fetched from providers. They are kept when the sources change.
    pub fn keys(&self) -> &Arc<KeyStore> {
        &self.0.keys
    }

    /// Switches to the newest snapshot.
    pub fn update(&self) {
        self.rebuild(&mut self.0.captured.lock());
    }

    /// Applies every change that was committed before this call.
    ///
    /// # Errors
    /// The sources cannot be read.
    pub async fn refresh(&self, connection: &Connection) -> Result<(), StoreError> {
        let newest = self.0.live.reload_on(connection).await?;
        if !Arc::ptr_eq(&newest, &self.all().snapshot) {
            self.update();
        }
        Ok(())
    }

    /// Replaces the captured secrets with those from a query that began at `read_at`. A secret that
    /// this process has captured since then stays, because the query may have missed it.
    pub fn use_captured(&self, mut captured: BTreeMap<String, CapturedSecret>, read_at: Instant) {
        let mut secrets = self.0.captured.lock();
        for (source, secret) in secrets.iter() {
            if secret.known_at >= read_at {
                captured.insert(source.clone(), secret.clone());
            }
        }

        if *secrets != captured {
            *secrets = captured;
            self.rebuild(&mut secrets);
        }
    }

    /// Adds one captured secret, effective immediately.
    pub fn use_secret(&self, source: &ReadySource, secret: Secret) {
        let captured = CapturedSecret {
            secret,
            renewable_until: None,
            verifier: Some(source.definition.verifier.clone()),
            known_at: Instant::now(),
        };

        let mut secrets = self.0.captured.lock();
        secrets.insert(source.name.to_string(), captured);
        self.rebuild(&mut secrets);
    }

    /// Replaces the sources with those of the newest snapshot, and reuses the unchanged ones.
    fn rebuild(&self, captured: &mut BTreeMap<String, CapturedSecret>) {
        let before = self.all();
        let snapshot = self.0.live.current();
        captured.retain(|name, _| !matches!(snapshot.entry(name), Some(SourceEntry::Deleted(_))));

        let mut served = HashMap::with_capacity(before.served.len());
        for (name, entry) in snapshot.entries() {
            let previous = before.served(name);
            let current = match entry {
                SourceEntry::Defined(source) => {
                    self.compile(source, captured.get(name), previous, &snapshot)
                }
                SourceEntry::Invalid { version, reason } => match previous {
                    Some(ServedSource::Invalid(source)) if source.version == Some(*version) => {
                        ServedSource::Invalid(source.clone())
                    }
                    _ => InvalidSource::report(name, Some(*version), reason, None),
                },
                SourceEntry::Deleted(_) => ServedSource::Deleted,
            };
            served.insert(name.to_owned(), current);
        }

        let is_same_file = Arc::ptr_eq(before.snapshot.config(), snapshot.config());
        let configured_at = if is_same_file {
            before.configured_at
        } else {
            Instant::now()
        };

        *self.0.sources.write() = Arc::new(Sources {
            served,
            snapshot,
            configured_at,
        });
    }

    /// Compiles a source, or returns `previous` if that was compiled from the same inputs.
    fn compile(
        &self,
        source: &Arc<Source>,
        captured: Option<&CapturedSecret>,
        previous: Option<&ServedSource>,
        snapshot: &SourcesSnapshot,
    ) -> ServedSource {
        // A secret that was captured for an earlier verifier must not be used.
        let usable_secret = captured.filter(|captured| captured.belongs_to(source));

        let unchanged = previous.filter(|previous| previous.has_definition(source));
        if let Some(unchanged) = unchanged {
            let has_new_secret = match unchanged {
                ServedSource::Ready(ready) => ready.captured.as_ref() != usable_secret,
                _ => false,
            };
            if !has_new_secret {
                return unchanged.clone();
            }
        }

        let compiled = ReadySource::compile(
            source,
            snapshot.config(),
            usable_secret,
            &self.0.keys,
            self.0.max_body_size,
        );
        match compiled {
            Ok((ready, warnings)) => {
                // The warnings of a definition are logged only once.
                if unchanged.is_none() {
                    for warning in warnings {
                        log::warn!(target: target::SOURCE_WARNING,
                            "sources.{}: {warning}", source.name);
                    }
                }
                ServedSource::Ready(Arc::new(ready))
            }
            Err(errors) => {
                let reason = errors
                    .iter()
                    .map(ToString::to_string)
                    .collect::<Vec<_>>()
                    .join("; ");
                let version = source.managed.as_ref().map(|managed| managed.version);
                InvalidSource::report(&source.name, version, &reason, Some(source.clone()))
            }
        }
    }
}

//! Replaces the provider's stale signature with a fresh one when an event is sent again
//! (docs/design/verification.md#renewing-signatures). This needs the source's secret, so it works
//! only for events from the `dev` of this folder.

use crate::client::Endpoint;
use crate::client::stream::Message;
use crate::database;
use crate::database::sources::{default_config, with_secrets};
use crate::discovery::{DevFolder, RENEWAL};
use hooks_core::config::{Service, Source};
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::{Config, ExposeSecret as _, Secret};
use hooks_verify::{Header, Renewable, Renewer, Request};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// How long a managed source's secrets are reused, so that a bulk replay doesn't connect to the
/// database for each event.
const CACHE_TIME: Duration = Duration::from_secs(1);
/// How long to wait for the database. After that, the event is sent with its old signature.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The secrets and settings for renewals, which `dev` writes to the file [`RENEWAL`]. Other
/// commands can't read them from `hooks.yaml`, whose variables may be set only in the terminal of
/// `dev`.
#[derive(Serialize, Deserialize)]
pub struct RenewalSecrets {
    /// The result of [`export`] for each source of `hooks.yaml`, encrypted as for a push-worker.
    file_sources: BTreeMap<String, Option<Vec<u8>>>,
    managed_sources: bool,
    ingest_url: Option<String>,
}

impl RenewalSecrets {
    /// Collects what renewals need from the configuration that `dev` runs with.
    pub fn new(config: &Config, keys: &Keyring) -> Self {
        let mut file_sources = BTreeMap::new();
        for (name, source) in config.file_sources() {
            let location = SecretLocation::for_renewal(name);
            let sealed = export(source, config).map(|text| keys.seal(&text, location));
            file_sources.insert(name.clone(), sealed);
        }

        Self {
            file_sources,
            managed_sources: config.managed_sources,
            ingest_url: config.ingest_url.clone(),
        }
    }
}

/// A source's renewable schemes with their secrets, if it has any and allows renewals.
fn export(source: &Source, config: &Config) -> Option<Secret> {
    if !source.renew_signatures {
        return None;
    }
    Renewer::export(&source.verification(config))
}

/// Renews the signatures of one source, with the secrets that it has at that moment.
#[derive(Debug)]
pub struct Renewal {
    folder: DevFolder,
    /// The service from which the events come.
    endpoint: Endpoint,
    source: String,
    /// When the source's secrets were last looked up in the database, and the result.
    last_lookup: Option<(Instant, Option<Secret>)>,
}

impl Renewal {
    /// Returns `None` unless `endpoint` belongs to the `dev` of this folder.
    pub fn new(endpoint: &Endpoint, source: &str) -> Option<Self> {
        let renewal = Self {
            folder: DevFolder::find()?,
            endpoint: endpoint.clone(),
            source: source.to_owned(),
            last_lookup: None,
        };

        if !renewal.is_own_relay() {
            return None;
        }
        Some(renewal)
    }

    /// Whether the event's signature can be renewed once it is stale.
    pub async fn is_possible(&mut self, message: &Message, body: &[u8]) -> bool {
        self.verify(message, body).await.is_some()
    }

    /// Returns the event's headers with a new signature, if the old one is genuine and stale.
    pub async fn renew(&mut self, message: &Message, body: &[u8]) -> Option<Vec<Header>> {
        let (renewer, scheme) = self.verify(message, body).await?;

        let now = OffsetDateTime::now_utc();
        let age = now - message.signed_at?.0;
        if age <= scheme.after {
            return None;
        }

        let renewed = renewer.renew(scheme.id, &as_received(message, body), now)?;
        Some(renewed.headers)
    }

    /// Verifies the event's signature, ignoring its age. Returns the renewer and the scheme that
    /// matched.
    async fn verify(&mut self, message: &Message, body: &[u8]) -> Option<(Renewer, Renewable)> {
        let signed_at = message.signed_at?.0;
        // Another relay may have taken over the port since this command started.
        if !self.is_own_relay() {
            return None;
        }

        let renewer = Renewer::read(&self.secrets().await?);
        let scheme = renewer.passed_scheme(&as_received(message, body), signed_at)?;
        Some((renewer, scheme))
    }

    /// Whether the endpoint belongs to this folder's `dev`. That `dev` must also be running,
    /// because a killed `dev` leaves its addresses behind.
    fn is_own_relay(&self) -> bool {
        let service = self.endpoint.service.name();
        self.folder.runs(service, &self.endpoint.base) && self.folder.has_process()
    }

    /// Returns the source's schemes and secrets, as [`export`] formats them. As in ingest, a source
    /// in `hooks.yaml` overrides a managed source with the same name.
    async fn secrets(&mut self) -> Option<Secret> {
        let mut handover: RenewalSecrets =
            serde_json::from_str(&self.folder.read(RENEWAL)?).ok()?;
        if let Some(sealed) = handover.file_sources.remove(&self.source) {
            let keys = database::keyring().ok()?;
            return keys
                .open(&sealed?, SecretLocation::for_renewal(&self.source))
                .ok();
        }

        if let Some((asked_at, secrets)) = &self.last_lookup
            && asked_at.elapsed() < CACHE_TIME
        {
            return secrets.clone();
        }

        let lookup = tokio::time::timeout(LOOKUP_TIMEOUT, self.managed_secrets(handover));
        let secrets = lookup.await.ok().flatten();
        self.last_lookup = Some((Instant::now(), secrets.clone()));
        secrets
    }

    async fn managed_secrets(&self, handover: RenewalSecrets) -> Option<Secret> {
        // HOOKS_DATABASE_URL may name the database of another relay.
        if !self.folder.uses_database(database::url()?.expose_secret()) {
            return None;
        }

        let mut config: Config = default_config(Service::Hooksctl).ok()?;
        config.managed_sources = handover.managed_sources;
        config.ingest_url = handover.ingest_url;

        let sources = with_secrets(&config).await.ok()??;
        export(sources.get(&self.source)?, &config)
    }
}

/// The event as ingest has received it.
fn as_received<'a>(message: &'a Message, body: &'a [u8]) -> Request<'a> {
    Request {
        method: &message.method,
        target: &message.path,
        headers: &message.headers,
        body,
        remote_addr: None,
    }
}

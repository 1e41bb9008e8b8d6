//! Stores and loads two kinds of encrypted secrets in the database. A *captured* secret is one that
//! a provider has sent in a handshake, and every ingest process loads it from there. Secrets that
//! an operator has configured are *handed over* through the database to the push-workers, if a
//! subscription needs them to renew signatures.

use crate::sources::{CapturedSecret, CurrentSources, ReadySource, ServedSource, Sources};
use crate::store;
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::service::key_check::{ACCEPT_VARIABLE, KeyCheck};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_ingest_api::HANDSHAKE_WINDOW;
use hooks_postgres::{Connection, FromRow, Pool, StoreError, query};
use hooks_verify::Renewer;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

/// How often to load secrets that other processes have captured, and to hand over those that a new
/// subscription needs.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);

/// After a handshake came too late, further handshakes for its source are rejected without a query
/// for this long, because anybody can send them.
const REJECT_AS_LATE_FOR: Duration = Duration::from_secs(1);

/// Stores secrets. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Vault {
    pool: Pool,
    /// The encryption keys. Without them no secret can be stored, and handshakes that carry one are
    /// not answered.
    keys: Option<Keyring>,
    /// Detects wrong encryption keys. While they are wrong, no secret is stored, because other
    /// processes couldn't decrypt it.
    key_check: KeyCheck,
    /// When each source last had a handshake that came too late.
    late_at: Arc<Mutex<BTreeMap<String, Instant>>>,
}

/// The result of storing a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaptureOutcome {
    Stored,
    /// The source already has a secret, which stays in use.
    AlreadyExists,
    /// The source has no secret, and the time for its first handshake is over.
    TooLate,
}

/// The result of `capture_secret.sql`.
#[derive(FromRow)]
struct CaptureRow {
    is_stored: bool,
    is_late: bool,
}

impl Vault {
    pub fn new(pool: Pool, keys: Option<Keyring>, key_check: KeyCheck) -> Self {
        Self {
            pool,
            keys,
            key_check,
            late_at: Arc::default(),
        }
    }

    /// Stores the secret of a source, if a handshake is allowed now.
    ///
    /// # Errors
    /// It is unknown whether the secret was stored, so the handshake must not be answered.
    pub async fn store(&self, source: &str, secret: &Secret) -> Result<CaptureOutcome, StoreError> {
        let Some(keys) = &self.keys else {
            let message = "HOOKS_SECRET_KEYS is not set; set it to store secrets";
            return Err(StoreError::Unusable(message.to_owned()));
        };
        if let Some(wrong_keys) = self.key_check.failure() {
            return Err(StoreError::Unusable(wrong_keys.to_string()));
        }

        let last_late_at = self.late_at.lock().get(source).copied();
        if last_late_at.is_some_and(|at| at.elapsed() < REJECT_AS_LATE_FOR) {
            return Ok(CaptureOutcome::TooLate);
        }

        let sealed_secret = keys.seal(secret, SecretLocation::captured(source));
        let window_seconds = HANDSHAKE_WINDOW.as_secs_f64();
        let query = query!(store::CAPTURE_SECRET {
            source,
            sealed_secret,
            window_seconds
        });
        let connection = self.pool.get().await?;
        let CaptureRow { is_stored, is_late } = connection.one(query).await?;

        if is_late {
            self.late_at
                .lock()
                .insert(source.to_owned(), Instant::now());
            Ok(CaptureOutcome::TooLate)
        } else if is_stored {
            Ok(CaptureOutcome::Stored)
        } else {
            Ok(CaptureOutcome::AlreadyExists)
        }
    }
}

/// The secrets of one source in the database.
#[derive(FromRow)]
struct SecretsRow {
    source: String,
    captured: Option<Vec<u8>>,
    renewable_until: Option<OffsetDateTime>,
    for_renewal: Option<Vec<u8>>,
    /// Whether a subscription renews the signatures of this source.
    is_needed: bool,
    verifier: Option<String>,
}

/// The secrets that one source hands over to push-workers. They are cached, because computing them
/// requires compiling the source's signature schemes.
struct ExportedSecrets {
    source: Arc<ReadySource>,
    secrets: Option<Secret>,
}

impl ExportedSecrets {
    fn new(source: &Arc<ReadySource>) -> Self {
        let renews = source.definition.renew_signatures && !source.verifier.needs_secret();
        let secrets = if renews {
            Renewer::export(&source.settings)
        } else {
            None
        };

        Self {
            source: source.clone(),
            secrets,
        }
    }
}

/// The secrets that push-workers should have for a source.
struct Handover {
    /// The secrets in plain text, or `None` if the push-workers should have none for the source.
    secrets: Option<Secret>,
    /// When this process read the configuration behind this decision. If processes disagree, the
    /// newest configuration wins.
    configured_at: Instant,
}

impl Handover {
    fn nothing(configured_at: Instant) -> Self {
        Self {
            secrets: None,
            configured_at,
        }
    }
}

/// Keeps the secrets of this process and those in the database in step.
struct SecretSync {
    pool: Pool,
    keys: Keyring,
    sources: CurrentSources,
    exports: BTreeMap<String, ExportedSecrets>,
    accepts_new_key: bool,
    has_warned_of_keys: bool,
}

impl SecretSync {
    async fn run(mut self, shutdown: CancellationToken) {
        loop {
            if let Err(reason) = self.refresh().await {
                log::debug!("cannot read or store the secrets of sources: {reason}");
            }

            tokio::select! {
                () = tokio::time::sleep(REFRESH_INTERVAL) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    async fn refresh(&mut self) -> Result<(), StoreError> {
        let pool = self.pool.clone();
        let connection = pool.get().await?;
        let read_at = Instant::now();
        let rows: Vec<SecretsRow> = connection.list(query!(store::SOURCE_SECRETS)).await?;

        let mut captured = BTreeMap::new();
        for row in &rows {
            if let Some(secret) = self.decrypt_captured(row, read_at) {
                captured.insert(row.source.clone(), secret);
            }
        }
        self.sources.use_captured(captured, read_at);

        // Forget the exports of sources that have changed.
        let sources = self.sources.all();
        self.exports
            .retain(|name, export| match sources.served(name) {
                Some(ServedSource::Ready(source)) => Arc::ptr_eq(source, &export.source),
                _ => false,
            });

        let may_encrypt = self.may_encrypt(&rows);
        for row in &rows {
            if let Some(handover) = self.handover_for(row, &sources)
                && (may_encrypt || handover.secrets.is_none())
            {
                self.hand_over(&connection, row, handover).await?;
            }
        }
        Ok(())
    }

    /// Whether this process can decrypt the secrets that other processes have handed over. If it
    /// can't, it has the wrong keys, and would replace those secrets with values that no
    /// push-worker can decrypt.
    ///
    /// This doesn't affect readiness, because ingest can accept webhooks without these secrets.
    fn may_encrypt(&mut self, rows: &[SecretsRow]) -> bool {
        let mut error = None;
        for row in rows {
            let Some(sealed) = &row.for_renewal else {
                continue;
            };
            match self
                .keys
                .open(sealed, SecretLocation::for_renewal(&row.source))
            {
                Ok(_) => return true,
                Err(reason) => error = Some(reason),
            }
        }

        let Some(error) = error else { return true };
        if self.accepts_new_key {
            return true;
        }

        if !self.has_warned_of_keys {
            self.has_warned_of_keys = true;
            log::warn!(
                "cannot decrypt a secret for renewing signatures, so push-workers get no new ones: \
                 {error}. Restore that key, or set {ACCEPT_VARIABLE}=true if the present one is right"
            );
        }
        false
    }

    /// Decides which secrets push-workers should have. Returns `None` if this process can't tell,
    /// which leaves the decision to other processes.
    fn handover_for(&mut self, row: &SecretsRow, sources: &Sources) -> Option<Handover> {
        let served = sources.served(&row.source);
        if let Some(ServedSource::Deleted) = served {
            return Some(Handover::nothing(Instant::now()));
        }
        if !row.is_needed {
            return Some(Handover::nothing(sources.configured_at));
        }

        match served {
            Some(ServedSource::Ready(source)) => {
                let export = self
                    .exports
                    .entry(row.source.clone())
                    .or_insert_with(|| ExportedSecrets::new(source));
                Some(Handover {
                    secrets: export.secrets.clone(),
                    configured_at: source.compiled_at,
                })
            }
            None if sources.snapshot.is_loaded() => Some(Handover::nothing(sources.configured_at)),
            // The source is invalid here, or the managed sources are not loaded yet.
            _ => None,
        }
    }

    /// Whether the row already has exactly the secrets that push-workers should have.
    fn is_handed_over(&self, row: &SecretsRow, handover: &Handover) -> bool {
        let Some(secrets) = &handover.secrets else {
            return row.for_renewal.is_none();
        };
        let Some(sealed) = &row.for_renewal else {
            return false;
        };

        self.keys
            .open(sealed, SecretLocation::for_renewal(&row.source))
            .is_ok_and(|stored| stored.expose_secret() == secrets.expose_secret())
    }

    /// Writes the secrets for push-workers, unless the row already has them.
    async fn hand_over(
        &self,
        connection: &Connection,
        row: &SecretsRow,
        handover: Handover,
    ) -> Result<(), StoreError> {
        if self.is_handed_over(row, &handover) {
            return Ok(());
        }

        let location = SecretLocation::for_renewal(&row.source);
        let sealed_secrets = handover
            .secrets
            .map(|secrets| self.keys.seal(&secrets, location));
        let config_age_seconds = handover.configured_at.elapsed().as_secs_f64();
        let query = query!(store::HAND_OVER {
            source: row.source,
            sealed_secrets,
            config_age_seconds
        });
        connection.run(query).await?;
        Ok(())
    }

    /// Decrypts the row's captured secret, if it has one. A failure is logged.
    fn decrypt_captured(&self, row: &SecretsRow, read_at: Instant) -> Option<CapturedSecret> {
        let source = row.source.as_str();
        let sealed = row.captured.as_ref()?;
        let secret = match self.keys.open(sealed, SecretLocation::captured(source)) {
            Ok(secret) => secret,
            Err(error) => {
                log::error!(source; "cannot decrypt the captured secret: {error}");
                return None;
            }
        };

        let verifier = row
            .verifier
            .as_deref()
            .and_then(|text| serde_json::from_str(text).ok());
        Some(CapturedSecret {
            secret,
            renewable_until: row.renewable_until,
            verifier,
            known_at: read_at,
        })
    }
}

/// Loads and hands over secrets until shutdown. Without the right encryption keys there is nothing
/// to do.
pub async fn watch(vault: Vault, sources: CurrentSources, shutdown: CancellationToken) {
    let Some(keys) = vault.keys else { return };
    let watcher = SecretSync {
        pool: vault.pool,
        keys,
        sources,
        exports: BTreeMap::new(),
        accepts_new_key: vault.key_check.is_overridden,
        has_warned_of_keys: false,
    };

    let task = watcher.run(shutdown.clone());
    vault.key_check.gate(&shutdown, task).await;
}

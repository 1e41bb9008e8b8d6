//! Secrets that providers send in a handshake. They are stored encrypted in the database, and every ingest process
//! loads them from there.

use crate::sources::{CapturedSecret, SourceReloader};
use crate::store;
use hooks_core::Secret;
use hooks_core::db::{Pool, StoreError};
use hooks_core::sealed::{Keyring, Location};
use hooks_core::shutdown::Shutdown;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;

/// How often to load secrets that other processes have captured.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Stores captured secrets. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Vault {
    pool: Pool,
    /// Without keys no secret can be stored, and handshakes that carry one are not answered.
    keys: Option<Keyring>,
}

/// The result of storing a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capture {
    Stored,
    /// The source already has a secret, which stays in use.
    AlreadyExists,
}

impl Vault {
    pub fn new(pool: Pool, keys: Option<Keyring>) -> Self {
        Self { pool, keys }
    }

    /// Stores the secret of a source, unless it already has one.
    ///
    /// # Errors
    /// It is unknown whether the secret was stored, so the handshake must not be answered.
    pub async fn keep(&self, source: &str, secret: &Secret) -> Result<Capture, StoreError> {
        let missing = "HOOKS_SECRET_KEYS is not set; set it to store secrets";
        let keys = self.keys.as_ref().ok_or_else(|| StoreError::Unusable(missing.to_owned()))?;
        let sealed = keys.seal(secret, Location::captured(source));
        let stored = self.pool.get().await?.run(store::CAPTURE_SECRET, &[&source, &sealed]).await?;
        Ok(if stored == 0 { Capture::AlreadyExists } else { Capture::Stored })
    }

    /// Loads and decrypts all secrets. Logs and skips those that cannot be decrypted.
    async fn all(&self) -> Result<BTreeMap<String, CapturedSecret>, StoreError> {
        let Some(keys) = &self.keys else { return Ok(BTreeMap::new()) };
        let rows = self.pool.get().await?.rows(store::CAPTURED_SECRETS, &[]).await?;
        let mut found = BTreeMap::new();
        for row in rows {
            let source: String = row.get("source");
            let renewable_until: Option<OffsetDateTime> = row.get("renewable_until");
            match keys.open(row.get("sealed"), Location::captured(&source)) {
                Ok(secret) => drop(found.insert(source, CapturedSecret { secret, renewable_until })),
                Err(error) => {
                    log::error!(source = source.as_str(); "cannot decrypt the captured secret: {error}");
                }
            }
        }
        Ok(found)
    }
}

/// Keeps the secrets that the sources use in step with the database.
pub async fn watch(vault: Vault, reloader: Arc<SourceReloader>, shutdown: Shutdown) {
    if vault.keys.is_none() {
        return;
    }
    loop {
        match vault.all().await {
            Ok(captured) => reloader.use_captured(captured),
            Err(reason) => log::debug!("cannot read the captured secrets: {reason}"),
        }
        tokio::select! {
            () = tokio::time::sleep(REFRESH_INTERVAL) => {}
            () = shutdown.wait() => return,
        }
    }
}

//! Checks that a new process has the right encryption keys to decrypt the stored secrets that it
//! needs.
//!
//! Without this check, a process with a wrong key would report that it is ready, and a rolling
//! update would replace all healthy processes. The check passes as soon as one secret decrypts, so
//! that a single damaged secret cannot stop the service. Once it has passed, it is never repeated.

use crate::config::Config;
use crate::secrets::sealed::{KEYS_VARIABLE, Keyring, OpenError, SecretLocation};
use crate::service::ServiceRuntime;
use crate::sources::{SecretBinding, SecretField};
use crate::{FieldError, Secret};
use hooks_input::variables::Env;
use hooks_postgres::{Connection, FromRow, Pool, StoreError, query};
use hooks_telemetry::tasks::restarting;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The readiness condition that the keys decrypt a stored secret.
pub const SECRET_KEYS: &str = "secret_keys";

/// The environment variable with which an operator says that the earlier key is lost.
pub const ACCEPT_VARIABLE: &str = "HOOKS_ACCEPT_NEW_KEY";

/// The pause before a failed check is repeated, because the database or its secrets may change.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

hooks_postgres::statements! {
    SUBSCRIPTION_SECRETS =
        "select id, secret from hooks_relay.subscriptions where deleted_at is null";
    SOURCE_SECRETS = include_str!("source_secrets.sql");
}

/// The stored secrets that a service needs.
#[derive(Debug, Clone)]
pub enum NeededSecrets {
    /// The signing secrets of subscriptions.
    OfSubscriptions,
    /// The secrets with which ingest verifies requests.
    OfSources {
        /// The names of the sources in `hooks.yaml`.
        file_sources: Vec<String>,
        /// The setting `managed_sources`.
        allows_managed: bool,
    },
}

impl NeededSecrets {
    /// The secrets of the sources that ingest serves with this configuration.
    pub fn of_sources(config: &Config) -> Self {
        Self::OfSources {
            file_sources: config.file_sources().keys().cloned().collect(),
            allows_managed: config.managed_sources,
        }
    }

    fn owners(&self) -> &'static str {
        match self {
            Self::OfSubscriptions => "subscriptions",
            Self::OfSources { .. } => "sources",
        }
    }
}

/// There are stored secrets, and none of them can be decrypted. The message says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{KEYS_VARIABLE} decrypts none of the stored secrets of {owners}; restore the {keys} that \
     encrypted them. If it is lost, set {ACCEPT_VARIABLE}=true, and then set the secrets again"
)]
pub struct WrongKeys {
    owners: &'static str,
    /// The keys with which the secrets were encrypted, as text for the message, such as "key `k1`".
    keys: String,
}

impl WrongKeys {
    fn new(needed: &NeededSecrets, errors: &[OpenError]) -> Self {
        let ids: BTreeSet<&str> = errors.iter().filter_map(OpenError::key_id).collect();
        let quoted: Vec<String> = ids.iter().map(|id| format!("`{id}`")).collect();
        let keys = if quoted.is_empty() {
            "key".to_owned()
        } else {
            format!("key {}", quoted.join(" and the key "))
        };

        Self {
            owners: needed.owners(),
            keys,
        }
    }
}

/// Reads [`ACCEPT_VARIABLE`].
///
/// # Errors
/// If it is neither `true` nor `false`, nor empty.
pub fn accepts_new_key(env: Env<'_>) -> Result<bool, FieldError> {
    match env(ACCEPT_VARIABLE).as_deref() {
        Some("true") => Ok(true),
        Some("false" | "") | None => Ok(false),
        Some(_) => Err(format!("{ACCEPT_VARIABLE} must be true or false").into()),
    }
}

/// Tries to decrypt the needed secrets. Returns None if at least one decrypts, or none is stored.
///
/// # Errors
/// If the database cannot be read.
pub async fn find_wrong_keys(
    connection: &Connection,
    keys: Option<&Keyring>,
    needed: &NeededSecrets,
) -> Result<Option<WrongKeys>, tokio_postgres::Error> {
    let no_keys = Keyring::empty();
    let keys = keys.unwrap_or(&no_keys);

    let mut results = Vec::new();
    match needed {
        NeededSecrets::OfSubscriptions => {
            for row in connection.rows(query!(SUBSCRIPTION_SECRETS)).await? {
                let location = SecretLocation {
                    row: row.get("id"),
                    column: "secret",
                };
                results.push(keys.open(row.get("secret"), location));
            }
        }
        NeededSecrets::OfSources {
            file_sources,
            allows_managed,
        } => {
            let query = query!(SOURCE_SECRETS {
                file_sources,
                allows_managed
            });
            let sources: Vec<SourceSecrets> = connection.list(query).await?;
            for source in sources {
                results.extend(source.decrypt(keys));
            }
        }
    }

    if results.is_empty() || results.iter().any(Result::is_ok) {
        return Ok(None);
    }
    let errors: Vec<OpenError> = results.into_iter().filter_map(Result::err).collect();
    Ok(Some(WrongKeys::new(needed, &errors)))
}

/// A row of `source_secrets.sql`.
#[derive(FromRow)]
struct SourceSecrets {
    source: String,
    /// The secret that the provider sent in a handshake.
    captured: Option<Vec<u8>>,
    /// The verifier of a managed source. None for a source in `hooks.yaml`, whose other secrets are
    /// in that file.
    verifier: Option<String>,
    recover: Option<Value>,
    signing: Vec<Vec<u8>>,
    verify_token: Option<Vec<u8>>,
}

impl SourceSecrets {
    fn decrypt(&self, keys: &Keyring) -> Vec<Result<Secret, OpenError>> {
        let mut results = Vec::new();
        if let Some(sealed) = &self.captured {
            results.push(keys.open(sealed, SecretLocation::captured(&self.source)));
        }

        let Some(verifier) = &self.verifier else {
            return results;
        };
        let binding =
            SecretBinding::new(&self.source, verifier).with_recover(self.recover.as_ref());
        for sealed in &self.signing {
            results.push(binding.open(keys, SecretField::Secret, sealed));
        }
        if let Some(sealed) = &self.verify_token {
            results.push(binding.open(keys, SecretField::VerifyToken, sealed));
        }
        results
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum KeyCheckState {
    NotChecked,
    Failed(WrongKeys),
    Passed,
}

/// The key check of a running service. Cheap to clone.
#[derive(Debug, Clone)]
pub struct KeyCheck {
    verdict: watch::Sender<KeyCheckState>,
    /// Whether the operator has turned the check off with [`ACCEPT_VARIABLE`].
    pub is_overridden: bool,
}

impl KeyCheck {
    /// Repeats the check in the background until it passes. The readiness condition [`SECRET_KEYS`]
    /// fails in the meantime. `runtime` must have been started with that condition.
    ///
    /// # Errors
    /// As [`accepts_new_key`].
    pub fn start(
        runtime: &ServiceRuntime,
        pool: Pool,
        keys: Option<Keyring>,
        needed: NeededSecrets,
    ) -> Result<Self, FieldError> {
        let readiness = runtime.readiness.clone();
        if accepts_new_key(&|name| std::env::var(name).ok())? {
            log::warn!(
                "{ACCEPT_VARIABLE} is set, so a wrong key goes unnoticed; remove it when you have \
                 set the secrets again"
            );
            readiness.pass(SECRET_KEYS);
            return Ok(Self {
                verdict: watch::Sender::new(KeyCheckState::Passed),
                is_overridden: true,
            });
        }

        let verdict = watch::Sender::new(KeyCheckState::NotChecked);
        let check = Self {
            verdict: verdict.clone(),
            is_overridden: false,
        };
        let instance = runtime.instance.clone();
        let task = restarting("check of the keys", async move || {
            loop {
                match check_once(&pool, keys.as_ref(), &needed).await {
                    Ok(None) => break,
                    Ok(Some(wrong_keys)) => {
                        instance.report_wrong_keys(true);
                        verdict.send_replace(KeyCheckState::Failed(wrong_keys.clone()));
                        readiness.fail(SECRET_KEYS, wrong_keys);
                    }
                    Err(error) => readiness.report(SECRET_KEYS, Err(&error)),
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            }

            instance.report_wrong_keys(false);
            verdict.send_replace(KeyCheckState::Passed);
            readiness.pass(SECRET_KEYS);
        });

        tokio::spawn(runtime.shutdown.clone().run_until_cancelled_owned(task));
        Ok(check)
    }

    /// Returns why the latest check failed, if it did.
    pub fn failure(&self) -> Option<WrongKeys> {
        match &*self.verdict.borrow() {
            KeyCheckState::Failed(wrong_keys) => Some(wrong_keys.clone()),
            KeyCheckState::NotChecked | KeyCheckState::Passed => None,
        }
    }

    /// Runs `task` once the check has passed. Drops it if the service stops before that.
    pub fn gate<Task: Future<Output = ()>>(
        &self,
        shutdown: &CancellationToken,
        task: Task,
    ) -> impl Future<Output = ()> + use<Task> {
        let verdict = self.verdict.clone();
        let shutdown = shutdown.clone();

        async move {
            let mut changes = verdict.subscribe();
            // Waiting cannot fail, because `verdict` keeps the channel open.
            let passed =
                async { drop(changes.wait_for(|now| *now == KeyCheckState::Passed).await) };
            if shutdown.run_until_cancelled(passed).await.is_some() {
                task.await;
            }
        }
    }
}

async fn check_once(
    pool: &Pool,
    keys: Option<&Keyring>,
    needed: &NeededSecrets,
) -> Result<Option<WrongKeys>, StoreError> {
    let connection = pool.get().await?;
    Ok(find_wrong_keys(&connection, keys, needed).await?)
}

//! Decrypts and parses the settings of a subscription once, for all its attempts.

use crate::attempt::config::WorkerConfig;
use crate::attempt::recording::MAX_STORED_RESPONSE_BYTES;
use crate::attempt::renewal::Renewal;
use crate::attempt::template::{RequestTemplate, history_url};
use crate::store::StoredSubscription;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::{Keyring, SecretLocation};
use hooks_core::sources::SourcesSnapshot;
use hooks_core::{FieldError, Secret};
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::{RetrySchedule, encrypted_settings};
use hooks_verify::{Locations, ResponseReader};
use std::sync::Arc;
use std::time::Duration;

/// A subscription, ready for sending. Each claim checks the subscription's version, so that every
/// attempt uses the current URL and secrets.
#[derive(Debug)]
pub struct PreparedSubscription {
    pub id: SubscriptionId,
    /// The subscription's settings. The encrypted ones may be missing if `template` is an error.
    pub settings: SubscriptionSettings,
    /// The URL that is stored with each attempt. It has no query, user name or password.
    pub history_url: String,
    /// How to build the subscription's requests. An error means that nothing can be sent, for
    /// example because a secret cannot be decrypted.
    pub template: Result<RequestTemplate, FieldError>,
    pub schedule: RetrySchedule,
    /// The time limit of an attempt, which fits into the lease.
    pub timeout: Duration,
    pub renewal: Option<Renewal>,
    /// The source's provider, if it would act on a handler's response.
    pub response_reader: Option<ResponseReader>,
    /// The version of the worker's configuration under which the deliveries were claimed.
    pub config: Arc<WorkerConfig>,
}

impl PreparedSubscription {
    /// Decrypts and parses a stored subscription. An error is kept in `template`, so that each
    /// attempt records it.
    pub fn new(
        stored: &StoredSubscription,
        keyring: &Keyring,
        sources: &SourcesSnapshot,
        config: Arc<WorkerConfig>,
    ) -> Self {
        let settings = &stored.columns.settings;
        let schedule = settings
            .retry
            .as_ref()
            .and_then(|value| RetrySchedule::from_value(value).ok());
        let timeout = config.push.time_limits().timeout(settings.timeout);

        let decrypted = decrypted_settings(stored, keyring);
        let template = match &decrypted {
            Ok(all_settings) => request_template(stored, all_settings, keyring, sources),
            Err(error) => Err(error.clone()),
        };

        let source = sources.get(&stored.source);

        Self {
            response_reader: source.and_then(|source| ResponseReader::of(&source.verifier)),
            id: stored.id.clone(),
            history_url: history_url(&settings.url),
            template,
            schedule: schedule.unwrap_or_else(|| config.push.retry.clone()),
            timeout,
            renewal: Renewal::new(stored, keyring, sources, timeout),
            settings: decrypted.unwrap_or_else(|_| settings.clone()),
            config,
        }
    }

    /// How many bytes of a successful response an attempt stores.
    pub fn stored_success_bytes(&self) -> usize {
        self.settings.recorded_response_bytes.max(0) as usize
    }

    /// How many bytes of any other response an attempt stores.
    pub fn stored_failure_bytes(&self) -> usize {
        let setting = self.stored_success_bytes();
        if setting == 0 && self.config.push.record_error_responses {
            return MAX_STORED_RESPONSE_BYTES;
        }
        setting
    }
}

fn decrypted_settings(
    stored: &StoredSubscription,
    keyring: &Keyring,
) -> Result<SubscriptionSettings, FieldError> {
    let encrypted =
        encrypted_settings::open(keyring, &stored.id, stored.encrypted_settings.as_deref())
            .map_err(|error| format!("cannot decrypt the settings of the subscription: {error}"))?;
    Ok(stored.columns.settings.clone().with_encrypted(encrypted))
}

fn request_template(
    stored: &StoredSubscription,
    settings: &SubscriptionSettings,
    keyring: &Keyring,
    sources: &SourcesSnapshot,
) -> Result<RequestTemplate, FieldError> {
    // Where the source's requests have credentials and signed headers.
    let mut locations = Locations {
        credentials: stored.credentials.clone(),
        scheme_headers: stored.scheme_headers.clone(),
    };
    if let Some(source) = sources.get(&stored.source) {
        locations.extend(&Locations::from_verifier(&source.verifier));
    }

    RequestTemplate::new(settings, signing_secrets(stored, keyring)?, locations)
}

/// Decrypts the signing secrets: the current secret first, then those that are still valid
/// after a rotation, the newest first.
fn signing_secrets(
    stored: &StoredSubscription,
    keyring: &Keyring,
) -> Result<Vec<Secret>, FieldError> {
    let id = &stored.id;
    let mut secrets = vec![decrypt_secret(keyring, id, "secret", &stored.secret)?];
    for previous in &stored.previous_secrets {
        secrets.push(decrypt_secret(keyring, id, "previous_secret", previous)?);
    }
    Ok(secrets)
}

fn decrypt_secret(
    keyring: &Keyring,
    id: &SubscriptionId,
    column: &'static str,
    sealed: &[u8],
) -> Result<Secret, FieldError> {
    keyring
        .open(sealed, SecretLocation { row: id, column })
        .map_err(|error| {
            format!(
                "cannot decrypt the signing secret: {error}; restore the key, or set the secret \
                 again without an overlap"
            )
            .into()
        })
}

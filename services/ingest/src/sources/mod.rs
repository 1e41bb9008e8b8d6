//! The sources of `hooks.yaml` and the managed ones, each with its compiled verifier and its
//! limits.

mod current;
pub mod rows;
pub mod senders;
pub mod vault;

pub use current::{CurrentSources, ServedSource, Sources};

use crate::store::event::Redelivery;
use hooks_core::config::{DEFAULT_BODY_LIMIT, DedupeWindow, RecoverSettings, Source};
use hooks_core::service::StartError;
use hooks_core::{Config, ExposeSecret as _, Secret};
use hooks_verify::{
    Ack, CompiledVerifier, DuplicatePolicy, KeyStore, Preset, SettingsError, SignatureCheck,
    Verifier, VerifierSettings,
};
use senders::ProviderHeaders;
use serde_json::Value;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio::sync::Semaphore;

/// How many large bodies are verified concurrently. Each verification can take memory that the
/// budget doesn't count: a few megabytes, or for Ed25519 a copy of the body.
pub const MAX_LARGE_VERIFICATIONS: usize = 4;
/// The memory that one of these verifications may take.
const VERIFICATION_SLOT_BYTES: usize = 16 << 20;

/// As how many of the [`MAX_LARGE_VERIFICATIONS`] a body counts.
pub fn verification_slots_for(body_bytes: usize) -> u32 {
    let slots = body_bytes.div_ceil(VERIFICATION_SLOT_BYTES);
    slots.min(MAX_LARGE_VERIFICATIONS) as u32
}

/// Whether a provider sends a webhook again after a 503.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderRetries {
    /// For at least an hour.
    Reliably,
    /// Only briefly, or the provider is unknown.
    Perhaps,
    Never,
}

impl ProviderRetries {
    fn of(verifier: &Verifier, preset: Option<&Preset>) -> Self {
        let resends_only_on_request = verifier
            .summary()
            .iter()
            .any(|scheme| scheme.duplicate_policy == DuplicatePolicy::Redelivery);
        if resends_only_on_request {
            return Self::Never;
        }

        match preset.and_then(|preset| preset.setup) {
            Some(setup) if setup.never_retries => Self::Never,
            Some(setup) if setup.keeps_retrying => Self::Reliably,
            _ => Self::Perhaps,
        }
    }
}

/// A source that is ready to receive requests.
#[derive(Debug)]
pub struct ReadySource {
    pub name: Arc<str>,
    pub verifier: Verifier,
    /// The verifier's settings, secrets included. `hooks_verify::doctor` needs them to explain
    /// rejected requests.
    pub settings: VerifierSettings,
    pub record_rejected: bool,
    pub provider_headers: ProviderHeaders,
    /// How the provider tests the URL with wrong signatures, if it does.
    pub bad_signature_test: Option<&'static SignatureCheck>,
    /// Whether the operator's own applications publish the events, instead of a provider.
    pub is_published: bool,
    /// The largest body that the source's settings or its preset allow, in bytes.
    pub configured_body_limit: u64,
    /// The largest accepted request body, in bytes: `configured_body_limit`, or the limit of the
    /// process if that is lower.
    pub body_limit: u64,
    pub methods: Vec<String>,
    /// Whether published data is wrapped in the envelope of Standard Webhooks.
    pub envelope: bool,
    pub recover: Option<RecoverSettings>,
    pub dedupe_window: DedupeWindow,
    pub retries: ProviderRetries,
    /// The age at which a one-time token expires, if the source has such tokens.
    pub token_max_age: Option<Duration>,
    /// Limits how many of this source's large bodies are verified concurrently, so that an attack
    /// on one source leaves room for the others.
    pub verification_slots: Arc<Semaphore>,
    /// What the source was compiled from.
    pub definition: Arc<Source>,
    captured: Option<CapturedSecret>,
    compiled_at: Instant,
    /// Whether the table `sources` already lists where this source's requests carry credentials.
    /// This is true from the start for a managed source, because those locations are saved together
    /// with the source.
    are_credentials_recorded: AtomicBool,
}

impl ReadySource {
    /// Compiles a source. Also returns the warnings about its settings.
    fn compile(
        source: &Arc<Source>,
        config: &Config,
        captured: Option<&CapturedSecret>,
        keys: &Arc<KeyStore>,
        max_body_size: u64,
    ) -> Result<(Self, Vec<String>), Vec<SettingsError>> {
        let mut settings = verifier_settings(source, config, captured, keys);
        let CompiledVerifier { verifier, warnings } = match Verifier::compile(&settings) {
            // Anybody may have sent the handshake, so an invalid captured secret must not disable
            // the source. Compile the source without it.
            Err(_) if captured.is_some() => {
                settings = verifier_settings(source, config, None, keys);
                let without_secret = Verifier::compile(&settings)?;
                log::error!(source = source.name.as_str();
                    "the captured secret is invalid for the scheme and is not used");
                without_secret
            }
            result => result?,
        };

        let default_limit = verifier.body_size_limit().max(source.default_body_limit);
        let limit = source.body_size_limit.or(default_limit);
        let configured_body_limit = limit.unwrap_or(DEFAULT_BODY_LIMIT);

        let preset = verifier.preset().and_then(hooks_verify::preset);
        let ready = Self {
            name: Arc::from(source.name.as_str()),
            token_max_age: token_max_age(&verifier),
            retries: ProviderRetries::of(&verifier, preset.as_ref()),
            verifier,
            settings,
            record_rejected: source.record_rejected,
            is_published: source.is_published(),
            configured_body_limit,
            body_limit: configured_body_limit.min(max_body_size),
            methods: source.methods.clone(),
            envelope: source.envelope,
            recover: source.recover.clone(),
            dedupe_window: source.dedupe_window,
            verification_slots: Arc::new(Semaphore::new(MAX_LARGE_VERIFICATIONS / 2)),
            provider_headers: ProviderHeaders::new(&source.verifier, source.is_published()),
            bad_signature_test: preset.and_then(|preset| preset.signature_check),
            definition: source.clone(),
            captured: captured.cloned(),
            compiled_at: Instant::now(),
            are_credentials_recorded: source.managed.is_some().into(),
        };
        Ok((ready, warnings))
    }

    fn has_same_secrets(&self, other: &Self) -> bool {
        let own = self.settings.secrets.iter().map(Secret::expose_secret);
        own.eq(other.settings.secrets.iter().map(Secret::expose_secret))
    }

    /// The response to a duplicate. It is the scheme's own response, but with 200 instead of 202.
    /// If the scheme defines no body, the body names the stored event.
    pub fn duplicate_ack(&self, sequence: i64, redelivery: Redelivery) -> Ack {
        let mut ack = self.verifier.ack().clone();
        if ack.status == 202 {
            ack.status = 200;
        }

        if ack.body.is_none() && ack.status != 204 {
            let redelivery_note = match redelivery {
                Redelivery::NotRequested => "",
                Redelivery::Started => ", delivered again",
                Redelivery::RateLimited => {
                    ", not delivered again: too early (10 s after the event, once a minute) or \
                     too often (10 times a day)"
                }
            };
            ack.content_type = Some("text/plain; charset=utf-8".to_owned());
            ack.body =
                Some(format!("already stored as {sequence}{redelivery_note}\n").into_bytes());
        }
        ack
    }
}

/// A secret that a provider sent in a handshake.
#[derive(Debug, Clone)]
pub struct CapturedSecret {
    pub secret: Secret,
    /// The time until which another handshake may replace the secret.
    pub renewable_until: Option<OffsetDateTime>,
    /// The verifier that a managed source had when the secret was read.
    pub verifier: Option<Value>,
    /// A time at which the database had this secret. Only a later query can supersede it.
    pub known_at: Instant,
}

impl CapturedSecret {
    /// Whether the secret was captured for the verifier that the source has now.
    ///
    /// Changing the verifier erases the secret in the database. The new verifier must not get the
    /// copy in memory either, because it could define a handshake that signs any text with that
    /// secret (docs/design/ingest.md#managed-sources).
    fn belongs_to(&self, source: &Source) -> bool {
        source.managed.is_none() || self.verifier.as_ref() == Some(&source.verifier)
    }
}

impl PartialEq for CapturedSecret {
    fn eq(&self, other: &Self) -> bool {
        self.secret.expose_secret() == other.secret.expose_secret()
            && self.renewable_until == other.renewable_until
            && self.verifier == other.verifier
    }
}

/// Checks that every source of `hooks.yaml` compiles.
///
/// # Errors
/// Lists every invalid setting with its key path.
pub fn check(config: &Config) -> Result<(), StartError> {
    let mut errors = Vec::new();
    for (name, source) in config.file_sources() {
        let settings = verifier_settings(source, config, None, &Arc::default());
        match Verifier::compile(&settings) {
            Ok(CompiledVerifier { verifier, .. }) => {
                if let Some(recover) = &source.recover
                    && let Err(error) = recover.check(verifier.preset())
                {
                    errors.push(format!("sources.{name}.recover: {error}"));
                }
            }
            Err(settings_errors) => {
                for error in settings_errors {
                    errors.push(format!("sources.{name}.{error}"));
                }
            }
        }
    }

    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors.join("\n").into())
    }
}

fn token_max_age(verifier: &Verifier) -> Option<Duration> {
    let seconds = verifier
        .summary()
        .into_iter()
        .filter(|scheme| scheme.has_one_time_token)
        .filter_map(|scheme| scheme.max_age)
        .min()?;
    Some(Duration::from_secs(seconds.unsigned_abs()))
}

fn verifier_settings(
    source: &Source,
    config: &Config,
    captured: Option<&CapturedSecret>,
    keys: &Arc<KeyStore>,
) -> VerifierSettings {
    let mut settings = source.verification(config);
    settings.secret_is_optional = source.managed.is_some();
    settings.keys = Some(keys.clone());

    if let Some(captured) = captured {
        // The captured secret comes first, because responses to handshakes are signed with the
        // first secret.
        settings.secrets.insert(0, captured.secret.clone());
        // The captured secret may be older than the configured ones.
        settings.secrets_are_newest_first = false;
        settings.handshake_until = captured.renewable_until;
    }
    settings
}

//! Checks the settings of a subscription before they are saved. No message contains a secret.

use super::error::OperatorError;
use crate::store::audit::Actor;
use crate::versions::Versions;
use hooks_core::FieldError;
use hooks_core::secrets::sealed::Keyring;
use hooks_http1::PemSettings;
use hooks_http1::destination::{BlockReason, Policy, ResolveError, Resolver};
use hooks_outgoing::explain_destination;
use hooks_outgoing::script::Runner;
use hooks_push_api::config::TimeLimits;
use hooks_push_api::encrypted::{SecretText, Tls};
use hooks_push_api::settings::SubscriptionSettings;
use std::sync::Arc;

/// The limit of the column `url`.
const MAX_URL_BYTES: usize = 2048;

/// Everything that is needed to check and save a change to a subscription's settings or secret.
#[derive(Clone, derive_more::Debug)]
pub struct SettingsContext {
    /// Who acts, for the audit log.
    pub actor: Actor,
    /// Encrypts and decrypts secrets.
    #[debug(skip)]
    pub keyring: Keyring,
    /// Decides which destinations are allowed.
    pub policy: Policy,
    /// Decides which timeouts are allowed.
    pub time_limits: TimeLimits,
    /// Resolves the host names of destinations.
    #[debug(skip)]
    pub resolver: Arc<dyn Resolver>,
    /// Checks scripts.
    pub scripts: Runner,
    /// The settings that the actor's form showed, if the change comes from a form.
    pub shown: Option<Versions>,
}

impl SettingsContext {
    /// Fails if a form would overwrite a setting that has changed since the form showed it.
    pub(super) fn check_shown(
        &self,
        stored: &SubscriptionSettings,
        wanted: &SubscriptionSettings,
    ) -> Result<(), OperatorError> {
        let Some(shown) = &self.shown else {
            return Ok(());
        };
        shown
            .check(stored, wanted)
            .map_err(|errors| OperatorError::Invalid { errors })
    }
}

/// Checks the timeout, the URLs and the script. Skips each value that is the same as in `stored`.
///
/// This can take seconds, so call it before taking a lock.
///
/// # Errors
/// [`OperatorError::ScriptsUnavailable`]. Invalid settings are returned in `Ok`.
pub(super) async fn slow_errors(
    context: &SettingsContext,
    settings: &SubscriptionSettings,
    stored: Option<&SubscriptionSettings>,
) -> Result<Vec<FieldError>, OperatorError> {
    let mut errors = Vec::new();

    let old_timeout = stored.and_then(|stored| stored.timeout);
    if let Some(timeout) = settings.timeout
        && old_timeout != Some(timeout)
    {
        errors.extend(context.time_limits.timeout_error(timeout));
    }

    let old_url = stored.map(|stored| &stored.url);
    if old_url != Some(&settings.url)
        && let Err(error) = check_destination(context, &settings.url).await
    {
        errors.push(error.within("url"));
    }

    let old_token_url = stored.and_then(token_url);
    if let Some(url) = token_url(settings)
        && old_token_url != Some(url)
        && let Err(error) = check_destination(context, url).await
    {
        errors.push(error.within("oauth2.token_url"));
    }

    // `SubscriptionSettings::errors` reports a script that is too long.
    let old_script = stored.and_then(|stored| stored.transform.as_ref());
    if let Some(script) = &settings.transform
        && old_script != Some(script)
        && script.len() <= hooks_outgoing::script::MAX_SCRIPT_BYTES
    {
        match context.scripts.check(script).await {
            Ok(()) => {}
            Err(hooks_outgoing::script::Error::Script(error)) => {
                errors.push(FieldError::new("transform", error))
            }
            Err(error) => return Err(OperatorError::ScriptsUnavailable(error)),
        }
    }

    Ok(errors)
}

fn token_url(settings: &SubscriptionSettings) -> Option<&str> {
    Some(&settings.oauth2.as_ref()?.token_url)
}

/// Checks whether a URL can be a destination. Accepts names that do not resolve yet.
async fn check_destination(context: &SettingsContext, url: &str) -> Result<(), FieldError> {
    if url.len() > MAX_URL_BYTES {
        return Err(format!("must not be longer than {MAX_URL_BYTES} bytes").into());
    }

    let blocked = |blocked: BlockReason| FieldError::from(explain_destination(&blocked.into()));
    let url = context.policy.check_url(url).map_err(blocked)?;
    match context.policy.resolve(&url, &context.resolver).await {
        Err(ResolveError::Blocked(error)) => Err(blocked(error)),
        Ok(_) | Err(ResolveError::Unresolved { .. }) => Ok(()),
    }
}

/// Checks the TLS certificates and the private key, and adds any error to `errors`. Does nothing if
/// `errors` already has an error about `tls`.
pub(super) fn check_pem(settings: &SubscriptionSettings, errors: &mut Vec<FieldError>) {
    let Some(Tls { ca, cert, key }) = &settings.tls else {
        return;
    };
    let has_tls_error = errors
        .iter()
        .any(|error| error.field.split('.').next() == Some("tls"));
    if has_tls_error {
        return;
    }

    let pem = PemSettings {
        ca: ca.as_deref(),
        cert: cert.as_deref(),
        key: key.as_ref().map(SecretText::expose),
    };
    if let Err(error) = pem.check() {
        errors.push(FieldError::new(format!("tls.{}", error.field()), error));
    }
}

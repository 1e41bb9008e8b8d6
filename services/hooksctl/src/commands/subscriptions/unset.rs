//! `subscriptions update --unset`: removes settings, or restores their defaults.

use crate::error::CommandError;
use clap::ValueEnum;
use hooks_inspector_api::push::SettingsChange;
use hooks_push_api::encrypted::{EncryptedSettings, Headers, Tls};

/// The settings that `--unset` accepts, named as in hooks.yaml. The others don't need `--unset`,
/// because their own option can restore the default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub enum UnsetKey {
    Where,
    Rate,
    Timeout,
    OrderingKey,
    Debounce,
    Retry,
    SuccessStatuses,
    PreservePath,
    Headers,
    BasicAuth,
    Oauth2,
    Tls,
    Transform,
}

/// Makes `change` remove or reset a setting. For most settings, `Some(None)` means "remove".
///
/// # Errors
/// If another option sets the same setting.
pub fn apply(key: UnsetKey, change: &mut SettingsChange) -> Result<(), CommandError> {
    let was_set = match key {
        UnsetKey::Where => change.r#where.replace(None).is_some(),
        UnsetKey::Rate => change.rate.replace(None).is_some(),
        UnsetKey::Timeout => change.timeout.replace(None).is_some(),
        UnsetKey::OrderingKey => change.ordering_key.replace(None).is_some(),
        UnsetKey::Debounce => change.debounce.replace(None).is_some(),
        UnsetKey::Retry => change.retry.replace(None).is_some(),
        UnsetKey::SuccessStatuses => change.success_statuses.replace(Vec::new()).is_some(),
        UnsetKey::PreservePath => change.preserve_path.replace(false).is_some(),
        UnsetKey::BasicAuth => change.basic_auth.replace(None).is_some(),
        UnsetKey::Oauth2 => change.oauth2.replace(None).is_some(),
        UnsetKey::Transform => change.transform.replace(None).is_some(),
        // These two can be combined with options that set them. `--unset headers --header …`
        // replaces all stored headers with the given ones.
        UnsetKey::Headers => {
            change.headers.get_or_insert(None);
            false
        }
        UnsetKey::Tls => {
            change.tls.get_or_insert(None);
            false
        }
    };

    if was_set && let Some(value) = key.to_possible_value() {
        let name = value.get_name();
        return Err(CommandError::usage(format!(
            "`{name}` is given twice: either set it, or use --unset {name} once"
        )));
    }
    Ok(())
}

/// Copies into `change` the stored headers and certificates that the options do not mention.
///
/// They would otherwise be lost, because the API replaces `headers` and `tls` as a whole. Their
/// secrets are `***` here, which tells the inspector to keep the stored values.
pub fn keep_others(unset: &[UnsetKey], change: &mut SettingsChange, stored: EncryptedSettings) {
    if !unset.contains(&UnsetKey::Headers)
        && let Some(Some(given)) = &mut change.headers
        && let Some(stored) = stored.headers
    {
        let is_given = |name: &str| given.keys().any(|known| known.eq_ignore_ascii_case(name));
        let others: Headers = stored
            .into_iter()
            .filter(|(name, _)| !is_given(name))
            .collect();
        given.extend(others);
    }

    if !unset.contains(&UnsetKey::Tls)
        && let Some(Some(given)) = &mut change.tls
        && let Some(stored) = stored.tls
    {
        let Tls { ca, cert, key } = std::mem::take(given);
        *given = Tls {
            ca: ca.or(stored.ca),
            cert: cert.or(stored.cert),
            key: key.or(stored.key),
        };
    }
}

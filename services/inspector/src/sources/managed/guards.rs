//! Rejects a change of a source that would lose what its author has not agreed to lose. Both checks
//! need the lock on the sources.

use super::checks::SourceDraft;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::sources::store::managed::{self as store, StoredSource};
use hooks_core::Secret;
use hooks_core::config::RecoverSettings;
use hooks_core::sources::fingerprint;
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::sources::SourceSettings;
use hooks_inspector_domain::versions::members;
use hooks_postgres::Connection;
use serde_json::{Map, Value};

/// The members of `recover` are compared one by one, under their names with this prefix.
pub const RECOVER: &str = "recover.";
/// The name under which the fingerprint of the API key in `recover` is compared.
pub const RECOVER_KEY: &str = "recover.key";

/// The stored settings, as they are compared. The inspector can't read the verify token, so it
/// compares only whether there is one.
pub fn compared_members(stored: &StoredSource) -> Map<String, Value> {
    let mut settings = stored.members();
    if let Some(recover) = settings.remove("recover") {
        settings.extend(recover_members(&recover));
    }
    if stored.has_verify_token {
        settings.insert("verify_token".to_owned(), true.into());
    }
    settings
}

fn recover_members(recover: &Value) -> Map<String, Value> {
    let credential = RecoverSettings::credential_name(recover);
    let rename = |(name, value): (String, Value)| {
        if name == credential {
            return (RECOVER_KEY.to_owned(), value);
        }
        (format!("{RECOVER}{name}"), value)
    };
    members(recover).into_iter().map(rename).collect()
}

/// The values that a change gives to settings, as they are compared with the `stored` ones.
fn wanted_members(stored: &Map<String, Value>, change: &SourceSettings) -> Map<String, Value> {
    let mut wanted = change.to_members();
    let Some(recover) = wanted.remove("recover") else {
        return wanted;
    };

    // A change replaces the whole mapping.
    let old_names = stored.keys().filter(|name| name.starts_with(RECOVER));
    wanted.extend(old_names.map(|name| (name.clone(), Value::Null)));
    wanted.extend(recover_members(&recover));

    if let Some(Value::String(key)) = wanted.get_mut(RECOVER_KEY) {
        *key = fingerprint(&Secret::from(key.as_str()));
    }
    wanted
}

/// Fails if the request's form would overwrite a setting that has changed since it was shown.
pub(super) async fn check_shown(
    context: &RequestContext,
    db: &Connection,
    name: &str,
    change: &SourceSettings,
) -> Result<(), Error> {
    if let Some(shown) = Shown::sent(context)?
        && let Some(stored) = store::list(db, Some(name)).await?.pop()
    {
        let stored = compared_members(&stored);
        shown
            .versions
            .check(&stored, &wanted_members(&stored, change))?;
    }
    Ok(())
}

/// Fails if a new verifier erases a secret that the request neither replaces nor removes.
///
/// The secrets can't simply stay, because they are bound to the verifier, and the inspector can't
/// decrypt them in order to bind them to another one.
pub(super) fn check_secrets_kept(
    stored: &StoredSource,
    draft: &SourceDraft,
    change: &SourceSettings,
    has_new_secret: bool,
) -> Result<(), Error> {
    let loses_secret = stored.has_secret && !has_new_secret;
    let loses_token = stored.has_verify_token && change.verify_token.is_none();
    let loses_recovery = stored.settings.get("recover").is_some() && change.recover.is_none();

    let losses = [
        (loses_secret, "its secret"),
        (loses_token, "its verify token"),
        (loses_recovery, "its settings for recovery"),
    ];
    let lost: Vec<&str> = losses
        .into_iter()
        .filter_map(|(is_lost, what)| is_lost.then_some(what))
        .collect();
    if lost.is_empty() || draft.verifier_text == stored.verifier {
        return Ok(());
    }

    let message = format!(
        "changing the verifier of `{}` erases {}: enter that again together with the change, or \
         agree to the loss",
        stored.name,
        lost.join(" and ")
    );
    Err(Error::conflict(ErrorCode::SecretsWouldBeErased, message))
}

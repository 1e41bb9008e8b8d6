//! Creates, changes and deletes managed sources, which are stored in the database instead of being
//! defined in hooks.yaml.
//!
//! Each change is one transaction with its audit row. All of them take the same lock first, so
//! names and limits are checked against what is committed. The response waits until the running
//! services use the change.

mod checks;
pub mod guards;
mod retention;
mod rollout;

pub use checks::{SecretUse, secret_use};

use super::api::sources::{describe, describe_saved};
use super::store::managed as store;
use super::store::managed::StoredSource;
use crate::http::RequestContext;
use crate::http::error::Error;
use checks::{CheckOutcome, SecretRequest, SourceDraft};
use hooks_core::config::{SYSTEM_SOURCE, check_name};
use hooks_core::sources::{SecretBinding, SecretField, SourceRetention};
use hooks_core::{ExposeSecret as _, FieldError, Secret};
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::sources::{
    ChangedSource, DEFAULT_OVERLAP_SECONDS, NewSource, NewSourceSecret, Source, SourceChange,
    SourceSettings, SourceStatus,
};
use hooks_inspector_domain::store::audit::{self, AuditEntry};
use hooks_postgres::{Connection, PooledConnection, transaction};
use serde_json::{Map, Value, json};
use time::OffsetDateTime;

/// The maximum number of managed sources, not counting deleted ones. Every service keeps all of
/// them in memory.
const MAX_SOURCES: i64 = 1000;

/// How long a replaced secret can stay valid: 30 days, as for the secrets of subscriptions.
const MAX_OVERLAP_SECONDS: u32 = 30 * 86_400;

/// The *overlap* is how long earlier secrets stay valid beside a new secret. With this value, they
/// end at once.
const NO_OVERLAP: u32 = 0;

/// What a transaction did.
struct ChangeSummary {
    action: AuditAction,
    /// The details in the audit log.
    details: Option<Value>,
    /// Whether the request changed nothing, in which case no audit entry is written.
    is_unchanged: bool,
    generated_secret: Option<Secret>,
    warnings: Vec<String>,
}

impl ChangeSummary {
    /// A change without details, a new secret or warnings.
    fn of(action: AuditAction) -> Self {
        Self {
            action,
            details: None,
            is_unchanged: false,
            generated_secret: None,
            warnings: Vec::new(),
        }
    }
}

/// Creates a source, or restores a deleted one with new settings. A restored source keeps its
/// former retention, unless the request sets a retention.
///
/// # Errors
/// [`Error::Invalid`] names the field. [`Error::Conflict`] if the name is not free, there are too
/// many sources, managed sources are turned off, or events that are to be kept would expire.
pub(crate) async fn create(
    context: &RequestContext,
    mut new: NewSource,
) -> Result<ChangedSource, Error> {
    let config = &context.state.config;
    let name = new.name.as_str();
    check_enabled(context)?;
    checks::name(name)?;
    if config.file_sources().contains_key(name) {
        return Err(Error::conflict(
            ErrorCode::NameTaken,
            format!("hooks.yaml has a source `{name}`: choose another name"),
        ));
    }

    retention::normalise(&mut new.settings)?;
    if new.restore && new.settings.retention.is_none() {
        // The default retention could delete the events that the source still has.
        let db = context.connection().await?;
        let last_retention = store::last_retention(&db, name, config.retention.value()).await?;
        new.settings.retention = last_retention.map(Some);
    }

    let draft = SourceDraft::read(config, name, None, &new.settings)?;
    let request = SecretRequest::read(new.secret.as_deref(), new.generate_secret)?;
    let CheckOutcome { secret, warnings } = draft.check(config, request)?;

    commit(context, name, async |db| {
        let is_restored = check_vacancy(db, name, new.restore).await?;
        let record = retention::decide(
            context,
            db,
            &draft.source,
            &new.settings,
            new.keep_stored_events,
        )
        .await?;
        save(context, db, &draft, &record).await?;
        if let Some(secret) = &secret {
            add_secret(context, db, &draft, secret, NO_OVERLAP).await?;
        }

        let mut details =
            json!({"preset": draft.source.verifier.as_str(), "secret_set": secret.is_some()});
        if draft.source.has_recover {
            details["recover"] = json!(true);
        }
        Ok(ChangeSummary {
            action: if is_restored {
                AuditAction::SourceRestore
            } else {
                AuditAction::SourceCreate
            },
            details: Some(details),
            generated_secret: if new.generate_secret { secret } else { None },
            warnings,
            is_unchanged: false,
        })
    })
    .await
}

/// Changes some settings. The encrypted secrets are bound to the verifier and to `recover`, so a
/// change of either requires them to be entered again, unless `erase_secrets` lets a new verifier
/// erase them. For a deleted source, only `retention` can change. A request that changes nothing
/// leaves no audit entry.
///
/// # Errors
/// [`Error::Invalid`] names the field. [`Error::Conflict`] if the source is in hooks.yaml or
/// deleted, would change to or from `publish`, or would lose secrets or events that are to be kept.
pub(crate) async fn update(
    context: &RequestContext,
    name: &str,
    SourceChange {
        secret,
        keep_stored_events,
        erase_secrets,
        settings: mut change,
    }: SourceChange,
) -> Result<ChangedSource, Error> {
    let config = &context.state.config;
    check_managed(context, name)?;
    retention::normalise(&mut change)?;

    commit(context, name, async |db| {
        guards::check_shown(context, db, name, &change).await?;

        // The audit log gets only the names, because values such as `public_url` may contain a
        // credential.
        let names: Vec<String> = change.to_members().keys().cloned().collect();
        let mut details = json!({"changed": names});
        if let Some(retention) = &change.retention {
            details["retention"] = json!(retention);
        }
        if let Some(recover) = &change.recover {
            details["recover"] = json!(recover.is_some());
        }
        if change.recover.is_some() || secret.is_some() {
            details["secret_set"] = json!(secret.is_some());
        }
        let mut summary = ChangeSummary {
            details: Some(details),
            ..ChangeSummary::of(AuditAction::SourceUpdate)
        };

        let Some(stored) = find(db, name).await? else {
            if names.is_empty() && secret.is_none() {
                summary.is_unchanged = true;
                return Ok(summary);
            }
            if names != ["retention"] {
                return Err(deleted_error(name));
            }

            let before = store::last_retention(db, name, config.retention.value()).await?;
            change_last_retention(context, db, name, &change, keep_stored_events).await?;
            let after = store::last_retention(db, name, config.retention.value()).await?;
            summary.is_unchanged = before == after;
            return Ok(summary);
        };

        let draft = SourceDraft::read(config, name, Some(&stored), &change)?;
        let before = store::last_retention(db, name, config.retention.value()).await?;
        let record =
            retention::decide(context, db, &draft.source, &change, keep_stored_events).await?;
        summary.warnings =
            replace(context, db, &stored, &draft, &record, secret.as_deref()).await?;
        // This comes last, so that nobody is asked to agree to a change that is invalid anyway.
        if !erase_secrets {
            guards::check_secrets_kept(&stored, &draft, &change, secret.is_some())?;
        }

        // Unsetting a key that is already missing can still shorten the recorded retention.
        let after = store::last_retention(db, name, config.retention.value()).await?;
        summary.is_unchanged = secret.is_none() && draft.is_same_as(&stored) && before == after;
        Ok(summary)
    })
    .await
}

/// Saves a changed source, and erases or replaces the secrets that are bound to its old settings.
/// Returns the warnings.
async fn replace(
    context: &RequestContext,
    db: &Connection,
    stored: &StoredSource,
    draft: &SourceDraft,
    record: &SourceRetention,
    secret: Option<&str>,
) -> Result<Vec<String>, Error> {
    let CheckOutcome {
        secret,
        mut warnings,
    } = draft.check(&context.state.config, SecretRequest::read(secret, false)?)?;
    let old_recover = stored.settings.get("recover");
    let lacks_secret = stored.has_secret && secret.is_none();

    if draft.verifier_text != stored.verifier {
        store::erase_secrets(db, &stored.name).await?;
        if lacks_secret {
            warnings.push(
                "the verifier has changed, so its secrets were erased: set the secret again".into(),
            );
        }
        if old_recover.is_some() && draft.new_recover_key.is_none() {
            warnings
                .push("the verifier has changed, so `recover` was removed: set it again".into());
        }
    } else if lacks_secret && old_recover != draft.settings.get("recover") {
        let message = "is required to change `recover`: enter the source's signing secret again";
        return Err(FieldError::new("secret", message).into());
    } else if let Some(secret) = &secret {
        check_current_secret(context, db, stored, secret).await?;
        if remaining_overlap(context, &stored.name) > 0 {
            warnings.push("the secret was entered again, so earlier secrets have ended".into());
        }
    }

    save(context, db, draft, record).await?;
    if let Some(secret) = &secret {
        add_secret(context, db, draft, secret, NO_OVERLAP).await?;
    }
    Ok(warnings)
}

/// Fails unless a secret that was entered again matches the source's newest secret, because a typo
/// would make the source reject every event.
async fn check_current_secret(
    context: &RequestContext,
    db: &Connection,
    stored: &StoredSource,
    secret: &Secret,
) -> Result<(), Error> {
    // If ingest cannot use the source anyway, a typo does no harm, and the stored secret may be
    // unreadable.
    if stored.problem.is_some() {
        return Ok(());
    }
    let Some(digest) = store::secret_digest(db, &stored.name).await? else {
        return Ok(());
    };

    let binding = SecretBinding::new(&stored.name, &stored.verifier)
        .with_recover(stored.settings.get("recover"));
    if binding.matches(context.keyring_for_encrypting()?, &digest, secret) {
        return Ok(());
    }

    let message =
        "is not the source's newest signing secret: enter that one, or rotate the secret first";
    Err(FieldError::new("secret", message).into())
}

/// Adds a secret. Earlier secrets stay valid for at most `overlap_seconds`. Without that member,
/// the overlap is long enough that none of them ends early.
///
/// # Errors
/// [`Error::Invalid`] if the scheme cannot use the secret. [`Error::Conflict`] if the source is in
/// hooks.yaml or deleted, or has ten valid secrets.
pub(crate) async fn set_secret(
    context: &RequestContext,
    name: &str,
    new: NewSourceSecret,
) -> Result<ChangedSource, Error> {
    let config = &context.state.config;
    let request = SecretRequest::read(new.secret.as_deref(), new.generate_secret)?;
    let missing_secret =
        || FieldError::new("secret", "is required, unless `generate_secret` is true");
    if matches!(request, SecretRequest::None) {
        return Err(missing_secret().into());
    }

    check_managed(context, name)?;
    if new.overlap_seconds > Some(MAX_OVERLAP_SECONDS) {
        let message = format!("must be at most {MAX_OVERLAP_SECONDS} (30 days)");
        return Err(FieldError::new("overlap_seconds", message).into());
    }

    commit(context, name, async |db| {
        let stored = find(db, name).await?.ok_or_else(|| deleted_error(name))?;
        let draft = SourceDraft::read(config, name, Some(&stored), &SourceSettings::default())?;
        let CheckOutcome {
            secret,
            mut warnings,
        } = draft.check(config, request)?;
        let secret = secret.ok_or_else(missing_secret)?;

        let promised_seconds = remaining_overlap(context, name);
        let default_seconds = promised_seconds.max(DEFAULT_OVERLAP_SECONDS);
        let overlap_seconds = new.overlap_seconds.unwrap_or(default_seconds);
        // Whoever ends the secrets at once means all of them.
        if overlap_seconds != NO_OVERLAP && overlap_seconds < promised_seconds {
            warnings.push(
                "the secrets of earlier rotations now end with this overlap, which is sooner"
                    .into(),
            );
        }
        add_secret(context, db, &draft, &secret, overlap_seconds).await?;

        Ok(ChangeSummary {
            action: AuditAction::SourceSetSecret,
            details: Some(
                json!({"generated": new.generate_secret, "overlap_seconds": overlap_seconds}),
            ),
            generated_secret: new.generate_secret.then_some(secret),
            warnings,
            is_unchanged: false,
        })
    })
    .await
}

/// For how many more seconds the secrets of earlier rotations are valid.
fn remaining_overlap(context: &RequestContext, name: &str) -> u32 {
    let state = context.state.current();
    let managed = state
        .source(name)
        .and_then(|source| source.managed.as_ref());
    let Some(end) = managed.and_then(|managed| managed.previous_secret_until) else {
        return NO_OVERLAP;
    };

    let seconds = (end - OffsetDateTime::now_utc()).as_seconds_f64().ceil();
    (seconds as u32).min(MAX_OVERLAP_SECONDS)
}

/// Deletes a source and erases its secrets. Its events stay, and its pending deliveries finish. If
/// hooks.yaml overrides the source, the source in that file keeps working unchanged.
///
/// # Errors
/// [`Error::Conflict`] if the source is only in hooks.yaml, or already deleted.
pub(crate) async fn delete(context: &RequestContext, name: &str) -> Result<ChangedSource, Error> {
    commit(context, name, async |db| {
        let summary = ChangeSummary::of(AuditAction::SourceDelete);

        if context.state.config.file_sources().contains_key(name)
            && store::find(db, name).await?.is_some()
        {
            store::delete_overridden(db, name).await?;
            return Ok(ChangeSummary {
                details: Some(json!({"overridden": true})),
                ..summary
            });
        }

        check_managed(context, name)?;
        if find(db, name).await?.is_none() {
            let message = format!("`{name}` is already deleted");
            return Err(Error::conflict(ErrorCode::SourceDeleted, message));
        }
        store::delete(db, name).await?;
        Ok(summary)
    })
    .await
}

/// A change as its transaction has saved it.
struct SavedChange {
    summary: ChangeSummary,
    source: Source,
    /// The revision of the sources that includes the change.
    revision: i64,
}

/// Runs `work` in a transaction that holds the lock on the sources, writes the audit row, and then
/// waits for the running services to use the change.
async fn commit(
    context: &RequestContext,
    name: &str,
    work: impl AsyncFnOnce(&Connection) -> Result<ChangeSummary, Error>,
) -> Result<ChangedSource, Error> {
    let db = context.connection().await?;
    let SavedChange {
        summary,
        source,
        revision,
    } = transaction(&db, async {
        store::lock(&db).await?;
        let mut summary = work(&db).await?;

        if !summary.is_unchanged {
            let entry = AuditEntry::new(summary.action, format!("source:{name}"))
                .details(summary.details.take());
            audit::record(&db, &context.actor(), entry).await?;
        }

        let takes_secret = |verifier: &Value| secret_use(verifier) != SecretUse::None;
        Ok::<_, Error>(SavedChange {
            summary,
            source: describe_saved(context, &db, name, takes_secret).await?,
            revision: store::revision(&db).await?,
        })
    })
    .await?;

    // From here on, errors must not fail the request, because the change is committed, and the
    // response has the only copy of a generated secret.
    let rollout = roll_out(context, db, name, revision)
        .await
        .unwrap_or(Rollout {
            source,
            is_reported: false,
        });

    Ok(ChangedSource {
        // Ingest reports the revision even if it cannot decrypt the secret, so check the status
        // too.
        applied: rollout.is_reported && rollout.source.status != SourceStatus::Invalid,
        source: rollout.source,
        secret: summary
            .generated_secret
            .map(|secret| secret.expose_secret().to_owned()),
        warnings: summary.warnings,
    })
}

/// The result of waiting for the services to use a change.
struct Rollout {
    source: Source,
    /// Whether all running services have reported the new revision.
    is_reported: bool,
}

/// Loads a committed change into this process, and waits until the others use it too.
async fn roll_out(
    context: &RequestContext,
    db: PooledConnection,
    name: &str,
    revision: i64,
) -> Result<Rollout, Error> {
    context.state.live_sources.reload_on(&db).await?;

    // The inspector may need this connection to report its own revision.
    drop(db);
    let is_reported = rollout::wait(&context.state, revision).await;

    let context = RequestContext {
        state: context.state.current(),
        ..context.clone()
    };
    Ok(Rollout {
        source: describe(&context, name).await?,
        is_reported,
    })
}

fn check_enabled(context: &RequestContext) -> Result<(), Error> {
    if context.state.config.managed_sources {
        return Ok(());
    }
    let message = "hooks.yaml has `managed_sources: false`: define the source in that file";
    Err(Error::conflict(ErrorCode::ManagedSourcesOff, message))
}

/// Fails unless this name could belong to a managed source.
fn check_managed(context: &RequestContext, name: &str) -> Result<(), Error> {
    if name == SYSTEM_SOURCE {
        return Err(Error::conflict(
            ErrorCode::ManagedByFile,
            format!("`{name}` is built in and cannot be changed"),
        ));
    }
    if context.state.config.file_sources().contains_key(name) {
        return Err(Error::conflict(
            ErrorCode::ManagedByFile,
            format!("hooks.yaml defines `{name}`: change it there"),
        ));
    }

    check_enabled(context)?;
    check_name(name).map_err(|_| Error::NotFound("source"))
}

/// Checks that a source with this name may be created. Returns whether the name was used before.
async fn check_vacancy(db: &Connection, name: &str, restore: bool) -> Result<bool, Error> {
    if store::find(db, name).await?.is_some() {
        return Err(Error::conflict(
            ErrorCode::NameTaken,
            format!("a source `{name}` exists: choose another name"),
        ));
    }

    let was_used = store::was_used(db, name).await?;
    if was_used && !restore {
        let message = format!(
            "an earlier source had the name `{name}`, and its tokens, members and subscriptions \
             would get the new events: choose another name, or restore it"
        );
        return Err(Error::conflict(ErrorCode::SourceDeleted, message));
    }

    if store::count(db).await? >= MAX_SOURCES {
        let message = format!(
            "there are {MAX_SOURCES} managed sources, which is the limit: delete one first"
        );
        return Err(Error::conflict(ErrorCode::TooManySources, message));
    }
    Ok(was_used)
}

/// Returns a managed source, or None if the source was deleted or removed from hooks.yaml. Fails if
/// no source has ever had this name.
async fn find(db: &Connection, name: &str) -> Result<Option<StoredSource>, Error> {
    let source = store::find(db, name).await?;
    if source.is_none() && !store::was_used(db, name).await? {
        return Err(Error::NotFound("source"));
    }
    Ok(source)
}

fn deleted_error(name: &str) -> Error {
    let message =
        format!("`{name}` was deleted, so only its `retention` can change: restore it first");
    Error::conflict(ErrorCode::SourceDeleted, message)
}

/// Changes how long the events of a deleted source stay.
async fn change_last_retention(
    context: &RequestContext,
    db: &Connection,
    name: &str,
    change: &SourceSettings,
    keep_stored_events: bool,
) -> Result<(), Error> {
    let retention_text = change.retention.clone().flatten();
    let mut settings = Map::new();
    if let Some(text) = &retention_text {
        settings.insert("retention".into(), json!(text));
    }

    // The verifier does not matter here, and the stored one may be invalid.
    let source = context
        .state
        .config
        .read_managed(name, &json!("publish"), &settings)
        .map_err(checks::first_error)?;
    let record = retention::decide(context, db, &source, change, keep_stored_events).await?;
    Ok(store::set_retention(db, name, record.retention, retention_text.as_deref()).await?)
}

/// Stores a draft, with its new API key for `recover` and its new verify token, if it has them.
async fn save(
    context: &RequestContext,
    db: &Connection,
    draft: &SourceDraft,
    record: &SourceRetention,
) -> Result<(), Error> {
    store::save(
        db,
        &draft.source,
        &draft.verifier_text,
        &draft.settings,
        record,
    )
    .await?;

    if let Some(key) = &draft.new_recover_key {
        let sealed = key
            .as_ref()
            .map(|key| seal(context, draft, SecretField::RecoverKey, key))
            .transpose()?;
        store::set_recover_key(db, &draft.source.name, sealed.as_deref()).await?;
    }

    if let Some(token) = &draft.new_verify_token {
        let sealed = token
            .as_ref()
            .map(|token| seal(context, draft, SecretField::VerifyToken, token))
            .transpose()?;
        store::set_verify_token(db, &draft.source.name, sealed.as_deref()).await?;
    }
    Ok(())
}

async fn add_secret(
    context: &RequestContext,
    db: &Connection,
    draft: &SourceDraft,
    secret: &Secret,
    overlap_seconds: u32,
) -> Result<(), Error> {
    let sealed = seal(context, draft, SecretField::Secret, secret)?;
    if store::add_secret(db, &draft.source.name, &sealed, overlap_seconds).await? {
        return Ok(());
    }

    let message = "the source has ten valid secrets: wait until one expires, or set the new one \
        without an overlap";
    Err(Error::conflict(ErrorCode::TooManySecrets, message))
}

/// Encrypts a secret, bound to the draft's name, verifier and `recover`.
fn seal(
    context: &RequestContext,
    draft: &SourceDraft,
    field: SecretField,
    secret: &Secret,
) -> Result<Vec<u8>, Error> {
    let keys = context.keyring_for_encrypting()?;
    Ok(SecretBinding::new(&draft.source.name, &draft.verifier_text)
        .with_recover(draft.settings.get("recover"))
        .seal(keys, field, secret))
}

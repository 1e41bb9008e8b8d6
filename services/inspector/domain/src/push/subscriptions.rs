//! Creates, changes and deletes subscriptions.

pub mod batch;
mod narrowing;
pub mod waiting;

use super::checks::{SettingsContext, check_pem, slow_errors};
use super::encrypted;
use super::error::OperatorError;
use super::open_keys::OpenDeliveryKeys;
use super::rights::{OperatorAction, authorize};
use super::secret_format::{fit_secret, mint_secret};
use super::secrets::{check_new_scheme, secret_location};
use super::store::statements::*;
use super::transaction::lock;
use crate::event_log::store::time_limit::allow_longer;
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::db::notify_or_log;
use hooks_core::db::reschedule;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::ids;
use hooks_core::{FieldError, Secret};
use hooks_http1::destination::origin;
use hooks_inspector_api::Role;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::{SettingsChange, Subscription, UpdatedSubscription};
use hooks_postgres::{Connection, FromRow, query, transaction};
use hooks_push_api::encrypted::{EncryptedSetting, EncryptedSettings, MASK};
use hooks_push_api::settings::{
    NewSubscription, StartPosition, StoredSettings, SubscriptionSettings,
};
use hooks_push_api::{KeyRule, SubscriptionState, encrypted_settings};
use hooks_verify::sends_secret;
use narrowing::{ExcludedDeliveries, FilterChange};
use serde_json::{Map, Value, json};
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio_postgres::error::SqlState;
use tokio_postgres::types::Json;

pub use super::open_keys::MAX_REKEYED;

/// How long a change of the filter may examine pending deliveries before it takes the lock.
const EXAMINING_TIME: Duration = Duration::from_secs(15);

/// What a change does if it would lose events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnLoss {
    /// It fails with [`OperatorError::LosesEvents`].
    Refuse,
    /// It goes ahead.
    Accept,
}

fn ensure_no_errors(errors: Vec<FieldError>) -> Result<(), OperatorError> {
    if errors.is_empty() {
        Ok(())
    } else {
        Err(OperatorError::Invalid { errors })
    }
}

/// A new subscription. Its secret is shown only now.
#[derive(Debug)]
pub struct CreatedSubscription {
    /// The subscription as it is stored.
    pub subscription: Subscription,
    /// Its signing secret.
    pub secret: Secret,
}

/// Creates a subscription. If the request has no secret, a random one is generated.
///
/// # Errors
/// [`OperatorError::Invalid`] lists every invalid setting, including a destination that the policy
/// does not allow. [`OperatorError::NameTaken`] if the name is in use, and
/// [`OperatorError::NoSource`] if the source does not exist.
pub async fn create(
    db: &Connection,
    context: &SettingsContext,
    new: &NewSubscription,
) -> Result<CreatedSubscription, OperatorError> {
    let prepared = PreparedSubscription::check(context, new).await?;
    transaction(db, prepared.insert(db, context)).await?;

    notify_or_log(db, "!push").await;
    Ok(CreatedSubscription {
        subscription: show(db, &prepared.id).await?,
        secret: prepared.secret,
    })
}

/// A new subscription that has passed its checks, with its id and its secret.
struct PreparedSubscription {
    request: NewSubscription,
    id: SubscriptionId,
    secret: Secret,
}

impl PreparedSubscription {
    async fn check(
        context: &SettingsContext,
        new: &NewSubscription,
    ) -> Result<Self, OperatorError> {
        check_new(context, new).await?;

        let secret = new.secret.clone().map_or_else(mint_secret, Secret::from);
        Ok(Self {
            request: new.clone(),
            id: SubscriptionId::from(ids::subscription_id(OffsetDateTime::now_utc())),
            secret: fit_secret(&new.settings.signing, secret)?,
        })
    }

    /// Stores the subscription and its audit entry. Requires a transaction.
    async fn insert(
        &self,
        db: &Connection,
        context: &SettingsContext,
    ) -> Result<(), OperatorError> {
        let new = &self.request;
        let id = &self.id;
        let sealed_secret = context.keyring.seal(&self.secret, secret_location(id));
        insert(db, &context.actor, id, new, &sealed_secret).await?;
        write_settings(db, context, id, &new.settings).await?;

        let mut details = json!({"name": new.settings.name, "source": new.source});
        for setting in new.settings.encrypted().without_empty().names() {
            details[setting.as_str()] = MASK.into();
        }
        let entry = AuditEntry::new(AuditAction::SubscriptionCreate, id).details(details);
        record(db, &context.actor, entry).await?;
        Ok(())
    }
}

/// Checks a new subscription, and reports all its errors at once.
async fn check_new(context: &SettingsContext, new: &NewSubscription) -> Result<(), OperatorError> {
    let mut errors = new.errors();

    // The mask `***` means "keep the stored secret". Nothing is stored yet, so any mask is an
    // error.
    if let Err(mask_errors) = new
        .settings
        .clone()
        .unmasked(&SubscriptionSettings::default())
    {
        errors.extend(mask_errors);
    }
    check_pem(&new.settings, &mut errors);
    errors.extend(slow_errors(context, &new.settings, None).await?);

    ensure_no_errors(errors)
}

/// Inserts a subscription with default settings, and its cursor. Requires a transaction.
async fn insert(
    db: &Connection,
    actor: &Actor,
    id: &SubscriptionId,
    new: &NewSubscription,
    sealed_secret: &[u8],
) -> Result<(), OperatorError> {
    let start_after = match new.start {
        StartPosition::Latest => None,
        StartPosition::After(sequence) => Some(sequence),
    };

    let query = query!(INSERT_SUBSCRIPTION {
        id,
        source: new.source,
        name: new.settings.name,
        url: new.settings.url,
        secret: sealed_secret,
        created_by: actor.name,
        declared: new.declared,
        start_after
    });
    let row = db.row(query).await.map_err(write_error)?;
    let row = row.ok_or_else(|| OperatorError::NoSource(new.source.clone()))?;

    check_start(row.get("cursor"), row.get("newest"))
}

/// Checks the sequence after which a subscription is to start against its source's newest one.
///
/// # Errors
/// [`OperatorError::Invalid`] if that event doesn't exist yet.
pub fn check_start(cursor: i64, newest: i64) -> Result<(), OperatorError> {
    if cursor > newest {
        let message = format!(
            "must not be after the newest event, {newest}; `latest` starts with new events"
        );
        return Err(FieldError::new("start", message).into());
    }
    Ok(())
}

async fn write_settings(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    settings: &SubscriptionSettings,
) -> Result<(), OperatorError> {
    let encrypted = settings.encrypted().without_empty();
    let sealed = encrypted_settings::seal(&context.keyring, id, &encrypted);
    // PostgreSQL can log parameters, so the JSON must not have the secrets either.
    let plain = settings
        .clone()
        .with_encrypted(EncryptedSettings::default());

    let updated_rows = db
        .run(query!(WRITE_SETTINGS {
            id,
            settings: Json(plain),
            encrypted_settings: sealed,
            encrypted_names: encrypted.names()
        }))
        .await;

    match updated_rows {
        Ok(0) => Err(OperatorError::NoSubscription(id.to_owned())),
        Ok(_) => Ok(()),
        Err(error) => Err(write_error(error)),
    }
}

/// Turns a duplicate name into [`OperatorError::NameTaken`], and passes other database errors on.
fn write_error(error: tokio_postgres::Error) -> OperatorError {
    let constraint = error.as_db_error().and_then(|error| error.constraint());
    if error.code() == Some(&SqlState::UNIQUE_VIOLATION) && constraint == Some("subscriptions_name")
    {
        return OperatorError::NameTaken;
    }
    error.into()
}

/// Lists all subscriptions, or only one source's, without their encrypted settings.
///
/// # Errors
/// If a statement fails.
pub async fn list(
    db: &Connection,
    source: Option<&str>,
) -> Result<Vec<Subscription>, OperatorError> {
    let query = query!(LIST_SUBSCRIPTIONS {
        source,
        id: None::<&str>
    });
    Ok(db.list(query).await?)
}

/// Finds the source of the subscription with this name.
///
/// # Errors
/// If a statement fails.
pub async fn source_of(db: &Connection, name: &str) -> Result<Option<String>, OperatorError> {
    Ok(db.find_value(query!(SOURCE_OF { name })).await?)
}

/// Reads one subscription, even if it is deleted, without its encrypted settings.
///
/// # Errors
/// [`OperatorError::NoSubscription`] if it does not exist.
pub async fn show(db: &Connection, id: &SubscriptionId) -> Result<Subscription, OperatorError> {
    let query = query!(LIST_SUBSCRIPTIONS {
        source: None::<&str>,
        id
    });
    let subscription = db.find(query).await?;
    subscription.ok_or_else(|| OperatorError::NoSubscription(id.to_owned()))
}

/// The settings before and after an edit, with their secrets.
struct SettingsEdit {
    source: String,
    before: SubscriptionSettings,
    after: SubscriptionSettings,
    /// The names of the settings that differ.
    changed: Vec<String>,
}

/// What an edit needs of a subscription.
#[derive(FromRow)]
struct SettingsRow {
    source: String,
    #[from_row(from = "StoredSettings")]
    settings: SubscriptionSettings,
    encrypted_names: Vec<EncryptedSetting>,
}

/// Applies `changes` to the stored settings, without saving them.
async fn edit(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    changes: &Map<String, Value>,
) -> Result<SettingsEdit, OperatorError> {
    let invalid = |errors| OperatorError::Invalid { errors };
    let row: Option<SettingsRow> = db.find(query!(READ_SETTINGS { id })).await?;
    let SettingsRow {
        source,
        settings,
        encrypted_names,
    } = row.ok_or_else(|| OperatorError::NoSubscription(id.to_owned()))?;

    // Settings that cannot be decrypted do not matter if the request replaces them all.
    let replaces_all = encrypted_names
        .iter()
        .all(|name| changes.contains_key(name.as_str()));
    let mut unreadable = Vec::new();
    let stored = match encrypted::read(db, &context.keyring, id).await? {
        Ok(stored) => stored,
        Err(_) if replaces_all => {
            unreadable = encrypted_names;
            EncryptedSettings::default()
        }
        Err(error) => {
            return Err(OperatorError::UnreadableSettings {
                names: encrypted_names,
                error,
            });
        }
    };

    // Start from the masked settings, so that a secret which the request leaves out is subject to
    // the same rules as a secret which it sends as `***`.
    let requested = settings
        .clone()
        .with_encrypted(stored.masked())
        .with(changes)
        .map_err(invalid)?;
    let before = settings.with_encrypted(stored);
    let encrypted = requested.encrypted().without_empty();
    let after = requested
        .with_encrypted(encrypted)
        .unmasked(&before)
        .map_err(invalid)?;

    let mut changed = SettingsChange::between(&before, &after).names();
    changed.extend(unreadable.into_iter().map(EncryptedSetting::as_str));
    changed.sort_unstable();
    changed.dedup();

    Ok(SettingsEdit {
        source,
        before,
        after,
        changed: changed.into_iter().map(str::to_owned).collect(),
    })
}

/// Checks changes as [`update`] does, and counts the waiting events that they would drop. Saves
/// nothing, and does not check whether a new name is taken.
///
/// # Errors
/// [`OperatorError::Invalid`], and [`OperatorError::UnreadableSettings`] if the encrypted settings
/// cannot be decrypted and `changes` does not replace them all.
pub async fn dry_run(
    db: &Connection,
    context: &SettingsContext,
    subscription: &Subscription,
    changes: &Map<String, Value>,
) -> Result<UpdatedSubscription, OperatorError> {
    let edit = check(db, context, &subscription.id, changes).await?;
    let filter = edit.after.r#where.as_ref();
    let dropped = waiting::dropped_by(db, subscription, filter, waiting::deadline()).await?;

    Ok(UpdatedSubscription {
        subscription: subscription.clone(),
        changed: edit.changed,
        dropped_events: (!dropped.is_none()).then_some(dropped),
        key_preview: None,
        warnings: Vec::new(),
    })
}

/// Runs all checks, and returns what would change.
async fn check(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    changes: &Map<String, Value>,
) -> Result<SettingsEdit, OperatorError> {
    let edit = edit(db, context, id, changes).await?;
    let errors = slow_errors(context, &edit.after, Some(&edit.before)).await?;
    edit.check(db, context, id, errors).await?;
    Ok(edit)
}

/// The origin that receives the signing secret, if the scheme sends the secret itself instead of a
/// signature.
fn origin_given_secret(settings: &SubscriptionSettings) -> Option<String> {
    if !sends_secret(&settings.signing.as_str().into()) {
        return None;
    }
    Some(origin(&settings.url))
}

impl SettingsEdit {
    /// Rejects an edit that would reveal the signing secret to an origin that doesn't already get
    /// it.
    fn disclosure_error(&self) -> Option<FieldError> {
        let recipient = origin_given_secret(&self.after)?;
        if origin_given_secret(&self.before).as_ref() == Some(&recipient) {
            return None;
        }

        let message = format!(
            "`{}` sends the signing secret itself, which {recipient} does not get now; create a \
             new subscription",
            self.after.signing
        );
        Some(FieldError::new("signing", message))
    }

    /// The new rule for ordering keys, if the edit replaces `ordered` with an ordering key or
    /// `debounce`.
    fn rule_replacing_ordered(&self) -> Option<KeyRule> {
        if !self.before.ordered {
            return None;
        }
        KeyRule::new(
            self.after.ordering_key.clone(),
            self.after.debounce.is_some(),
        )
    }

    fn filter_change(&self) -> Option<FilterChange> {
        FilterChange::between(self.before.r#where.as_ref(), self.after.r#where.as_ref())
    }

    fn changes_url(&self) -> bool {
        self.after.url != self.before.url
    }

    /// Runs the fast checks, and reports their errors together with the `earlier` errors.
    async fn check(
        &self,
        db: &Connection,
        context: &SettingsContext,
        id: &SubscriptionId,
        earlier: Vec<FieldError>,
    ) -> Result<(), OperatorError> {
        context.check_shown(&self.before, &self.after)?;

        let mut errors = self.after.errors();
        if self.after.name == self.before.name {
            // Earlier versions accepted more names, and such a name must not block other changes.
            errors.retain(|error| error.field != "name");
        }
        check_pem(&self.after, &mut errors);
        errors.extend(self.disclosure_error());
        errors.extend(self.after.format_error(&self.source));
        errors.extend(earlier);
        ensure_no_errors(errors)?;

        if self.after.signing != self.before.signing {
            check_new_scheme(db, context, id, &self.after.signing).await?;
        }
        Ok(())
    }
}

/// Changes settings, which apply to every attempt from now on. Changing the URL makes deliveries
/// that wait for a retry due at once, and changing the filter cancels those that it excludes. If no
/// setting differs, nothing is written, not even an audit entry.
///
/// # Errors
/// As [`dry_run`], and [`OperatorError::NameTaken`], [`OperatorError::LosesEvents`] and
/// [`OperatorError::BacklogTooLong`].
pub async fn update(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    changes: &Map<String, Value>,
    on_loss: OnLoss,
) -> Result<UpdatedSubscription, OperatorError> {
    // Check before taking the lock, because resolving a name or running a script may take seconds.
    let planned = check(db, context, id, changes).await?;
    let mut keys = OpenDeliveryKeys::default();
    keys.read(db, id, planned.rule_replacing_ordered()).await?;
    let mut excluded = ExcludedDeliveries::default();
    let deadline = Instant::now() + EXAMINING_TIME;
    (excluded.read(db, id, planned.filter_change(), deadline)).await?;

    let edit = transaction(db, async {
        lock(db, id).await?;
        // Apply the changes again, because another edit may have been saved before we got the lock.
        let edit = edit(db, context, id, changes).await?;
        edit.check(db, context, id, Vec::new()).await?;
        if edit.changed.is_empty() {
            return Ok(edit);
        }

        // This can take long, because removing an ordering key makes all waiting deliveries due.
        let _extra_time = allow_longer(db).await?;
        drop_excluded(db, context, id, &edit, excluded, on_loss).await?;
        save(db, context, id, &edit, changes, keys).await?;
        Ok::<_, OperatorError>(edit)
    })
    .await?;

    if edit.changes_url() {
        reschedule::restart(db, id).await?;
    }
    notify_or_log(db, "!push").await;

    Ok(UpdatedSubscription {
        subscription: show(db, id).await?,
        changed: edit.changed,
        dropped_events: None,
        key_preview: None,
        warnings: Vec::new(),
    })
}

/// Cancels the pending deliveries that a new filter excludes, or fails if it may lose no event. The
/// subscription must be locked.
async fn drop_excluded(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    edit: &SettingsEdit,
    mut excluded: ExcludedDeliveries,
    on_loss: OnLoss,
) -> Result<(), OperatorError> {
    let change = edit.filter_change();
    let deadline = waiting::deadline();
    let pending = excluded.read(db, id, change.clone(), deadline).await?;

    if on_loss == OnLoss::Refuse && change.is_some() {
        let subscription = show(db, id).await?;
        let unreached = waiting::unreached_dropped_by(db, &subscription, change, deadline);
        let dropped = pending + unreached.await?;
        if !dropped.is_none() {
            return Err(OperatorError::LosesEvents(dropped));
        }
    }
    if pending.unchecked > 0 {
        return Err(OperatorError::BacklogTooLong);
    }
    excluded.cancel(db, &context.actor, id).await
}

/// Stores an edit and its audit entry. The subscription must be locked.
async fn save(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    edit: &SettingsEdit,
    changes: &Map<String, Value>,
    mut keys: OpenDeliveryKeys,
) -> Result<(), OperatorError> {
    write_settings(db, context, id, &edit.after).await?;
    keys.read(db, id, edit.rule_replacing_ordered()).await?;
    keys.assign(db).await?;

    let details = without_credentials(changes, &edit.changed);
    let entry = AuditEntry::new(AuditAction::SubscriptionUpdate, id).details(details);
    record(db, &context.actor, entry).await?;

    if edit.changes_url() {
        db.run(query!(RESET_WINDOW { id })).await?;
    }
    Ok(())
}

/// Returns the changes without credentials, for the audit log. A URL is cut to its origin, because
/// its path or query may be a credential. An encrypted setting appears only if `changed` lists it,
/// and then as a mask, or as null if it was removed.
fn without_credentials(changes: &Map<String, Value>, changed: &[String]) -> Value {
    let mut details = changes.clone();

    for name in EncryptedSetting::ALL.map(EncryptedSetting::as_str) {
        let Some(value) = details.remove(name) else {
            continue;
        };
        if changed.iter().any(|changed_name| changed_name == name) {
            let masked_value = if value.is_null() { value } else { MASK.into() };
            details.insert(name.to_owned(), masked_value);
        }
    }

    if let Some(Value::String(url)) = details.get_mut("url") {
        *url = origin(url);
    }
    Value::Object(details)
}

/// Pauses a subscription: no new requests start, running ones finish, and the backlog is kept.
///
/// # Errors
/// If the subscription does not exist, or the actor lacks the rights.
pub async fn pause(
    db: &Connection,
    actor: &Actor,
    id: &SubscriptionId,
    reason: Option<&str>,
) -> Result<(), OperatorError> {
    let state = SubscriptionState::Paused;
    set_state(db, actor, id, state, AuditAction::SubscriptionPause, reason).await
}

/// Resumes a paused or disabled subscription. Earlier failures no longer delay its requests.
///
/// # Errors
/// As [`pause`]. An operator cannot resume what an administrator has paused.
pub async fn resume(
    db: &Connection,
    actor: &Actor,
    id: &SubscriptionId,
) -> Result<(), OperatorError> {
    let state = SubscriptionState::Active;
    set_state(db, actor, id, state, AuditAction::SubscriptionResume, None).await?;

    reschedule::restart(db, id).await?;
    notify_or_log(db, "!push").await;
    Ok(())
}

async fn set_state(
    db: &Connection,
    actor: &Actor,
    id: &SubscriptionId,
    state: SubscriptionState,
    action: AuditAction,
    reason: Option<&str>,
) -> Result<(), OperatorError> {
    transaction(db, async {
        lock(db, id).await?;
        let is_admin =
            authorize(db, actor, id, OperatorAction::PauseOrResume).await? == Role::Admin;

        let query = query!(SET_STATE {
            id,
            state,
            reason,
            actor: actor.name,
            is_admin
        });
        if db.row(query).await?.is_none() {
            return Err(OperatorError::NoSubscription(id.to_owned()));
        }

        let details = reason.map(|reason| json!({"reason": reason}));
        let entry = AuditEntry::new(action, id).details(details);
        record(db, actor, entry).await?;
        Ok(())
    })
    .await
}

/// Deletes a subscription and cancels its deliveries, even those being sent. Returns how many
/// deliveries were cancelled.
///
/// # Errors
/// [`OperatorError::NoSubscription`] if it does not exist or is deleted already.
pub async fn delete(
    db: &Connection,
    actor: &Actor,
    id: &SubscriptionId,
) -> Result<i64, OperatorError> {
    let cancelled = transaction(db, async {
        lock(db, id).await?;

        let _extra_time = allow_longer(db).await?;
        remove(db, actor, id).await
    })
    .await?;

    notify_or_log(db, "!push").await;
    Ok(cancelled)
}

/// Deletes a subscription, which must be locked, and writes the audit entry.
async fn remove(db: &Connection, actor: &Actor, id: &SubscriptionId) -> Result<i64, OperatorError> {
    let query = query!(DELETE_SUBSCRIPTION {
        id,
        actor: actor.name
    });
    let row = db.row(query).await?;
    let row = row.ok_or_else(|| OperatorError::NoSubscription(id.to_owned()))?;
    let cancelled: i64 = row.get("cancelled");

    let entry = AuditEntry::new(AuditAction::SubscriptionDelete, id).affected(cancelled);
    record(db, actor, entry).await?;
    Ok(cancelled)
}

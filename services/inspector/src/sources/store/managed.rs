//! The rows of managed sources. After each change, triggers increment the revision of the sources
//! and notify the services.

use hooks_core::config::{RecoverSettings, Retention, Source};
use hooks_core::secrets::sealed::SealedDigest;
use hooks_core::sources::SourceRetention;
use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use hooks_verify::Locations;
use serde_json::{Map, Value};
use std::time::Duration;
use time::OffsetDateTime;
use tokio_postgres::types::Json;

hooks_postgres::statements! {
    LOCK = "select hooks_relay.lock_sources()";

    /// The managed sources, including deleted ones; only `$only` if it is not null.
    LIST =
        "select name, verifier, settings, deleted_at is not null as is_deleted, problem,
             has_verify_token,
             coalesce(cardinality(secrets_until), 0) > 0 as has_secret
         from hooks_relay.managed_sources where $only::text is null or name = $only";

    /// Whether a managed source, or a source in hooks.yaml, has ever had the name `$name`.
    WAS_USED =
        "select exists (select from hooks_relay.sources where name = $name)
             or exists (select from hooks_relay.source_heads where source = $name)";

    COUNT =
        "select count(*) from hooks_relay.sources
         where verifier is not null and deleted_at is null";

    SAVE = include_str!("managed_save.sql");

    /// Creates the source's head if it is missing, because subscriptions need it even while ingest
    /// isn't running.
    ADD_HEAD =
        "insert into hooks_relay.source_heads (source)
         select $name where not exists (select from hooks_relay.source_heads where source = $name)
         on conflict do nothing";

    /// Sets the retention of a deleted source. `$retention_text` is the setting, such as `7d`.
    SET_RETENTION =
        "insert into hooks_relay.sources as existing (name, retention, has_own_retention)
         values ($name, make_interval(secs => $retention_seconds), true)
         on conflict (name) do update
         set retention = excluded.retention, has_own_retention = true, ambiguous_retention = null,
             settings = case
                 when existing.verifier is null then existing.settings
                 else existing.settings - 'retention'
                     || jsonb_strip_nulls(jsonb_build_object('retention', $retention_text::text))
             end";

    LAST_RETENTION = include_str!("managed_last_retention.sql");

    /// The days on which a source can have events that are older than `$age_seconds`, each with
    /// the time before which they arrived.
    OLDER_DAYS =
        "select day, least(cutoff, (day + 1)::timestamp at time zone 'UTC') as before
         from hooks_relay.event_days,
             (select now() - make_interval(secs => $age_seconds) as cutoff) age
         where source = $name and day <= (cutoff at time zone 'UTC')::date";

    /// Counts a source's events of one day that arrived `$before` a time, up to `$limit`.
    COUNT_OLDER =
        "select count(*) from (
             select from hooks_relay.events
             where source = $name and received_at >= $day_start and received_at < $before
             limit $limit) older";

    /// Marks a source as deleted. A trigger erases its secrets.
    DELETE =
        "update hooks_relay.sources set deleted_at = now(), settings = settings - 'recover'
         where name = $name";

    /// Deletes a managed source that hooks.yaml overrides. The row stays, because the source in the
    /// file needs it, and a trigger erases the secrets that this source does not use.
    DELETE_OVERRIDDEN =
        "update hooks_relay.sources set verifier = null, settings = '{}', created_at = null
         where name = $name";

    SET_RECOVER_KEY = "select hooks_relay.set_recover_key($name, $sealed)";

    ADD_SECRET = "select hooks_relay.add_source_secret($name, $sealed, $overlap_seconds)";

    SECRET_DIGEST = "select header, sha256 from hooks_relay.source_secret_digest($name)";

    SET_VERIFY_TOKEN = "select hooks_relay.set_verify_token($name, $sealed)";

    ERASE_SECRETS = "select hooks_relay.erase_source_secrets($name)";

    REVISION = "select revision from hooks_relay.source_revision";

    /// Whether all running processes use the revision `$revision`. They report every ten seconds.
    /// As on the overview, a process that has been silent for 30 seconds counts as dead, so a crash
    /// delays changes only for that long.
    IS_APPLIED =
        "select not exists (
             select from hooks_relay.service_instances
             where seen_at > now() - interval '30 seconds' and (revision is null or revision < $revision)
         )";
}

/// The row of a managed source.
#[derive(Debug, FromRow)]
pub struct StoredSource {
    pub name: String,
    /// The verifier as JSON: the exact text to which the secrets are bound.
    pub verifier: String,
    pub settings: Value,
    pub is_deleted: bool,
    /// Why ingest cannot use the source.
    pub problem: Option<String>,
    pub has_secret: bool,
    pub has_verify_token: bool,
}

impl StoredSource {
    /// The settings including `verifier`. Stored JSON that is invalid is left out.
    pub fn members(&self) -> Map<String, Value> {
        let mut members = self.settings.as_object().cloned().unwrap_or_default();
        if let Ok(verifier) = serde_json::from_str(&self.verifier) {
            members.insert("verifier".to_owned(), verifier);
        }
        members
    }

    /// The settings as clients see them. The fingerprint in `recover` is removed, because a client
    /// could send it back as if it were the API key.
    pub fn shown_members(&self) -> Map<String, Value> {
        let mut members = self.members();
        if let Some(Value::Object(recover)) = members.get_mut("recover") {
            recover.remove(RecoverSettings::credential_name(&self.settings["recover"]));
        }
        members
    }
}

/// Waits for other changes of sources, and blocks them until the transaction ends.
pub(crate) async fn lock(db: &Connection) -> Result<(), StoreError> {
    db.run(query!(LOCK)).await?;
    Ok(())
}

/// All managed sources, including deleted ones, or only the one with this name.
pub(crate) async fn list(
    db: &Connection,
    only: Option<&str>,
) -> Result<Vec<StoredSource>, StoreError> {
    Ok(db.list(query!(LIST { only })).await?)
}

/// A managed source that is not deleted.
pub(crate) async fn find(db: &Connection, name: &str) -> Result<Option<StoredSource>, StoreError> {
    let source = list(db, Some(name)).await?.pop();
    Ok(source.filter(|source| !source.is_deleted))
}

/// Whether a managed source, or one in hooks.yaml, has ever had this name.
pub(crate) async fn was_used(db: &Connection, name: &str) -> Result<bool, StoreError> {
    Ok(db.value(query!(WAS_USED { name })).await?)
}

/// The number of managed sources that are not deleted.
pub(crate) async fn count(db: &Connection) -> Result<i64, StoreError> {
    Ok(db.value(query!(COUNT)).await?)
}

/// Stores a source, which was read from `verifier` and `settings`.
pub(crate) async fn save(
    db: &Connection,
    source: &Source,
    verifier: &str,
    settings: &Map<String, Value>,
    record: &SourceRetention,
) -> Result<(), StoreError> {
    let Locations {
        credentials,
        scheme_headers,
    } = Locations::from_verifier(&source.verifier);

    let settings = Json(settings);
    let retention_seconds = record.retention.seconds();
    let expect_every_seconds = source.expect_every.map(|every| every.as_secs_f64());
    let query = query!(SAVE {
        name: source.name,
        verifier,
        settings,
        retention_seconds,
        has_own_retention: record.is_own,
        ambiguous_retention: record.ambiguous_text,
        paused: source.paused,
        expect_every_seconds,
        credentials,
        scheme_headers
    });
    db.run(query).await?;

    db.run(query!(ADD_HEAD { name: source.name })).await?;
    Ok(())
}

/// Sets the retention of a deleted source. `retention_text` is the setting, or None for the
/// default.
pub(crate) async fn set_retention(
    db: &Connection,
    name: &str,
    retention: Retention,
    retention_text: Option<&str>,
) -> Result<(), StoreError> {
    let retention_seconds = retention.seconds();
    let query = query!(SET_RETENTION {
        name,
        retention_seconds,
        retention_text
    });
    db.run(query).await?;
    Ok(())
}

/// The retention that an earlier source with this name had, as a setting such as `7d`. None if it
/// had the default.
pub(crate) async fn last_retention(
    db: &Connection,
    name: &str,
    default: Retention,
) -> Result<Option<String>, StoreError> {
    let default_seconds = default.seconds();
    let query = query!(LAST_RETENTION {
        name,
        default_seconds
    });
    Ok(db.find_value(query).await?)
}

/// How many of a source's events are older than `age`. Stops counting at `limit`.
pub(crate) async fn count_older(
    db: &Connection,
    name: &str,
    age: Duration,
    limit: i64,
) -> Result<i64, StoreError> {
    let age_seconds = age.as_secs_f64();

    let mut count = 0;
    for row in db.rows(query!(OLDER_DAYS { name, age_seconds })).await? {
        let day_start = row.get::<_, Day>("day").start();
        let before: OffsetDateTime = row.get("before");
        let remaining = limit - count;
        let query = query!(COUNT_OLDER {
            name,
            day_start,
            before,
            limit: remaining
        });

        count += db.value::<i64>(query).await?;
        if count == limit {
            break;
        }
    }
    Ok(count)
}

pub(crate) async fn delete(db: &Connection, name: &str) -> Result<(), StoreError> {
    db.run(query!(DELETE { name })).await?;
    Ok(())
}

pub(crate) async fn delete_overridden(db: &Connection, name: &str) -> Result<(), StoreError> {
    db.run(query!(DELETE_OVERRIDDEN { name })).await?;
    Ok(())
}

/// Adds an encrypted secret, and makes earlier secrets expire within `overlap_seconds`. Returns
/// false if the source would have more than ten valid secrets.
pub(crate) async fn add_secret(
    db: &Connection,
    name: &str,
    sealed: &[u8],
    overlap_seconds: u32,
) -> Result<bool, StoreError> {
    let overlap_seconds = f64::from(overlap_seconds);
    let query = query!(ADD_SECRET {
        name,
        sealed,
        overlap_seconds
    });
    Ok(db.value(query).await?)
}

/// The digest of the source's newest secret, if it has one.
pub(crate) async fn secret_digest(
    db: &Connection,
    name: &str,
) -> Result<Option<SealedDigest>, StoreError> {
    let Some(row) = db.row(query!(SECRET_DIGEST { name })).await? else {
        return Ok(None);
    };
    Ok(Some(SealedDigest {
        header: row.try_get("header")?,
        sha256: row.try_get("sha256")?,
    }))
}

/// Stores the encrypted verify token, or erases it.
pub(crate) async fn set_verify_token(
    db: &Connection,
    name: &str,
    sealed: Option<&[u8]>,
) -> Result<(), StoreError> {
    db.run(query!(SET_VERIFY_TOKEN { name, sealed })).await?;
    Ok(())
}

/// Stores the encrypted API key for `recover`, or erases it.
pub(crate) async fn set_recover_key(
    db: &Connection,
    name: &str,
    sealed: Option<&[u8]>,
) -> Result<(), StoreError> {
    db.run(query!(SET_RECOVER_KEY { name, sealed })).await?;
    Ok(())
}

pub(crate) async fn erase_secrets(db: &Connection, name: &str) -> Result<(), StoreError> {
    db.run(query!(ERASE_SECRETS { name })).await?;
    Ok(())
}

/// The revision that includes the changes of this transaction.
pub(crate) async fn revision(db: &Connection) -> Result<i64, StoreError> {
    Ok(db.value(query!(REVISION)).await?)
}

/// Whether all running processes use this revision or a later one.
pub(crate) async fn is_applied(db: &Connection, revision: i64) -> Result<bool, StoreError> {
    Ok(db.value(query!(IS_APPLIED { revision })).await?)
}

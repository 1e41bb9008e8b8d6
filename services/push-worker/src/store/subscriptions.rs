//! Finds the subscriptions that have work, and reads their settings and states.

use super::{CONFIRM, DISABLE, Error, REPORT_QUARANTINED, WITH_WORK};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, query};
use hooks_push_api::settings::StoredSettings;
use std::collections::{BTreeMap, HashMap};
use time::OffsetDateTime;

/// A row of the view `subscription_settings`. Its secrets are still encrypted.
#[derive(Debug, Clone, FromRow)]
pub struct StoredSubscription {
    pub id: SubscriptionId,
    /// A value that changes whenever the subscription's settings, secrets or source change.
    pub version: String,
    pub source: String,
    /// The settings that are stored as plain columns.
    #[from_row(rename = "settings")]
    pub columns: StoredSettings,
    /// The locations in a request that have held the source's credentials, such as
    /// `header:X-Gitlab-Token`.
    pub credentials: Vec<String>,
    pub scheme_headers: Vec<String>,
    pub secret: Vec<u8>,
    /// The secrets that are still valid after rotations, the newest first.
    pub previous_secrets: Vec<Vec<u8>>,
    pub encrypted_settings: Option<Vec<u8>>,
    /// For each scheme of the source, the age in seconds after which a signature needs renewal.
    pub renew_after: serde_json::Value,
    /// The provider's secrets, which ingest has stored so that workers can renew signatures
    /// (docs/design/verification.md#renewing-signatures).
    pub for_renewal: Option<Vec<u8>>,
    /// When ingest read the provider's secrets.
    pub configured_at: Option<OffsetDateTime>,
    pub updated_at: OffsetDateTime,
    /// When this row was read, by the database's clock.
    pub read_at: OffsetDateTime,
    /// When the source's secrets were last revoked, which means replaced without a period in which
    /// the old secrets still worked.
    pub secrets_revoked_at: Option<OffsetDateTime>,
    /// Whether the source still has the secret that it got at `secrets_revoked_at`, without a
    /// rotation since.
    pub has_first_secret: bool,
}

/// A subscription that has something to send.
#[derive(FromRow)]
struct WithWork {
    subscription_id: SubscriptionId,
}

/// Lists all subscriptions that have something to send.
pub async fn with_work(
    connection: &Connection,
    paused_sources: &[String],
) -> Result<Vec<SubscriptionId>, Error> {
    let query = query!(WITH_WORK { paused_sources });
    let rows: Vec<WithWork> = connection.poll_list(query).await?;
    Ok(rows.into_iter().map(|row| row.subscription_id).collect())
}

/// Stores the error of each quarantined subscription. None means that its quarantine has ended.
pub async fn report_quarantined(
    connection: &Connection,
    errors: &BTreeMap<&SubscriptionId, Option<&str>>,
) -> Result<(), Error> {
    let subscription_ids: Vec<&SubscriptionId> = errors.keys().copied().collect();
    let errors: Vec<Option<&str>> = errors.values().copied().collect();

    let query = query!(REPORT_QUARANTINED {
        subscription_ids,
        errors
    });
    connection.rows(query).await?;
    Ok(())
}

/// Returns which of the subscriptions are still active, with their cursors. Claimed deliveries may
/// be sent only for those (invariant "send only under a valid claim").
pub async fn confirm_active(
    connection: &Connection,
    subscriptions: &[&SubscriptionId],
) -> Result<HashMap<SubscriptionId, i64>, Error> {
    let rows = connection.rows(query!(CONFIRM { subscriptions })).await?;
    let cursors = rows
        .iter()
        .map(|row| (row.get("subscription_id"), row.get("cursor")));
    Ok(cursors.collect())
}

/// Disables a subscription because this build cannot read one of its settings, so that operators
/// notice the problem. `column` names the setting.
pub async fn disable_unusable(
    connection: &Connection,
    subscription_id: &SubscriptionId,
    column: &str,
) -> Result<(), Error> {
    log::error!(
        subscription = subscription_id.as_str();
        "disabling the subscription, because its setting `{column}` cannot be read"
    );

    let reason = format!("its setting `{column}` cannot be read: set it again");
    let query = query!(DISABLE {
        subscription_id,
        reason
    });
    connection.run(query).await?;
    Ok(())
}

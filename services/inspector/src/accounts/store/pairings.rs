//! Device pairings, by which `hooksctl login` gets a token for a user's account.

use hooks_inspector_api::accounts::PairingState;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::net::IpAddr;
use time::OffsetDateTime;
use uuid::Uuid;

hooks_postgres::statements! {
    /// Creates a pending pairing.
    CREATE =
        "insert into hooks_relay.pairings
             (id, device_hash, user_code, requested_scopes, expires_at, address,
             user_agent)
         values ($id, $device_hash, $user_code, $scopes,
             now() + make_interval(secs => $lifetime_seconds), $address, $user_agent)";

    LOCK_BY_DEVICE = include_str!("pairings_lock_by_device.sql");

    /// The pairing with the user code `$user_code`.
    BY_CODE =
        "select id, state, expires_at <= now() as expired, requested_scopes, granted_scopes,
             user_id,
             created_at, address, user_agent
         from hooks_relay.pairings where user_code = $user_code";

    /// Approves a pending pairing with the scopes that a user grants.
    APPROVE =
        "update hooks_relay.pairings
         set state = 'approved', user_id = $user_id, granted_scopes = $scopes
         where id = $id and state = 'pending' and expires_at > now()";

    /// Denies the pairing `$id`.
    DENY = "update hooks_relay.pairings set state = 'denied' where id = $id and state = 'pending'";

    /// Marks the pairing `$id` as done, when its token is fetched.
    FINISH = "update hooks_relay.pairings set state = 'done' where id = $id and state = 'approved'";
}

#[derive(Debug)]
pub struct NewPairing<'a> {
    pub id: Uuid,
    pub device_hash: Vec<u8>,
    pub user_code: &'a str,
    pub scopes: &'a [String],
    pub lifetime_seconds: u32,
    pub address: Option<IpAddr>,
    pub user_agent: &'a str,
}

#[derive(Debug, FromRow)]
pub struct Pairing {
    pub id: Uuid,
    pub state: PairingState,
    pub expired: bool,
    pub requested_scopes: Vec<String>,
    pub granted_scopes: Option<Vec<String>>,
    pub user_id: Option<Uuid>,
    pub created_at: OffsetDateTime,
    pub address: Option<IpAddr>,
    pub user_agent: String,
}

pub(crate) async fn create(db: &Connection, new: &NewPairing<'_>) -> Result<(), StoreError> {
    let lifetime_seconds = f64::from(new.lifetime_seconds);
    let query = query!(CREATE {
        id: new.id,
        device_hash: new.device_hash,
        user_code: new.user_code,
        scopes: new.scopes,
        lifetime_seconds,
        address: new.address,
        user_agent: new.user_agent
    });
    db.run(query).await?;
    Ok(())
}

/// The pairing of a device code, locked until the end of the transaction.
pub(crate) async fn lock_by_device(
    db: &Connection,
    device_hash: &[u8],
) -> Result<Option<Pairing>, StoreError> {
    let query = query!(LOCK_BY_DEVICE { device_hash });
    Ok(db.find(query).await?)
}

pub(crate) async fn by_code(
    db: &Connection,
    user_code: &str,
) -> Result<Option<Pairing>, StoreError> {
    Ok(db.find(query!(BY_CODE { user_code })).await?)
}

/// Approves a pairing. Returns false if it is no longer pending.
pub(crate) async fn approve(
    db: &Connection,
    id: Uuid,
    user_id: Uuid,
    scopes: &[String],
) -> Result<bool, StoreError> {
    let query = query!(APPROVE {
        id,
        user_id,
        scopes
    });
    Ok(db.run(query).await? == 1)
}

/// Denies a pairing. Returns false if it is no longer pending.
pub(crate) async fn deny(db: &Connection, id: Uuid) -> Result<bool, StoreError> {
    Ok(db.run(query!(DENY { id })).await? == 1)
}

/// Marks an approved pairing as done. Returns false if the token was already fetched.
pub(crate) async fn finish(db: &Connection, id: Uuid) -> Result<bool, StoreError> {
    Ok(db.run(query!(FINISH { id })).await? == 1)
}

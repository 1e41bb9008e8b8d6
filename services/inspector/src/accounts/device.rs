//! Device pairing, by which `hooksctl login` gets a token for a user's account. The command line
//! shows a code, which the user confirms in a browser, where they also choose the scopes. The token
//! is created only when the command line fetches it, so its text never has to be stored.

use super::store::pairings::{NewPairing, Pairing};
use super::store::tokens::TokenRecord;
use super::store::users::UserCredentials;
use super::tokens::may_grant_scope;
use super::{password, random_text, rate_limit, store, users};
use crate::http::IncomingRequest;
use crate::http::caller::Caller;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::token::{self, ACCOUNT_SCOPE, ADMIN_SCOPE};
use hooks_inspector_api::accounts::{PairingState, User, clean_scopes};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{ErrorCode, TokenKind};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use rand::RngExt as _;
use sha2::{Digest, Sha256};
use uuid::Uuid;

/// The time between two polls: the default of RFC 8628.
pub const POLL_INTERVAL_SECONDS: u32 = 5;
/// How long a user has to confirm a code.
pub const LIFETIME_SECONDS: u32 = 900;
/// A user code has two groups of this many characters, such as `ABCD-2345`.
const GROUP_LENGTH: usize = 4;
/// The characters of a user code. It excludes letters and digits that look alike.
const ALPHABET: &[u8] = b"23456789ABCDEFGHJKMNPQRSTVWXYZ";

/// The codes for a new pairing.
#[derive(Debug)]
pub struct NewCodes {
    /// The secret with which the command line polls.
    pub device_code: String,
    /// The short code that the user confirms in a browser.
    pub user_code: String,
}

fn user_code() -> String {
    format!("{}-{}", random_group(), random_group())
}

fn random_group() -> String {
    let mut rng = rand::rng();
    (0..GROUP_LENGTH)
        .map(|_| ALPHABET[rng.random_range(0..ALPHABET.len())] as char)
        .collect()
}

/// Normalises a typed code: any case, with or without the dash.
pub fn normalize_code(text: &str) -> String {
    let letters: String = text
        .chars()
        .filter(char::is_ascii_alphanumeric)
        .take(2 * GROUP_LENGTH)
        .collect();
    let code = letters.to_ascii_uppercase();
    if code.len() != 2 * GROUP_LENGTH {
        return code;
    }

    let (first_group, second_group) = code.split_at(GROUP_LENGTH);
    format!("{first_group}-{second_group}")
}

/// Stores a new pairing that requests these scopes.
pub(crate) async fn start(
    state: &AppState,
    incoming: &IncomingRequest,
    scopes: Vec<String>,
) -> Result<NewCodes, Error> {
    let db = state.connection().await?;
    rate_limit::take_for_address(&db, rate_limit::DEVICE_START, &incoming.origin).await?;

    let codes = NewCodes {
        device_code: random_text(),
        user_code: user_code(),
    };
    let id = Uuid::new_v4();
    let new = NewPairing {
        id,
        device_hash: Sha256::digest(codes.device_code.as_bytes()).to_vec(),
        user_code: &codes.user_code,
        scopes: &scopes,
        lifetime_seconds: LIFETIME_SECONDS,
        address: incoming.origin.address,
        user_agent: &incoming.origin.user_agent,
    };
    store::pairings::create(&db, &new).await?;

    let entry = AuditEntry::new(
        AuditAction::DevicePairingStart,
        format!("device_pairing:{id}"),
    )
    .details(serde_json::json!({ "scopes": scopes }));
    record(&db, &Caller::default().actor(&incoming.origin), entry).await?;
    Ok(codes)
}

/// The result of a poll.
#[derive(Debug)]
pub enum PollOutcome {
    Pending,
    Ready {
        token: hooks_core::Secret,
        user_id: Uuid,
        scopes: Vec<String>,
    },
}

/// Returns the token of an approved pairing. Only the first poll after the approval gets it.
pub(crate) async fn poll(
    state: &AppState,
    incoming: &IncomingRequest,
    device_code: &str,
) -> Result<PollOutcome, Error> {
    let db = state.connection().await?;
    let hash = Sha256::digest(device_code.as_bytes()).to_vec();

    // Polls are limited per pairing, so that another client at the same address can't use them up.
    // Only unknown codes count against the address.
    let poller = match store::pairings::lock_by_device(&db, &hash).await? {
        Some(pairing) => pairing.id.to_string(),
        None => rate_limit::address_key(incoming.origin.address),
    };
    rate_limit::take(&db, rate_limit::DEVICE_POLL, &poller).await?;

    transaction(&db, async {
        let pairing = store::pairings::lock_by_device(&db, &hash)
            .await?
            .ok_or(Error::NotFound("device code"))?;
        match pairing.state {
            PairingState::Denied => Err(Error::Forbidden("the pairing was denied")),
            PairingState::Done => Err(already_fetched()),
            PairingState::Pending | PairingState::Approved if pairing.expired => Err(Error::gone(
                ErrorCode::Expired,
                "the pairing has expired; start a new one",
            )),
            PairingState::Pending => Ok(PollOutcome::Pending),
            PairingState::Approved => issue_token(&db, incoming, &pairing).await,
        }
    })
    .await
}

/// Creates the token, in the transaction that marks the pairing as done.
async fn issue_token(
    db: &Connection,
    incoming: &IncomingRequest,
    pairing: &Pairing,
) -> Result<PollOutcome, Error> {
    let owner_id = pairing.user_id.ok_or(Error::Internal)?;
    let scopes = pairing.granted_scopes.clone().ok_or(Error::Internal)?;

    let owner = store::users::get_active(db, owner_id).await?;
    let owner = owner.ok_or(Error::Forbidden(
        "the account that approved the pairing is deactivated",
    ))?;
    if store::oidc::is_unverified(db, owner_id).await? {
        return Err(Error::Forbidden(
            "the account that approved the pairing must sign in with single sign-on",
        ));
    }

    // If several polls run concurrently, only one gets the token.
    if !store::pairings::finish(db, pairing.id).await? {
        return Err(already_fetched());
    }

    let text = token::mint();
    let new = TokenRecord {
        id: Uuid::new_v4(),
        name: "device-pairing",
        kind: TokenKind::Pat,
        scopes: &scopes,
        secret_hash: token::hash(text.expose_secret()),
        owner_id: Some(owner_id),
        lifetime_seconds: None,
        created_by: Some(owner_id),
        not_after: None,
    };
    let row = store::tokens::create(db, &new).await?;

    let caller = Caller::for_user(owner);
    let entry = AuditEntry::new(AuditAction::TokenCreate, format!("token:{}", row.id))
        .details(serde_json::json!({"kind": "pat", "scopes": scopes, "via": "device_pairing"}));
    record(db, &caller.actor(&incoming.origin), entry).await?;

    Ok(PollOutcome::Ready {
        token: text,
        user_id: owner_id,
        scopes,
    })
}

/// Approves a pairing for the signed-in user, who must enter their password again unless they use
/// single sign-on.
pub(crate) async fn approve(
    state: &AppState,
    incoming: &IncomingRequest,
    caller: &Caller,
    code: &str,
    password: &str,
    granted_scopes: &[String],
) -> Result<(), Error> {
    let Some(user) = &caller.user else {
        return Err(Error::Unauthorized);
    };
    let credentials = users::begin_confirmation(state, user).await?;
    let is_confirmed = confirm_identity(state, &credentials, password).await?;

    let db = state.connection().await?;
    if !is_confirmed {
        let entry = AuditEntry::new(
            AuditAction::DevicePairingApprove,
            "device_pairing:(wrong password)",
        )
        .rejected();
        record(&db, &caller.actor(&incoming.origin), entry).await?;
        return Err(Error::BadCredentials);
    }

    transaction(&db, async {
        let user = users::lock_verified(&db, &credentials).await?;

        let pairing = store::pairings::by_code(&db, &normalize_code(code)).await?;
        let pairing = require_pending(pairing)?;
        check_granted_scopes(&user, &pairing, granted_scopes)?;

        if !store::pairings::approve(&db, pairing.id, user.id, granted_scopes).await? {
            return Err(already_decided());
        }

        let subject = format!("device_pairing:{}", pairing.id);
        let entry = AuditEntry::new(AuditAction::DevicePairingApprove, subject)
            .details(serde_json::json!({ "scopes": granted_scopes }));
        Ok(record(&db, &caller.actor(&incoming.origin), entry).await?)
    })
    .await
}

/// Whether the user has entered the correct password, or needs none because they use single
/// sign-on.
async fn confirm_identity(
    state: &AppState,
    credentials: &UserCredentials,
    password: &str,
) -> Result<bool, Error> {
    if credentials.oidc_issuer.is_some() {
        return Ok(true);
    }

    let hash = credentials.password_hash.as_str();
    if hash == password::NO_PASSWORD_HASH {
        return Err(Error::conflict(
            ErrorCode::NoPassword,
            "this account has no password; set one under Account first",
        ));
    }
    state
        .hasher
        .verify(password::Requester::Known, password, Some(hash))
        .await
}

/// Fails unless the command line has requested each scope, and the user may grant it.
fn check_granted_scopes(user: &User, pairing: &Pairing, scopes: &[String]) -> Result<(), Error> {
    if scopes.is_empty() {
        return Err(Error::invalid_as(
            ErrorCode::NoScopes,
            "grant at least one scope",
        ));
    }

    let requested_scopes = &pairing.requested_scopes;
    if !scopes.iter().all(|scope| requested_scopes.contains(scope)) {
        return Err(Error::Forbidden(
            "the command line did not request one of the granted scopes",
        ));
    }

    if !scopes.iter().all(|scope| may_grant_scope(user, scope)) {
        return Err(Error::Forbidden(
            "this account does not have one of the granted scopes",
        ));
    }
    Ok(())
}

/// Denies the pending pairing that has this user code.
pub(crate) async fn deny(
    state: &AppState,
    incoming: &IncomingRequest,
    caller: &Caller,
    code: &str,
) -> Result<(), Error> {
    let db = state.connection().await?;
    let pairing = store::pairings::by_code(&db, &normalize_code(code)).await?;
    let pairing = pairing.ok_or(Error::NotFound("user_code"))?;

    if !store::pairings::deny(&db, pairing.id).await? {
        return Err(already_decided());
    }

    let entry = AuditEntry::new(
        AuditAction::DevicePairingDeny,
        format!("device_pairing:{}", pairing.id),
    );
    Ok(record(&db, &caller.actor(&incoming.origin), entry).await?)
}

/// Returns the pairing if it can still be approved or denied.
pub fn require_pending(pairing: Option<Pairing>) -> Result<Pairing, Error> {
    let pairing = pairing.ok_or(Error::NotFound("user_code"))?;

    if pairing.state != PairingState::Pending {
        return Err(already_decided());
    }
    if pairing.expired {
        return Err(Error::gone(
            ErrorCode::PairingExpired,
            "the pairing has expired; start a new one",
        ));
    }
    Ok(pairing)
}

fn already_decided() -> Error {
    Error::conflict(
        ErrorCode::PairingNotPending,
        "the pairing was already approved or denied",
    )
}

fn already_fetched() -> Error {
    Error::gone(
        ErrorCode::Fetched,
        "the token was already fetched; start a new pairing",
    )
}

/// The requested scopes without duplicates. Default: `account`.
pub fn requested_scopes(scopes: &[String], wants_admin: bool) -> Result<Vec<String>, Error> {
    let mut scopes = clean_scopes(scopes).map_err(|error| error.within("scopes"))?;

    if scopes.is_empty() {
        scopes.push(ACCOUNT_SCOPE.to_owned());
    }
    if wants_admin && !scopes.iter().any(|scope| scope == ADMIN_SCOPE) {
        scopes.push(ADMIN_SCOPE.to_owned());
    }
    Ok(scopes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_codes_are_normalised() {
        for typed in ["abcd-2345", " ABCD2345", "abcd 2345"] {
            assert_eq!(normalize_code(typed), "ABCD-2345");
        }
        assert_eq!(user_code().len(), 9);
        assert_eq!(normalize_code("é"), "");
    }
}

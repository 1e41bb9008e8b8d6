//! Users, tokens and sessions. This file identifies the caller of a request.

pub mod api;
pub mod device;
pub mod invites;
mod known_browser;
pub mod login_link;
pub mod oidc;
pub mod password;
pub mod rate_limit;
mod rejected_tokens;
pub mod session;
pub mod signup;
pub mod store;
pub mod tokens;
pub mod users;

use crate::http::IncomingRequest;
use crate::http::caller::{Caller, Identification};
use crate::http::error::Error;
use crate::sources;
use crate::state::AppState;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_core::secrets::token;
use hooks_inspector_api::accounts::Token;
use hooks_postgres::Connection;

/// The name of the session cookie, without the prefix `hooks_` that all our cookies get.
pub const SESSION_COOKIE: &str = "session";

/// 32 random bytes as text, for session secrets and device codes.
pub fn random_text() -> String {
    let bytes: [u8; 32] = rand::random();
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Identifies the caller. A bearer token takes precedence over a cookie. A token that is unknown,
/// revoked or expired, or whose owner is deactivated, is rejected instead of treated as anonymous.
pub(crate) async fn identify(
    state: &AppState,
    incoming: &IncomingRequest,
    cookie: Option<&str>,
) -> Result<Identification, Error> {
    state.store_oidc_policy().await?;

    let identification = if let Some(value) = incoming.header("authorization") {
        let text = token::from_authorization(value.as_bytes()).ok_or(Error::Unauthorized)?;
        Identification {
            caller: by_token(state, incoming, text).await?,
            renewed_cookie: None,
        }
    } else if let Some(cookie) = cookie {
        session::resume(state, incoming, cookie).await?
    } else {
        Identification::default()
    };

    if !identification.caller.is_anonymous() {
        load_sources(state).await?;
    }
    Ok(identification)
}

/// Loads what a signed-in caller needs to know about the sources, unless it is loaded already.
async fn load_sources(state: &AppState) -> Result<(), Error> {
    // Otherwise managed sources would seem deleted right after the start.
    if !state.sources.is_loaded() {
        state.live_sources.reload().await?;
    }

    // Events must be masked before they are shown, which requires knowing where each source has its
    // credentials.
    if state.schemes.needs_locations() {
        let db = state.connection().await?;
        let locations = sources::store::sources::locations(&db).await?;
        state.schemes.add_locations(locations);
    }
    Ok(())
}

/// Whether the caller may still read exactly the same sources.
///
/// Streams and downloads call this regularly, because they keep running long after their request
/// was authorised.
pub(crate) async fn has_same_read_access(state: &AppState, caller: &Caller) -> Result<bool, Error> {
    let Some(current) = reload_caller(state, caller).await? else {
        return Ok(false);
    };
    Ok(current.may_read()
        && current.visible_sources() == caller.visible_sources()
        && current.reads_credentials() == caller.reads_credentials())
}

/// Looks up the caller again. None if the session or the token has ended, or if the user is
/// deactivated.
pub(crate) async fn reload_caller(
    state: &AppState,
    caller: &Caller,
) -> Result<Option<Caller>, Error> {
    let db = state.connection().await?;
    let mut current = caller.clone();

    if let Some(token) = &caller.token {
        let row = store::tokens::get(&db, token.id).await?;
        current.rights = store::tokens::rights(&db, token.id).await?;

        let Some(row) = row else { return Ok(None) };
        if current.rights.is_none() || row.owner_user_id != token.owner_user_id {
            return Ok(None);
        }
        current.token = Some(row);
    }

    if let Some(session_id) = caller.session_id()
        && store::sessions::find(&db, session_id).await?.is_none()
    {
        return Ok(None);
    }

    if let Some(user_id) = caller.user_id() {
        let Some(user) = store::users::get_active(&db, user_id).await? else {
            return Ok(None);
        };
        current.user = Some(user);
    }
    Ok(Some(current))
}

/// Identifies the sender of a bearer token. Rejections go to the audit log.
async fn by_token(
    state: &AppState,
    incoming: &IncomingRequest,
    text: &str,
) -> Result<Caller, Error> {
    let db = state.connection().await?;
    let Some(row) = store::tokens::find(&db, &token::hash(text)).await? else {
        state.pool.check_commits_can_finish()?;
        rejected_tokens::record_unknown(&db, &incoming.origin).await?;
        return Err(Error::Unauthorized);
    };
    let token = row.token;

    if let Some(reason) = row.end_reason {
        state.pool.check_commits_can_finish()?;
        rejected_tokens::record_ended(&db, &incoming.origin, token, &reason).await?;
        return Err(Error::Unauthorized);
    }

    let Some(rights) = store::tokens::rights(&db, token.id).await? else {
        state.pool.check_commits_can_finish()?;
        let rejection = reject_for_owner(state, &db, incoming, token).await?;
        return Err(rejection);
    };

    let user = match token.owner_user_id {
        None => None,
        Some(id) => store::users::get(&db, id).await?,
    };

    // Reading must also work while the database accepts no writes.
    if let Err(error) = store::tokens::note_use(&db, token.id).await {
        log::debug!("cannot record the use of a token: {error}");
    }

    Ok(Caller {
        user,
        browser: None,
        token: Some(token),
        rights: Some(rights),
    })
}

/// Records the use of a valid token whose owner has lost access. Returns the error for its sender.
async fn reject_for_owner(
    state: &AppState,
    db: &Connection,
    incoming: &IncomingRequest,
    token: Token,
) -> Result<Error, Error> {
    if let Some(owner) = token.owner_user_id
        && store::oidc::is_unverified(db, owner).await?
    {
        rejected_tokens::record_ended(db, &incoming.origin, token, "owner_unverified").await?;

        let issuer = store::oidc::issuer(db, owner).await?;
        let remedy = match &state.config.inspector.oidc {
            Some(oidc) if issuer.as_ref() == Some(&oidc.issuer) => {
                format!("Sign in at {}/login", oidc.base_url())
            }
            Some(_) => "Ask an administrator for a link that connects single sign-on".to_owned(),
            None => "Ask an administrator for a new password".to_owned(),
        };
        return Ok(Error::SignInRequired(remedy));
    }

    rejected_tokens::record_ended(db, &incoming.origin, token, "owner_deactivated").await?;
    Ok(Error::Unauthorized)
}

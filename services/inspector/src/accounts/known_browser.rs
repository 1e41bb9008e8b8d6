//! Recognises the browsers that have signed in to an account before (OWASP's "device cookie"). A
//! known browser has its own rate limits, so an attacker can't lock the user out by using up the
//! account's sign-in attempts. A browser has one cookie for each account. The cookie outlasts
//! sessions, and grants no access.

use super::random_text;
use super::store::known_browsers;
use crate::http::error::Error;
use crate::http::{IncomingRequest, set_cookie};
use crate::state::AppState;
use hooks_core::secrets::token::hash;
use hooks_postgres::Connection;
use std::time::Duration;
use uuid::Uuid;

/// How long a browser stays known. Browsers keep no cookie for longer.
const LIFETIME: Duration = Duration::from_secs(400 * 86_400);
/// The maximum number of browsers that are remembered for a user. Each cookie allows more password
/// guesses, so somebody who once knew the password must not be able to collect many.
const MAX_PER_USER: i64 = 20;
/// The maximum number of cookies that are looked up for one request. Each costs a query, and few
/// people have more accounts.
const MAX_LOOKUPS: usize = 5;
const COOKIE_PREFIX: &str = "browser_";

fn cookie_name(user_id: Uuid) -> String {
    format!("{COOKIE_PREFIX}{}", user_id.simple())
}

/// The secret of the browser that sent the request, if it has signed in as this user before.
pub(crate) async fn find<'a>(
    db: &Connection,
    incoming: &'a IncomingRequest,
    user_id: Uuid,
) -> Result<Option<&'a str>, Error> {
    let Some(secret) = incoming.cookies.get(&cookie_name(user_id)) else {
        return Ok(None);
    };

    if !known_browsers::exists(db, user_id, &hash(secret), LIFETIME).await? {
        return Ok(None);
    }
    Ok(Some(secret))
}

/// As [`find`], for a sign-in whose user is not known yet.
pub(crate) async fn find_for_any_user<'a>(
    db: &Connection,
    incoming: &'a IncomingRequest,
) -> Result<Option<&'a str>, Error> {
    let user_ids: Vec<Uuid> = incoming
        .cookies
        .names()
        .filter_map(|name| name.strip_prefix(COOKIE_PREFIX)?.parse().ok())
        .take(MAX_LOOKUPS)
        .collect();

    for user_id in user_ids {
        if let Some(secret) = find(db, incoming, user_id).await? {
            return Ok(Some(secret));
        }
    }
    Ok(None)
}

/// Records a sign-in. Returns the cookie to set. An unknown cookie is replaced, because somebody
/// may have planted it.
pub(crate) async fn remember(
    state: &AppState,
    db: &Connection,
    incoming: &IncomingRequest,
    user_id: Uuid,
) -> Result<String, Error> {
    let secret = match find(db, incoming, user_id).await? {
        Some(secret) => secret.to_owned(),
        None => random_text(),
    };
    known_browsers::record(db, user_id, &hash(&secret), MAX_PER_USER).await?;

    Ok(set_cookie(
        &cookie_name(user_id),
        &secret,
        LIFETIME.as_secs(),
        incoming.secure_cookies(state),
    ))
}

/// Forgets all browsers of a user, except the one that sent the request.
pub(crate) async fn forget_others(
    db: &Connection,
    incoming: &IncomingRequest,
    user_id: Uuid,
) -> Result<(), Error> {
    let current_hash = incoming.cookies.get(&cookie_name(user_id)).map(hash);
    Ok(known_browsers::keep_one(db, user_id, current_hash.as_deref()).await?)
}

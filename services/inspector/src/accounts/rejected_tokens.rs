//! Records rejected bearer tokens in the audit log. Anyone can send any number of bad tokens, so a
//! rejection is recorded at most once per minute for each token and reason, or for each address if
//! the token is unknown. Unknown tokens also share an overall limit. Requests beyond these limits
//! write nothing.

use super::rate_limit::{self, ALL_UNKNOWN_TOKENS, REJECTED_TOKEN, RateLimit};
use crate::http::caller::{Caller, RequestOrigin};
use crate::http::error::Error;
use hooks_inspector_api::accounts::Token;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::Connection;
use serde_json::json;

/// Records the use of a token that was valid once.
pub(crate) async fn record_ended(
    db: &Connection,
    origin: &RequestOrigin,
    token: Token,
    reason: &str,
) -> Result<(), Error> {
    let subject = format!("token:{}", token.id);
    let token_and_reason = format!("{subject} {reason}");
    if !take_all(db, &[(REJECTED_TOKEN, &token_and_reason)]).await? {
        return Ok(());
    }

    let caller = Caller {
        token: Some(token),
        ..Caller::default()
    };
    record_rejection(db, &caller, origin, subject, reason).await
}

/// Records the use of an unknown token, without its text or anything derived from it.
pub(crate) async fn record_unknown(db: &Connection, origin: &RequestOrigin) -> Result<(), Error> {
    let address = rate_limit::address_key(origin.address);
    if !take_all(
        db,
        &[(REJECTED_TOKEN, &address), (ALL_UNKNOWN_TOKENS, "all")],
    )
    .await?
    {
        return Ok(());
    }

    let subject = "token:(unknown)".to_owned();
    record_rejection(db, &Caller::default(), origin, subject, "unknown").await
}

/// Takes one attempt from each limit, and returns whether that succeeded. All limits are checked
/// first, so that a request beyond a limit writes nothing. A concurrent request may still take the
/// last attempt after that check.
async fn take_all(db: &Connection, limits: &[(RateLimit, &str)]) -> Result<bool, Error> {
    for (limit, subject) in limits {
        if !rate_limit::has_attempt_left(db, *limit, subject).await? {
            return Ok(false);
        }
    }

    for (limit, subject) in limits {
        match rate_limit::take(db, *limit, subject).await {
            Err(Error::RateLimited(_)) => return Ok(false),
            other => other?,
        }
    }
    Ok(true)
}

async fn record_rejection(
    db: &Connection,
    caller: &Caller,
    origin: &RequestOrigin,
    subject: String,
    reason: &str,
) -> Result<(), Error> {
    let entry = AuditEntry::new(AuditAction::TokenUse, subject)
        .rejected()
        .details(json!({ "reason": reason }));
    Ok(record(db, &caller.actor(origin), entry).await?)
}

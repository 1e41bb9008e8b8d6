//! Browser sessions. The cookie is `<id>.<secret>`, and the database stores a hash of the secret.
//! Every sign-in creates a new session and ends the browser's previous session, which prevents
//! session fixation.

use super::password::{Requester, require_enabled};
use super::rate_limit::{
    self, LOGIN_ACCOUNT, LOGIN_ADDRESS, LOGIN_BROWSER, LOGIN_BROWSER_FAILURES, RateLimit,
};
use super::signup::MAX_EMAIL_BYTES;
use super::store::sessions::NewSession;
use super::{SESSION_COOKIE, known_browser, random_text, store, users};
use crate::accounts::store::ANY_OWNER;
use crate::http::caller::{Browser, Caller, Identification};
use crate::http::error::Error;
use crate::http::{IncomingRequest, csrf, set_cookie};
use crate::state::AppState;
use hooks_inspector_api::accounts::User;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use uuid::Uuid;

/// Minimum time between two extensions of a session.
const PROLONG_EVERY_SECONDS: f64 = 3600.0;
/// The length of [`random_text`]: 32 bytes in Base64 without padding.
const SECRET_LENGTH: usize = 43;

/// The result of a sign-in.
#[derive(Debug)]
pub struct SignedIn {
    /// The `Set-Cookie` header of the session.
    pub session_cookie: String,
    /// The `Set-Cookie` header that marks the browser as known (see `known_browser`).
    pub browser_cookie: String,
}

/// Returns the session id and the secret in a cookie.
fn parse_cookie(cookie: &str) -> Option<(Uuid, &str)> {
    let (id, secret) = cookie.split_once('.')?;
    if secret.len() != SECRET_LENGTH {
        return None;
    }
    Some((id.parse().ok()?, secret))
}

/// Identifies the user of a cookie. The caller is anonymous if the cookie is invalid or expired, or
/// if the user is deactivated.
pub(crate) async fn resume(
    state: &AppState,
    incoming: &IncomingRequest,
    cookie: &str,
) -> Result<Identification, Error> {
    let Some((id, secret)) = parse_cookie(cookie) else {
        return Ok(Identification::default());
    };

    let db = state.connection().await?;
    let Some(session) = store::sessions::find(&db, id).await? else {
        return Ok(Identification::default());
    };

    let secret_hash = Sha256::digest(secret.as_bytes());
    let is_correct = bool::from(secret_hash.as_slice().ct_eq(&session.secret_hash));
    if !is_correct {
        return Ok(Identification::default());
    }

    let Some(user) = store::users::get_active(&db, session.user_id).await? else {
        return Ok(Identification::default());
    };

    // Background requests don't extend the session, or an open page would keep it alive forever.
    let mut renewed_cookie = None;
    if session.idle_seconds > PROLONG_EVERY_SECONDS && !incoming.is_background() {
        match store::sessions::prolong(&db, id, state.config.inspector.session_ttl).await {
            Ok(()) => renewed_cookie = Some(session_cookie(state, incoming, cookie)),
            // Pages must open even while the database accepts no writes, because they explain that
            // problem.
            Err(error) => log::debug!("cannot extend a session: {error}"),
        }
    }

    let browser = Browser {
        session_id: id,
        csrf: csrf::session_token(secret),
    };
    Ok(Identification {
        caller: Caller::in_browser(user, browser),
        renewed_cookie,
    })
}

/// Builds the `Set-Cookie` header for a session that was just created or extended.
fn session_cookie(state: &AppState, incoming: &IncomingRequest, value: &str) -> String {
    let max_age = state.config.inspector.session_ttl.as_secs();
    let is_secure = incoming.secure_cookies(state);
    set_cookie(SESSION_COOKIE, value, max_age, is_secure)
}

/// The hashing queue and the two rate limits that apply to one sign-in.
struct SignInLimits<'a> {
    requester: Requester,
    attempts: RateLimit,
    attempts_subject: &'a str,
    failures: RateLimit,
    failures_subject: &'a str,
}

impl<'a> SignInLimits<'a> {
    fn for_known_browser(secret: &'a str) -> Self {
        Self {
            requester: Requester::Known,
            attempts: LOGIN_BROWSER,
            attempts_subject: secret,
            failures: LOGIN_BROWSER_FAILURES,
            failures_subject: secret,
        }
    }

    fn for_unauthenticated(address: &'a str, account: &'a str) -> Self {
        Self {
            requester: Requester::Unauthenticated,
            attempts: LOGIN_ADDRESS,
            attempts_subject: address,
            failures: LOGIN_ACCOUNT,
            failures_subject: account,
        }
    }

    /// Counts the attempt, and counts it as a failure until the password proves correct.
    async fn take(&self, db: &Connection) -> Result<(), Error> {
        rate_limit::take(db, self.attempts, self.attempts_subject).await?;
        rate_limit::take(db, self.failures, self.failures_subject).await
    }

    async fn refund_failure(&self, db: &Connection) -> Result<(), Error> {
        rate_limit::refund(db, self.failures, self.failures_subject).await
    }
}

/// Signs in with a password. Every attempt counts against the client's address. Failed attempts
/// also count against the account, whether it exists or not. A browser that has signed in to the
/// account before has its own two limits instead.
pub(crate) async fn sign_in(
    state: &AppState,
    incoming: &IncomingRequest,
    previous_session: Option<Uuid>,
    email: &str,
    password: &str,
) -> Result<SignedIn, Error> {
    let db = state.connection().await?;
    let account = email.trim().to_lowercase();
    let address = rate_limit::address_key(incoming.origin.address);
    let credentials = store::users::by_email(&db, &account).await?;

    let browser_secret = match &credentials {
        Some(row) => known_browser::find(&db, incoming, row.user.id).await?,
        None => None,
    };
    let limits = match browser_secret {
        Some(secret) => SignInLimits::for_known_browser(secret),
        None => SignInLimits::for_unauthenticated(&address, &account),
    };
    if let Err(error) = limits.take(&db).await {
        let audit_allowance = rate_limit::take(&db, rate_limit::LIMITED_LOGIN, &address).await;
        if audit_allowance.is_ok() {
            record_rejection(&db, incoming, &account, "rate_limited").await?;
        }
        return Err(error);
    }

    if let Err(error) = require_enabled(&state.config) {
        record_rejection(&db, incoming, &account, "oidc_required").await?;
        return Err(error);
    }

    // Hashing may have to wait. Return the connection to the pool meanwhile.
    drop(db);
    let hash = credentials.as_ref().map(|row| row.password_hash.as_str());
    let is_correct = state
        .hasher
        .verify(limits.requester, password, hash)
        .await?;

    let db = state.connection().await?;
    if !is_correct {
        record_rejection(&db, incoming, &account, "bad_credentials").await?;
        return Err(Error::BadCredentials);
    }
    let Some(verified) = credentials else {
        return Err(Error::BadCredentials);
    };
    limits.refund_failure(&db).await?;

    if verified.user.deactivated_at.is_some() {
        record_rejection(&db, incoming, &account, "deactivated").await?;
        return Err(Error::Forbidden("this account is deactivated"));
    }

    let result = transaction(&db, async {
        let user = users::lock_verified(&db, &verified).await?;
        begin(state, &db, incoming, previous_session, user).await
    })
    .await;
    if matches!(result, Err(Error::BadCredentials)) {
        record_rejection(&db, incoming, &account, "bad_credentials").await?;
    }
    result
}

async fn record_rejection(
    db: &Connection,
    incoming: &IncomingRequest,
    account: &str,
    reason: &str,
) -> Result<(), Error> {
    let entry = AuditEntry::new(
        AuditAction::SessionCreate,
        format!("account:{}", loggable_email(account)),
    )
    .rejected()
    .details(serde_json::json!({ "reason": reason }));
    Ok(record(db, &Caller::default().actor(&incoming.origin), entry).await?)
}

/// The entered email address as the audit log may show it.
///
/// Users sometimes type their password as the address. Such text must not reach the audit log.
fn loggable_email(account: &str) -> String {
    if !account.contains('@') || account.len() > MAX_EMAIL_BYTES {
        return "(not an address)".to_owned();
    }
    account.chars().filter(|c| !c.is_control()).collect()
}

/// Creates a session, and ends the browser's previous session if it has one.
pub(crate) async fn begin(
    state: &AppState,
    db: &Connection,
    incoming: &IncomingRequest,
    previous_session: Option<Uuid>,
    user: User,
) -> Result<SignedIn, Error> {
    if store::oidc::is_unverified(db, user.id).await? {
        return Err(Error::Forbidden(
            "this account must sign in with single sign-on",
        ));
    }

    if let Some(previous_id) = previous_session {
        store::sessions::delete(db, previous_id, ANY_OWNER).await?;
    }

    let id = Uuid::new_v4();
    let secret = random_text();
    let new = NewSession {
        id,
        user_id: user.id,
        secret_hash: Sha256::digest(secret.as_bytes()).to_vec(),
        ttl: state.config.inspector.session_ttl,
        address: incoming.origin.address,
        user_agent: &incoming.origin.user_agent,
    };
    store::sessions::create(db, &new).await?;

    let browser = Browser {
        session_id: id,
        csrf: csrf::session_token(&secret),
    };
    let caller = Caller::in_browser(user.clone(), browser);
    let entry = AuditEntry::new(AuditAction::SessionCreate, format!("session:{id}"));
    record(db, &caller.actor(&incoming.origin), entry).await?;

    Ok(SignedIn {
        session_cookie: session_cookie(state, incoming, &format!("{id}.{secret}")),
        browser_cookie: known_browser::remember(state, db, incoming, user.id).await?,
    })
}

/// Ends the caller's session. Returns the cookie that removes it from the browser.
pub(crate) async fn sign_out(
    state: &AppState,
    incoming: &IncomingRequest,
    caller: &Caller,
) -> Result<String, Error> {
    if let Some(id) = caller.session_id() {
        let db = state.connection().await?;
        store::sessions::delete(&db, id, ANY_OWNER).await?;

        let entry = AuditEntry::new(AuditAction::SessionDelete, format!("session:{id}"));
        record(&db, &caller.actor(&incoming.origin), entry).await?;
    }

    let is_secure = incoming.secure_cookies(state);
    Ok(set_cookie(SESSION_COOKIE, "", 0, is_secure))
}

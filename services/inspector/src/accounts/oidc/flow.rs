//! The steps of single sign-on. [`start`] sends the browser to the identity provider. When the
//! browser returns, [`finish`] finds, creates or connects the user's account, and signs them in.

use super::failure::ProviderFailure;
use super::id_token::Identity;
use super::provider::SignInSeed;
use crate::accounts::session::{self, SignedIn};
use crate::accounts::store::invites::InviteState;
use crate::accounts::store::oidc::{PROVIDER_SUBJECT, PendingSignIn};
use crate::accounts::store::users::UserCredentials;
use crate::accounts::{known_browser, password, random_text, rate_limit, signup, store, users};
use crate::http::caller::Caller;
use crate::http::error::Error;
use crate::http::{RequestContext, set_cookie};
use hooks_inspector_api::ErrorCode;
use hooks_inspector_api::accounts::User;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::config::OidcSettings;
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use serde_json::json;
use std::time::Duration;
use url::Url;
use uuid::Uuid;

const COOKIE: &str = "oidc";
/// How long a user may take at the provider.
const LIFETIME: Duration = Duration::from_secs(600);
/// The length limit for the path to open after a sign-in. The path is stored, and unauthenticated
/// clients choose it, so a longer path is ignored.
const MAX_NEXT_BYTES: usize = 4096;
/// The maximum length of a reason in the audit log: enough for our message and the provider's
/// explanation.
const MAX_REASON_CHARS: usize = 800;
/// The subject of the audit entries for failed sign-ins, unless the provider is at fault.
const SUBJECT: &str = "single sign-on";
const ENDED: Error = Error::Forbidden(
    "this sign-in has expired, was already used, or began in another browser; sign in again",
);

impl From<ProviderFailure> for Error {
    fn from(failure: ProviderFailure) -> Self {
        match failure {
            ProviderFailure::Unusable(_) | ProviderFailure::ClientRejected(_) => {
                Error::ProviderUnavailable(failure.to_string())
            }
            ProviderFailure::Denied(_)
            | ProviderFailure::CodeRejected(_)
            | ProviderFailure::InvalidToken(_) => Error::invalid(failure.to_string()),
        }
    }
}

/// Why a step failed. A provider's failure is kept apart, because the audit log gets more of its
/// details than the page does.
#[derive(derive_more::From)]
enum StepError {
    Provider(ProviderFailure),
    Other(Error),
}

/// The settings of single sign-on. Without them, its pages do not exist.
pub fn settings(context: &RequestContext) -> Result<&OidcSettings, Error> {
    let settings = context.state.config.inspector.oidc.as_ref();
    settings.ok_or(Error::NotFound("page"))
}

/// Why a browser goes to the provider.
#[derive(Debug, Clone, Copy)]
pub enum SignInPurpose<'a> {
    SignIn {
        next: &'a str,
    },
    UseInvite {
        code: &'a str,
    },
    /// Uses the invite again after [`CallbackOutcome::NeedsEmail`], with the address that the user
    /// has entered.
    JoinAs {
        email: &'a str,
    },
    /// Connects the caller's account to the provider. They have confirmed their password.
    Connect {
        session_id: Uuid,
        verified: &'a UserCredentials,
    },
}

/// What happens after the browser has returned from the provider.
#[derive(Debug)]
pub enum CallbackOutcome {
    SignedIn {
        session: Box<SignedIn>,
        next: String,
    },
    /// A new account needs an email address, but the provider sent none, so the user must enter it.
    /// The cookie refers to the stored sign-in, which remembers the invite.
    NeedsEmail { cookie: String },
}

/// The redirect that sends a browser to the provider.
#[derive(Debug)]
pub struct ProviderRedirect {
    pub url: Url,
    /// The `Set-Cookie` header by which the returning browser is recognized.
    pub cookie: String,
}

/// Starts a sign-in at the provider.
pub(crate) async fn start(
    context: &RequestContext,
    purpose: SignInPurpose<'_>,
) -> Result<ProviderRedirect, Error> {
    let settings = settings(context)?;
    if let Err(error) = limit_starts(context).await {
        record_limited(context, rate_limit::LIMITED_LOGIN, &error).await?;
        return Err(error);
    }

    audit_failures(context, async {
        let request = new_request(context, purpose).await?;
        let secret = random_text();
        let url = context
            .state
            .oidc
            .authorization_url(settings, SignInSeed(&secret))
            .await?;

        let db = context.connection().await?;
        let cookie = save(context, &db, SignInSeed(&secret), &request).await?;
        Ok(ProviderRedirect { url, cookie })
    })
    .await
}

/// Handles the browser's return from the provider.
///
/// This has no rate limit, because any web page could use up a visitor's limit by embedding this
/// URL as an image. Requests to the provider are still bounded, because each consumes a sign-in
/// from [`start`], which is rate-limited.
pub(crate) async fn finish(context: &RequestContext) -> Result<CallbackOutcome, Error> {
    let settings = settings(context)?;
    // Fail before the sign-in is used up if commits are waiting for a standby.
    context.state.pool.check_commits_can_finish()?;

    let request = match take_request(context).await {
        Ok(request) => request,
        Err(error) => {
            record_limited(context, rate_limit::UNKNOWN_CALLBACK, &error).await?;
            return Err(error);
        }
    };

    audit_failures(context, async {
        if let Some(error) = context.query.get("error") {
            return Err(ProviderFailure::denied(error).into());
        }
        let Some(code) = context.query.get("code") else {
            return Err(Error::Forbidden("the provider sent no code; sign in again").into());
        };

        let needs_email = request.invite_id.is_some();
        let provider = &context.state.oidc;
        let identity = provider
            .identify(settings, seed(context)?, code, needs_email)
            .await?;

        let db = context.connection().await?;
        Ok(transaction(&db, admit(context, &db, request, &identity)).await?)
    })
    .await
}

/// Applies the rate limit for starting a sign-in. A browser that has signed in before has its own
/// limit, because unauthenticated clients may share its address.
async fn limit_starts(context: &RequestContext) -> Result<(), Error> {
    let db = context.connection().await?;
    let browser = known_browser::find_for_any_user(&db, &context.incoming).await?;
    let address = rate_limit::address_key(context.incoming.origin.address);

    rate_limit::take(&db, rate_limit::OIDC_START, browser.unwrap_or(&address)).await
}

/// Removes and returns the sign-in that the returning browser has started.
async fn take_request(context: &RequestContext) -> Result<PendingSignIn, Error> {
    let seed = seed(context)?;
    if !seed.matches_state(context.query.get("state").unwrap_or_default()) {
        return Err(Error::Forbidden(
            "the `state` belongs to another sign-in; sign in again",
        ));
    }

    let db = context.connection().await?;
    store::oidc::take(&db, &seed.hash()).await?.ok_or(ENDED)
}

/// Runs a step. If it fails, records the reason in the audit log.
async fn audit_failures<T>(
    context: &RequestContext,
    step: impl Future<Output = Result<T, StepError>>,
) -> Result<T, Error> {
    match step.await {
        Ok(value) => Ok(value),
        Err(StepError::Provider(failure)) => {
            let subject = if failure.needs_administrator() {
                PROVIDER_SUBJECT
            } else {
                SUBJECT
            };
            record_failure(context, subject, &failure.with_explanation()).await?;
            Err(failure.into())
        }
        Err(StepError::Other(error)) => {
            record_failure(context, SUBJECT, &error.to_string()).await?;
            Err(error)
        }
    }
}

/// Records a failure that anybody can repeat at will, as often as `limit` allows for their address.
async fn record_limited(
    context: &RequestContext,
    limit: rate_limit::RateLimit,
    error: &Error,
) -> Result<(), Error> {
    let address = rate_limit::address_key(context.incoming.origin.address);
    let allowed = rate_limit::take(&*context.connection().await?, limit, &address).await;
    if allowed.is_err() {
        return Ok(());
    }

    record_failure(context, SUBJECT, &error.to_string()).await
}

async fn record_failure(
    context: &RequestContext,
    subject: &str,
    reason: &str,
) -> Result<(), Error> {
    let reason: String = reason.chars().take(MAX_REASON_CHARS).collect();
    let reason = reason.replace(char::is_control, " ");
    let entry = AuditEntry::new(AuditAction::SessionCreate, subject)
        .rejected()
        .details(json!({ "reason": reason }));

    let db = context.connection().await?;
    Ok(record(&db, &context.actor(), entry).await?)
}

/// The browser's cookie, from which all secrets of its sign-in are derived.
fn seed(context: &RequestContext) -> Result<SignInSeed<'_>, Error> {
    context
        .incoming
        .cookies
        .get(COOKIE)
        .map(SignInSeed)
        .ok_or(ENDED)
}

async fn new_request(
    context: &RequestContext,
    purpose: SignInPurpose<'_>,
) -> Result<PendingSignIn, Error> {
    let db = context.connection().await?;
    let mut request = PendingSignIn {
        next_path: "/".to_owned(),
        ..PendingSignIn::default()
    };

    match purpose {
        SignInPurpose::SignIn { next } => {
            if next.len() <= MAX_NEXT_BYTES {
                request.next_path = next.to_owned();
            }
        }
        SignInPurpose::Connect {
            session_id,
            verified,
        } => {
            // From here on, a reset of the password stops the sign-in by ending its session.
            users::lock_verified(&db, verified).await?;
            request.session_id = Some(session_id);
            request.next_path = "/me".to_owned();
        }
        SignInPurpose::UseInvite { code } => {
            let code_hash = hooks_inspector_api::invite::hash(code);
            let invite = signup::require_usable(store::invites::find(&db, &code_hash).await?)?;
            request.invite_id = Some(invite.id);
        }
        SignInPurpose::JoinAs { email } => {
            signup::check_email(email)?;
            let hash = seed(context)?.hash();
            let earlier_request = store::oidc::take(&db, &hash).await?.ok_or(ENDED)?;
            request.invite_id = earlier_request.invite_id;
            request.email = Some(email.to_owned());
        }
    }
    Ok(request)
}

/// Stores a pending sign-in, and returns its cookie.
async fn save(
    context: &RequestContext,
    db: &Connection,
    seed: SignInSeed<'_>,
    request: &PendingSignIn,
) -> Result<String, Error> {
    store::oidc::create(db, &seed.hash(), request, LIFETIME).await?;

    Ok(set_cookie(
        COOKIE,
        seed.0,
        LIFETIME.as_secs(),
        context.incoming.secure_cookies(&context.state),
    ))
}

/// Determines which account the identity signs in to, and begins its session. Must run in a
/// transaction.
async fn admit(
    context: &RequestContext,
    db: &Connection,
    request: PendingSignIn,
    identity: &Identity,
) -> Result<CallbackOutcome, Error> {
    let settings = settings(context)?;
    let connected_user = store::oidc::lock_user(db, &settings.issuer, &identity.subject).await?;

    let user_id = if let Some(invite_id) = request.invite_id {
        let invite = signup::require_usable(store::invites::lock(db, invite_id).await?)?;
        reject_other_owner(connected_user, invite.connects_user)?;

        let Some(user_id) = redeem_invite(context, db, &invite, &request, identity).await? else {
            let cookie = save(context, db, SignInSeed(&random_text()), &request).await?;
            return Ok(CallbackOutcome::NeedsEmail { cookie });
        };
        user_id
    } else if let Some(session_id) = request.session_id {
        let user_id = session_user(context, db, session_id).await?;
        reject_other_owner(connected_user, Some(user_id))?;
        user_id
    } else {
        connected_user.ok_or(Error::Forbidden(
            "You have no account here. Ask an administrator for an invite.",
        ))?
    };

    // With this lock, a sign-in with the old password cannot add a session after they are deleted.
    let locked = store::users::lock_active(db, user_id).await?;
    let Some(UserCredentials { user, .. }) = locked else {
        return Err(Error::Forbidden("this account is deactivated"));
    };

    // If the user's access had lapsed, this sign-in revives their tokens, but not their old
    // sessions and invites.
    if store::oidc::is_unverified(db, user.id).await? {
        store::sessions::delete_all(db, user.id).await?;
        store::invites::end_by_creator(db, user.id).await?;
    }

    if connected_user.is_none() {
        end_other_access(context, db, &user, &request, identity).await?;
    }
    // This also connects the user to this identity, and removes their password.
    store::oidc::record_sign_in(
        db,
        user.id,
        settings,
        &identity.subject,
        password::NO_PASSWORD_HASH,
    )
    .await?;

    let session_id = context.caller.session_id();
    let session = session::begin(&context.state, db, &context.incoming, session_id, user).await?;
    Ok(CallbackOutcome::SignedIn {
        session: Box::new(session),
        next: request.next_path,
    })
}

/// Uses a locked invite, and returns the user whom it connects or creates.
///
/// None if a new account needs an email address first. The invite then stays unused.
async fn redeem_invite(
    context: &RequestContext,
    db: &Connection,
    invite: &InviteState,
    request: &PendingSignIn,
    identity: &Identity,
) -> Result<Option<Uuid>, Error> {
    if let Some(user_id) = invite.connects_user {
        store::invites::consume(db, invite.id, user_id).await?;
        return Ok(Some(user_id));
    }

    let provider_email = identity
        .email
        .as_deref()
        .filter(|email| signup::check_email(email).is_ok());
    let Some(email) = provider_email.or(request.email.as_deref()) else {
        return Ok(None);
    };

    let name = display_name(identity, email);
    let user = signup::create_user_from_invite(
        db,
        &context.incoming,
        invite,
        email,
        name,
        password::NO_PASSWORD_HASH,
    )
    .await?;
    let user = user.ok_or_else(email_in_use)?;
    Ok(Some(user.id))
}

/// The user of the session that started the sign-in. It must still be the caller's session.
async fn session_user(
    context: &RequestContext,
    db: &Connection,
    session_id: Uuid,
) -> Result<Uuid, Error> {
    if context.caller.session_id() != Some(session_id) {
        return Err(ENDED);
    }

    // Read the session again, because it may have ended while the provider was being asked. Lock
    // its user first, so that this sign-in cannot undo a reset of their password.
    store::users::lock_active(db, context.user()?.id).await?;
    let session = store::sessions::find(db, session_id).await?.ok_or(ENDED)?;
    Ok(session.user_id)
}

/// Fails if the identity belongs to an account other than `target_user`.
fn reject_other_owner(
    connected_user: Option<Uuid>,
    target_user: Option<Uuid>,
) -> Result<(), Error> {
    if connected_user.is_some() && connected_user != target_user {
        return Err(Error::Forbidden(
            "your account at the provider is already connected to a user; sign in with it, or use \
             another one",
        ));
    }
    Ok(())
}

/// The name of a new user: the one from the provider if it is valid, else their address.
fn display_name<'a>(identity: &'a Identity, email: &'a str) -> &'a str {
    let provider_name = identity.name.as_deref().unwrap_or_default().trim();
    [provider_name, email]
        .into_iter()
        .filter(|name| !name.is_empty())
        .find(|name| signup::check_name(name).is_ok())
        .unwrap_or("User")
}

fn email_in_use() -> Error {
    Error::conflict(
        ErrorCode::EmailInUse,
        "an account with this email address exists already; to connect it, sign in with its \
         password and choose \"Connect single sign-on\", or ask an administrator for a link from \
         `hooksctl users connect`",
    )
}

/// Ends the sessions and connect links of an account that is being connected to a new identity. If
/// the account had another identity before, also ends its tokens and invites.
async fn end_other_access(
    context: &RequestContext,
    db: &Connection,
    user: &User,
    request: &PendingSignIn,
    identity: &Identity,
) -> Result<(), Error> {
    let sessions = store::sessions::delete_all(db, user.id).await?;
    store::invites::end_connect_links(db, user.id).await?;

    let mut tokens_revoked = 0;
    // The previous identity may have been another person.
    if store::oidc::issuer(db, user.id).await?.is_some() {
        tokens_revoked = store::tokens::revoke_by_owner(db, user.id).await?;
        store::invites::end_by_creator(db, user.id).await?;
    }

    let issuer = &settings(context)?.issuer;
    let entry =
        AuditEntry::new(AuditAction::UserConnect, format!("user:{}", user.id)).details(json!({
            "issuer": issuer,
            "subject": identity.subject,
            "invite": request.invite_id,
            "sessions_ended": sessions,
            "tokens_revoked": tokens_revoked,
        }));
    let caller = Caller::for_user(user.clone());
    Ok(record(db, &caller.actor(&context.incoming.origin), entry).await?)
}

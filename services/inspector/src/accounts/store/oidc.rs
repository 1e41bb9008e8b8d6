//! The SQL of single sign-on: pending sign-ins, the identities of users, and the policy, which says
//! whether single sign-on is required and how long a sign-in stays valid.

use hooks_inspector_api::accounts::{SignInFailure, StoppingToken};
use hooks_inspector_api::config::OidcSettings;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::time::Duration;
use uuid::Uuid;

/// The subject of the audit entries for sign-ins that failed because of the provider or its
/// settings.
pub const PROVIDER_SUBJECT: &str = "single sign-on provider";

hooks_postgres::statements! {
    /// Stores a sign-in that waits for the provider.
    CREATE =
        "insert into hooks_relay.oidc_requests
             (cookie_hash, invite_id, session_id, email, next_path, expires_at)
         values ($cookie_hash, $invite_id, $session_id, $email, $next_path,
             now() + make_interval(secs => $lifetime_seconds))";

    /// Deletes and returns the pending sign-in whose cookie has this hash, unless it has expired.
    TAKE =
        "delete from hooks_relay.oidc_requests where cookie_hash = $cookie_hash and expires_at > now()
         returning invite_id, session_id, email, next_path";

    /// Locks the user with this identity, so that a sign-in cannot undo a reset of their password.
    LOCK_USER =
        "select id from hooks_relay.users
         where oidc_issuer = $issuer and oidc_subject = $subject for no key update";

    /// Records that a user has signed in at the provider, and when they must do so again.
    RECORD_SIGN_IN =
        "update hooks_relay.users
         set oidc_issuer = $issuer, oidc_subject = $subject, verified_at = now(),
             verified_until = now() + make_interval(secs => $recheck_seconds),
             password_hash = $password_hash
         where id = $user_id";

    /// The issuer of the user `$user`. No row if they are not connected.
    ISSUER = "select oidc_issuer from hooks_relay.users where id = $user and oidc_issuer is not null";

    /// A row if the user `$user` must sign in at the provider.
    UNVERIFIED = "select id from hooks_relay.unverified_users where id = $user";

    /// A row if `SET_POLICY` would change anything.
    POLICY_DIFFERS =
        "select required_issuer from hooks_relay.oidc_policy
         where required_issuer is distinct from $required_issuer
             or exists (
                 select from hooks_relay.users
                 where verified_until > verified_at + make_interval(secs => $recheck_seconds))";

    /// Sets the required issuer. Unless `$recheck_seconds` is null, also limits how long past
    /// sign-ins stay valid to that time.
    ///
    /// Dropping the requirement would revive the sessions and invites of users whose access had
    /// lapsed, so the statement ends those sessions and invites. Within this statement,
    /// `unverified_users` still follows the old policy.
    SET_POLICY =
        "with new_policy as (
             update hooks_relay.oidc_policy set required_issuer = $required_issuer::text
         ), lapsed_users as (
             select id from hooks_relay.unverified_users where $required_issuer::text is null
         ), ended_sessions as (
             delete from hooks_relay.sessions where user_id in (select id from lapsed_users)
         ), ended_invites as (
             update hooks_relay.invites set expires_at = now()
             where created_by in (select id from lapsed_users)
                 and consumed_at is null and expires_at > now()
         )
         update hooks_relay.users
         set verified_until = verified_at + make_interval(secs => $recheck_seconds)
         where verified_until > verified_at + make_interval(secs => $recheck_seconds)";

    /// The active users who are not connected to the issuer `$issuer`. If `$issuer` is null, the
    /// active users who are still connected to some issuer.
    UNCONNECTED =
        "select email from hooks_relay.users
         where oidc_issuer is distinct from $issuer and deactivated_at is null
         order by lower(email) limit 500";

    /// Personal tokens that were used in the last day, and that stop working within two days unless
    /// their owner signs in at the provider.
    STOPPING =
        "select tokens.name, users.email as owner, users.verified_until as stops_at
         from hooks_relay.users join hooks_relay.tokens on tokens.owner_id = users.id
         where users.verified_until < now() + interval '2 days'
             and tokens.last_used_at > now() - interval '1 day'
             and tokens.revoked_at is null
             and (tokens.expires_at is null or tokens.expires_at > users.verified_until)
         order by users.verified_until, tokens.id limit 500";

    /// The newest audit entry with the subject `$subject`, unless somebody has signed in at the
    /// provider since.
    LAST_FAILURE =
        "select newest.at, newest.details ->> 'reason' as reason
         from (
             select at, details from hooks_relay.audit where subject = $subject order by id desc limit 1
         ) as newest
         where newest.details ? 'reason'
             and not exists (select from hooks_relay.users where verified_at > newest.at)";
}

/// A sign-in that waits for the provider.
#[derive(Debug, Default, FromRow)]
pub struct PendingSignIn {
    pub invite_id: Option<Uuid>,
    /// The session whose account is to be connected.
    pub session_id: Option<Uuid>,
    /// The address that the user entered, because the provider sent none.
    pub email: Option<String>,
    /// The page to show after the sign-in.
    pub next_path: String,
}

pub(crate) async fn create(
    db: &Connection,
    cookie_hash: &[u8],
    request: &PendingSignIn,
    lifetime: Duration,
) -> Result<(), StoreError> {
    let lifetime_seconds = lifetime.as_secs_f64();
    let query = query!(CREATE {
        cookie_hash,
        invite_id: request.invite_id,
        session_id: request.session_id,
        email: request.email,
        next_path: request.next_path,
        lifetime_seconds
    });
    db.run(query).await?;
    Ok(())
}

/// Removes and returns the sign-in of a cookie, unless it has expired.
pub(crate) async fn take(
    db: &Connection,
    cookie_hash: &[u8],
) -> Result<Option<PendingSignIn>, StoreError> {
    Ok(db.find(query!(TAKE { cookie_hash })).await?)
}

/// Locks the user who is connected to this identity, and returns their id.
pub(crate) async fn lock_user(
    db: &Connection,
    issuer: &str,
    subject: &str,
) -> Result<Option<Uuid>, StoreError> {
    let query = query!(LOCK_USER { issuer, subject });
    Ok(db.find_value(query).await?)
}

/// Records that a user has signed in at the provider, and connects them to that identity.
pub(crate) async fn record_sign_in(
    db: &Connection,
    user: Uuid,
    settings: &OidcSettings,
    subject: &str,
    password_hash: &str,
) -> Result<(), StoreError> {
    let recheck_seconds = settings.recheck_after.as_secs_f64();
    let query = query!(RECORD_SIGN_IN {
        user_id: user,
        issuer: settings.issuer,
        subject,
        recheck_seconds,
        password_hash
    });
    db.run(query).await?;
    Ok(())
}

/// The issuer to which a user is connected, if any.
pub(crate) async fn issuer(db: &Connection, user: Uuid) -> Result<Option<String>, StoreError> {
    Ok(db.find_value(query!(ISSUER { user })).await?)
}

/// Whether the user has no access until they sign in at the provider.
pub(crate) async fn is_unverified(db: &Connection, user: Uuid) -> Result<bool, StoreError> {
    Ok(db.row(query!(UNVERIFIED { user })).await?.is_some())
}

/// Stores the single sign-on policy if it differs from the stored one.
///
/// It reads first, because an inspector must also start while the database accepts no writes.
pub(crate) async fn set_policy(
    db: &Connection,
    required_issuer: Option<&str>,
    recheck_after: Option<Duration>,
) -> Result<(), StoreError> {
    let recheck_seconds = recheck_after.map(|time| time.as_secs_f64());

    let query = query!(POLICY_DIFFERS {
        required_issuer,
        recheck_seconds
    });
    let difference = db.row(query).await?;
    if difference.is_some() {
        let query = query!(SET_POLICY {
            required_issuer,
            recheck_seconds
        });
        db.run(query).await?;
    }
    Ok(())
}

/// The email addresses of the active users whose issuer is not this one.
pub(crate) async fn unconnected_emails(
    db: &Connection,
    issuer: Option<&str>,
) -> Result<Vec<String>, StoreError> {
    Ok(db.column(query!(UNCONNECTED { issuer })).await?)
}

/// The tokens in use that soon stop working, unless their owner signs in at the provider.
pub(crate) async fn stopping_tokens(db: &Connection) -> Result<Vec<StoppingToken>, StoreError> {
    Ok(db.list(query!(STOPPING)).await?)
}

/// The provider's last failure, unless a sign-in has succeeded since.
pub(crate) async fn last_failure(db: &Connection) -> Result<Option<SignInFailure>, StoreError> {
    Ok(db
        .find(query!(LAST_FAILURE {
            subject: PROVIDER_SUBJECT
        }))
        .await?)
}

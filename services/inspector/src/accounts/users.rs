//! Changes users and their passwords.

use super::store::users::UserCredentials;
use super::tokens::{check_user_sources, notify_rights_changed, sources_with_credential_in_body};
use super::{known_browser, password, rate_limit, signup, store};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::http::form_state::Shown;
use crate::state::AppState;
use hooks_inspector_api::accounts::{
    DeactivateUserResponse, UpdateUserRequest, UpdatedUser, User, clean_scopes,
};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{ErrorCode, Role};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_inspector_domain::versions::members;
use hooks_postgres::{Connection, transaction};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use uuid::Uuid;

/// Returns the user with this id, or fails with [`Error::NotFound`].
pub(crate) async fn require(db: &Connection, id: Uuid) -> Result<User, Error> {
    let user = store::users::get(db, id).await?;
    user.ok_or(Error::NotFound("user"))
}

fn last_admin() -> Error {
    Error::conflict(
        ErrorCode::LastAdmin,
        "this is the last active administrator; make another user an administrator first",
    )
}

/// Checks a change, and returns it with a trimmed name and without duplicate sources.
fn validate(mut change: UpdateUserRequest) -> Result<UpdateUserRequest, Error> {
    if let Some(name) = &mut change.name {
        *name = name.trim().to_owned();
        signup::check_name(name)?;
    }

    if let Some(sources) = &mut change.sources {
        *sources = clean_scopes(sources).map_err(|error| error.within("sources"))?;
        check_user_sources(sources)?;
    }
    Ok(change)
}

/// What an update can change about a user. The sources are sorted, because their order means
/// nothing.
pub fn settings(user: &User) -> Map<String, Value> {
    let sources = BTreeSet::from_iter(&user.sources);
    members(&json!({"name": user.name, "role": user.role, "sources": sources}))
}

/// Changes a user. The last active administrator cannot be demoted. After a demotion, also returns
/// the ownerless tokens that the user created, because those tokens keep their rights.
pub(crate) async fn update(
    context: &RequestContext,
    id: Uuid,
    change: UpdateUserRequest,
) -> Result<UpdatedUser, Error> {
    let change = validate(change)?;
    let is_demotion = change.role.is_some_and(|role| role != Role::Admin);

    let db = context.connection().await?;
    let updated_user = transaction(&db, async {
        let admins = store::users::lock_admins(&db).await?;
        if is_demotion && admins == [id] {
            return Err(last_admin());
        }

        store::users::lock_active(&db, id).await?;
        let before = settings(&require(&db, id).await?);
        if let Some(shown) = Shown::sent(context)? {
            let mut wanted = members(&change);
            wanted.retain(|_, value| !value.is_null());
            shown.versions.check(&before, &wanted)?;
        }

        let user = store::users::update(&db, id, &change)
            .await?
            .ok_or(Error::NotFound("user"))?;
        if before != settings(&user) {
            let entry = AuditEntry::new(AuditAction::UserUpdate, format!("user:{id}")).details(
                json!({"name": change.name, "role": change.role, "scopes": change.sources}),
            );
            record(&db, &context.actor(), entry).await?;
        }

        let credential_in_body = sources_with_credential_in_body(context, user.role, &user.sources);
        let mut unowned_tokens = Vec::new();
        if change.role.is_some() && !user.is_admin() {
            store::invites::end_by_creator(&db, id).await?;
            unowned_tokens = store::tokens::created_by(&db, id).await?;
        }
        Ok(UpdatedUser {
            user,
            unowned_tokens,
            credential_in_body,
        })
    })
    .await?;

    notify_rights_changed(&db).await;
    Ok(updated_user)
}

/// Deactivates a user, revokes their tokens and ends their sessions. `confirm` must be their email
/// address.
pub(crate) async fn deactivate(
    context: &RequestContext,
    id: Uuid,
    confirm: &str,
) -> Result<DeactivateUserResponse, Error> {
    let db = context.connection().await?;
    let user = require(&db, id).await?;
    if !user.email.eq_ignore_ascii_case(confirm.trim()) {
        return Err(Error::invalid_field(
            "confirm",
            "must be the user's email address",
        ));
    }

    let response = transaction(&db, async {
        if store::users::lock_admins(&db).await? == [id] {
            return Err(last_admin());
        }
        if !store::users::deactivate(&db, id).await? {
            return Err(Error::conflict(
                ErrorCode::AlreadyDeactivated,
                "this user is already deactivated",
            ));
        }

        let tokens = store::tokens::revoke_by_owner(&db, id).await?;
        let sessions = store::sessions::delete_all(&db, id).await?;
        let entry = AuditEntry::new(AuditAction::UserDeactivate, format!("user:{id}")).details(
            json!({"email": user.email, "tokens_revoked": tokens, "sessions_ended": sessions}),
        );
        record(&db, &context.actor(), entry).await?;

        store::invites::end_by_creator(&db, id).await?;
        store::invites::end_connect_links(&db, id).await?;
        Ok(DeactivateUserResponse {
            tokens_revoked: tokens,
            sessions_ended: sessions,
            unowned_tokens: store::tokens::created_by(&db, id).await?,
        })
    })
    .await?;

    notify_rights_changed(&db).await;
    Ok(response)
}

/// Reactivates a user. Their former sessions and tokens stay invalid.
pub(crate) async fn reactivate(context: &RequestContext, id: Uuid) -> Result<(), Error> {
    let db = context.connection().await?;
    require(&db, id).await?;

    transaction(&db, async {
        if store::users::reactivate(&db, id).await? {
            let entry = AuditEntry::new(AuditAction::UserReactivate, format!("user:{id}"));
            record(&db, &context.actor(), entry).await?;
        }
        Ok(())
    })
    .await
}

/// Sets a user's password, disconnects them from single sign-on, and ends their sessions.
pub(crate) async fn reset_password(
    context: &RequestContext,
    id: Uuid,
    new_password: &str,
) -> Result<(), Error> {
    password::require_enabled(&context.state.config)?;

    let db = context.connection().await?;
    let user = require(&db, id).await?;
    if context.caller.user_id() == Some(id)
        && context.state.config.inspector.oidc.is_some()
        && store::oidc::issuer(&db, id).await?.is_some()
    {
        return Err(Error::Forbidden(
            "your account uses single sign-on; only another administrator can change that",
        ));
    }
    drop(db);

    if new_password.is_empty() {
        return Err(Error::invalid_field("new_password", "is required"));
    }
    store_password(
        context,
        &user,
        new_password,
        None,
        AuditAction::UserPasswordReset,
    )
    .await
}

/// Changes the caller's password and ends their other sessions. The current password must match,
/// unless the account has none.
pub(crate) async fn change_own_password(
    context: &RequestContext,
    current_password: &str,
    new_password: &str,
) -> Result<(), Error> {
    let action = AuditAction::UserPasswordChange;
    let verified = confirm_password(context, current_password, action).await?;
    let user = &verified.user;
    store_password(context, user, new_password, Some(&verified), action).await
}

/// Checks the caller's password before they change how they sign in. Pass the result to
/// [`lock_verified`] before acting on it.
///
/// Fails for a user of single sign-on, who could otherwise set a password and keep their access
/// after the provider has removed them.
pub(crate) async fn confirm_password(
    context: &RequestContext,
    current_password: &str,
    action: AuditAction,
) -> Result<UserCredentials, Error> {
    password::require_enabled(&context.state.config)?;
    let user = context.user()?;

    let credentials = begin_confirmation(&context.state, user).await?;
    if credentials.oidc_issuer.is_some() {
        return Err(Error::Forbidden(
            "this account uses single sign-on; only an administrator can change that",
        ));
    }

    let hash = credentials.password_hash.as_str();
    if hash == password::NO_PASSWORD_HASH {
        return Ok(credentials);
    }

    let hasher = &context.state.hasher;
    let is_correct = hasher
        .verify(password::Requester::Known, current_password, Some(hash))
        .await?;
    if !is_correct {
        let db = context.connection().await?;
        let entry = AuditEntry::new(action, format!("user:{}", user.id)).rejected();
        record(&db, &context.actor(), entry).await?;
        return Err(Error::BadCredentials);
    }
    Ok(credentials)
}

/// Counts an attempt of a signed-in user to confirm their password, and reads their credentials.
pub(super) async fn begin_confirmation(
    state: &AppState,
    user: &User,
) -> Result<UserCredentials, Error> {
    let db = state.connection().await?;
    rate_limit::take(&db, rate_limit::PASSWORD_CONFIRMATION, &user.id.to_string()).await?;

    let credentials = store::users::by_email(&db, &user.email).await?;
    credentials.ok_or(Error::BadCredentials)
}

/// Locks a user whose password was verified, and returns them as they are now. Fails with
/// [`Error::BadCredentials`] if their credentials have changed since, or they were deactivated.
///
/// Hashing can take many seconds, so the transaction that acts on a password must begin with this.
/// A reset or deactivation then either comes first, or waits and ends the session that it creates.
pub(super) async fn lock_verified(
    db: &Connection,
    verified: &UserCredentials,
) -> Result<User, Error> {
    let current = store::users::lock_active(db, verified.user.id).await?;
    let current = current.ok_or(Error::BadCredentials)?;

    if current.password_hash != verified.password_hash
        || current.oidc_issuer != verified.oidc_issuer
    {
        return Err(Error::BadCredentials);
    }
    Ok(current.user)
}

/// Replaces a user's password, and ends their sessions. `verified` is given if they change it
/// themselves, and the caller's session is then kept.
async fn store_password(
    context: &RequestContext,
    user: &User,
    new_password: &str,
    verified: Option<&UserCredentials>,
    action: AuditAction,
) -> Result<(), Error> {
    password::check_policy(new_password, &user.email)?;
    let hash = context.state.hasher.hash(new_password).await?;

    let db = context.connection().await?;
    transaction(&db, async {
        let mut kept_session = None;
        if let Some(verified) = verified {
            lock_verified(&db, verified).await?;
            kept_session = context.caller.session_id();
        }

        if store::oidc::is_unverified(&db, user.id).await? {
            store::invites::end_by_creator(&db, user.id).await?;
        }

        // This locks the user, so it must come before their sessions are deleted.
        store::users::set_password(&db, user.id, &hash).await?;
        store::invites::end_connect_links(&db, user.id).await?;
        let sessions = store::sessions::delete_by_user(&db, user.id, kept_session).await?;

        // After a reset by an administrator, the user's browsers stay known. The user must sign in
        // again, perhaps during an attack, and known browsers have their own rate limits.
        if kept_session.is_some() {
            known_browser::forget_others(&db, &context.incoming, user.id).await?;
        }

        let entry = AuditEntry::new(action, format!("user:{}", user.id))
            .details(json!({ "sessions_ended": sessions }));
        Ok(record(&db, &context.actor(), entry).await?)
    })
    .await
}

/// Changes the caller's name.
pub(crate) async fn rename_self(context: &RequestContext, name: &str) -> Result<User, Error> {
    let id = context.user()?.id;
    let change = UpdateUserRequest {
        name: Some(name.to_owned()),
        ..UpdateUserRequest::default()
    };

    Ok(update(context, id, change).await?.user)
}

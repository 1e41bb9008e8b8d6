//! Creates accounts from invites.

use super::store::invites::InviteState;
use super::{password, rate_limit, store};
use crate::http::IncomingRequest;
use crate::http::caller::Caller;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_input::name;
use hooks_inspector_api::accounts::User;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{ErrorCode, invite};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};

/// The longest email address that SMTP allows (RFC 5321).
pub(super) const MAX_EMAIL_BYTES: usize = 254;

/// What the new user entered.
#[derive(Debug)]
pub struct Signup<'a> {
    pub code: &'a str,
    pub email: &'a str,
    pub name: &'a str,
    pub password: &'a str,
}

impl Signup<'_> {
    /// Returns the input without surrounding spaces, if it is complete and valid.
    fn validate(&self) -> Result<Self, Error> {
        let code = self.code.trim();
        let email = self.email.trim();
        let name = self.name.trim();
        let password = self.password;
        if [code, email, name, password].contains(&"") {
            return Err(Error::invalid(
                "code, email, name and password are required",
            ));
        }

        let checks = [check_email(email), check_name(name)];
        let errors: Vec<_> = checks
            .into_iter()
            .filter_map(Result::err)
            .flat_map(|error| error.by_field())
            .collect();
        if !errors.is_empty() {
            return Err(errors.into());
        }

        Ok(Self {
            code,
            email,
            name,
            password,
        })
    }
}

/// Consumes an invite and creates the user in one transaction, so that an invite works only once.
pub(crate) async fn sign_up(
    state: &AppState,
    incoming: &IncomingRequest,
    signup: &Signup<'_>,
) -> Result<User, Error> {
    password::require_enabled(&state.config)?;
    let signup = signup.validate()?;

    let db = state.connection().await?;
    rate_limit::take_for_address(&db, rate_limit::SIGNUP_ADDRESS, &incoming.origin).await?;

    let code_hash = invite::hash(signup.code);
    let invite = match require_usable(store::invites::find(&db, &code_hash).await?) {
        Ok(invite) => invite,
        Err(error) => {
            let entry =
                AuditEntry::new(AuditAction::InviteConsume, "invite:(unknown or used)").rejected();
            record(&db, &Caller::default().actor(&incoming.origin), entry).await?;
            return Err(error);
        }
    };
    if invite.connects_user.is_some() {
        return Err(Error::Forbidden(
            "this link only connects an existing account to single sign-on",
        ));
    }
    password::check_policy(signup.password, signup.email)?;

    // Hashing may have to wait. Return the connection to the pool meanwhile.
    drop(db);
    let hash = state.hasher.hash(signup.password).await?;

    let db = state.connection().await?;
    transaction(&db, async {
        // Check again under the lock, because another sign-up may have used the invite meanwhile.
        let invite = require_usable(store::invites::lock(&db, invite.id).await?)?;
        let user =
            create_user_from_invite(&db, incoming, &invite, signup.email, signup.name, &hash)
                .await?;
        user.ok_or_else(|| {
            Error::conflict(
                ErrorCode::EmailInUse,
                "an account with this email address exists already",
            )
        })
    })
    .await
}

/// Creates a user from an invite that this transaction has locked. None if the email address is
/// taken.
pub(super) async fn create_user_from_invite(
    db: &Connection,
    incoming: &IncomingRequest,
    invite: &InviteState,
    email: &str,
    name: &str,
    password_hash: &str,
) -> Result<Option<User>, Error> {
    let user = store::users::new_user(email, name, invite.role, &invite.scopes);
    if !store::users::create(db, &user, password_hash).await? {
        return Ok(None);
    }
    store::invites::consume(db, invite.id, user.id).await?;

    let actor = Caller::for_user(user.clone()).actor(&incoming.origin);
    let invite_entry = AuditEntry::new(AuditAction::InviteConsume, format!("invite:{}", invite.id));
    record(db, &actor, invite_entry).await?;
    record(db, &actor, creation_entry(&user)).await?;
    Ok(Some(user))
}

/// The audit entry for a new user.
pub(super) fn creation_entry(user: &User) -> AuditEntry {
    let details =
        serde_json::json!({"email": user.email, "role": user.role, "scopes": user.sources});
    AuditEntry::new(AuditAction::UserCreate, format!("user:{}", user.id)).details(details)
}

/// Fails if the invite with this code is used, expired or revoked. An unknown code passes, because
/// only [`sign_up`], which limits the attempts, may say whether a code is valid.
pub(crate) async fn check_not_ended(state: &AppState, code: &str) -> Result<(), Error> {
    let db = state.connection().await?;
    if let Some(invite) = store::invites::find(&db, &invite::hash(code)).await? {
        require_usable(Some(invite))?;
    }
    Ok(())
}

/// Whether an error says that an invite is used, expired or revoked.
pub(crate) fn means_ended(error: &Error) -> bool {
    matches!(
        error.code(),
        ErrorCode::InviteConsumed | ErrorCode::InviteExpired
    )
}

/// Returns the invite if it can be used.
pub(super) fn require_usable(invite: Option<InviteState>) -> Result<InviteState, Error> {
    let invite = invite.ok_or(Error::NotFound("invite"))?;

    if invite.consumed {
        return Err(Error::conflict(
            ErrorCode::InviteConsumed,
            "this invite was already used",
        ));
    }
    if invite.expired {
        return Err(Error::gone(
            ErrorCode::InviteExpired,
            "this invite has expired or was revoked; ask for a new one",
        ));
    }
    Ok(invite)
}

/// Checks that the text is a single address. Does not check whether mail arrives there.
pub fn check_email(email: &str) -> Result<(), Error> {
    let has_special_character = email
        .chars()
        .any(|c| c.is_whitespace() || name::is_invisible(c) || "<>\"(),;:\\".contains(c));
    let has_two_parts = email.split_once('@').is_some_and(|(local, domain)| {
        !local.is_empty() && !domain.is_empty() && !domain.contains('@')
    });

    if !has_two_parts || has_special_character || email.len() > MAX_EMAIL_BYTES {
        return Err(Error::invalid_field(
            "email",
            "must be an address such as ada@example.com",
        ));
    }
    Ok(())
}

pub fn check_name(name: &str) -> Result<(), Error> {
    Ok(name::check(name).map_err(|error| error.within("name"))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_must_be_a_single_address() {
        assert!(check_email("ada@example.com").is_ok());

        for bad in [
            "",
            "ada",
            "@x",
            "a@",
            "a@b@c",
            "a b@c",
            "a@b\r\nBcc: x",
            "a\u{202e}@b",
            "<a@b>",
            "a,b@c",
        ] {
            assert!(check_email(bad).is_err(), "{bad}");
        }
    }
}

//! Signs in with a link that `hooksctl dev` has issued. Such links only work on the machine that
//! runs `dev`.

use super::session::{self, SignedIn};
use super::{password, rate_limit, signup, store};
use crate::http::IncomingRequest;
use crate::http::caller::Caller;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_inspector_api::accounts::User;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::dev::SignInLinks;
use hooks_inspector_api::{ErrorCode, Role};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use uuid::Uuid;

/// The sign-in links that `hooksctl dev` has issued. Fails if this request may not use them.
fn links<'a>(state: &'a AppState, incoming: &IncomingRequest) -> Result<&'a SignInLinks, Error> {
    let dev = state.dev.as_ref().ok_or(Error::NotFound("page"))?;
    password::require_enabled(&state.config)?;

    if !incoming.direct {
        return Err(Error::Forbidden(
            "this link only works at localhost on the machine that runs `hooksctl dev`, without a \
             proxy or tunnel",
        ));
    }
    Ok(&dev.links)
}

/// Whether the link can still be used.
pub fn is_open(state: &AppState, incoming: &IncomingRequest, code: &str) -> Result<bool, Error> {
    Ok(links(state, incoming)?.is_open(code))
}

/// Uses the link and signs in as the first administrator. None if the link is no longer valid.
pub(crate) async fn sign_in(
    state: &AppState,
    incoming: &IncomingRequest,
    previous_session: Option<Uuid>,
    code: &str,
) -> Result<Option<SignedIn>, Error> {
    let links = links(state, incoming)?;
    let db = state.connection().await?;

    if !links.consume(code) {
        // Only failures are rate-limited. Clients that come through a tunnel share the developer's
        // address, so they could otherwise lock the developer out.
        rate_limit::take_for_address(&db, rate_limit::LOGIN_ADDRESS, &incoming.origin).await?;
        let entry = AuditEntry::new(AuditAction::SessionCreate, "sign-in link").rejected();
        record(&db, &Caller::default().actor(&incoming.origin), entry).await?;
        return Ok(None);
    }

    let user = administrator(&db, incoming).await?;
    let signed_in = session::begin(state, &db, incoming, previous_session, user).await?;
    Ok(Some(signed_in))
}

/// The first administrator. If nobody has an account, creates one without a password.
async fn administrator(db: &Connection, incoming: &IncomingRequest) -> Result<User, Error> {
    if !store::users::any(db).await? {
        transaction(db, create_administrator(db, incoming)).await?;
    }

    store::users::first_admin(db).await?.ok_or_else(|| {
        Error::conflict(
            ErrorCode::NoAdmin,
            "there is no active administrator to sign in as",
        )
    })
}

async fn create_administrator(db: &Connection, incoming: &IncomingRequest) -> Result<(), Error> {
    let user = store::users::new_user("developer@localhost", "Developer", Role::Admin, &[]);
    if !store::users::create(db, &user, password::NO_PASSWORD_HASH).await? {
        // Another link has created the account in the meantime.
        return Ok(());
    }
    store::invites::end_bootstrap(db).await?;

    let actor = Caller::for_user(user.clone()).actor(&incoming.origin);
    Ok(record(db, &actor, signup::creation_entry(&user)).await?)
}

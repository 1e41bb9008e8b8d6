//! Creates and revokes invites.

use super::store::invites::{InviteRecord, Revocation};
use super::tokens::{check_user_sources, sources_with_credential_in_body, unknown_sources};
use super::{store, users};
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::ExposeSecret as _;
use hooks_inspector_api::accounts::{CreatedInvite, NewInvite, clean_scopes};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{ErrorCode, Role, invite};
use hooks_inspector_domain::store::audit::{AuditEntry, record};
use hooks_postgres::transaction;
use serde_json::json;
use uuid::Uuid;

const DEFAULT_LIFETIME_SECONDS: i64 = 7 * 86_400;
/// The lifetime of a link that connects single sign-on. It is short, because the link gives access
/// to an existing account.
const CONNECT_LIFETIME_SECONDS: i64 = 86_400;
const MAX_LIFETIME_SECONDS: i64 = invite::MAX_LIFETIME.as_secs() as i64;

/// Creates an invite. Its code is returned only here, because the database stores just a hash.
pub(crate) async fn create(
    context: &RequestContext,
    input: NewInvite,
) -> Result<CreatedInvite, Error> {
    issue(context, input, None).await
}

/// Creates a link that connects an existing account to single sign-on. Whoever follows it and signs
/// in at the provider gets the account. Earlier links for the account stop working.
pub(crate) async fn create_connect_link(
    context: &RequestContext,
    id: Uuid,
) -> Result<CreatedInvite, Error> {
    let user = users::require(&*context.connection().await?, id).await?;
    if context.state.config.inspector.oidc.is_none() {
        return Err(Error::invalid(
            "single sign-on is not configured: set `inspector.oidc` in hooks.yaml",
        ));
    }
    if user.deactivated_at.is_some() {
        return Err(Error::conflict(
            ErrorCode::AlreadyDeactivated,
            "this user is deactivated; reactivate them first",
        ));
    }

    let input = NewInvite {
        role: user.role,
        sources: Some(user.sources),
        ttl_seconds: Some(CONNECT_LIFETIME_SECONDS),
    };
    issue(context, input, Some(id)).await
}

/// Checks the sources of an invite, and removes duplicates.
fn clean_sources(role: Role, sources: &[String]) -> Result<Vec<String>, Error> {
    let sources = clean_scopes(sources).map_err(|error| error.within("sources"))?;

    if role != Role::Admin && sources.iter().any(|source| source == "admin") {
        return Err(Error::invalid_field(
            "sources",
            "`admin` is not a source; to invite an administrator, set the role to `admin`",
        ));
    }
    check_user_sources(&sources)?;
    Ok(sources)
}

/// Applies the default and the maximum to a requested lifetime.
fn lifetime_seconds(ttl_seconds: Option<i64>) -> Result<i64, Error> {
    let seconds = ttl_seconds.unwrap_or(DEFAULT_LIFETIME_SECONDS);
    if seconds < 1 {
        return Err(Error::invalid_field(
            "ttl_seconds",
            "must be at least 1; omit it for the default of 7 days",
        ));
    }
    Ok(seconds.min(MAX_LIFETIME_SECONDS))
}

/// Stores an invite with its audit entry, and builds its link.
async fn issue(
    context: &RequestContext,
    input: NewInvite,
    connects_user: Option<Uuid>,
) -> Result<CreatedInvite, Error> {
    let NewInvite {
        role,
        sources,
        ttl_seconds,
    } = input;
    let sources = clean_sources(role, &sources.unwrap_or_default())?;
    let lifetime = lifetime_seconds(ttl_seconds)?;

    let id = Uuid::new_v4();
    let code = invite::mint();
    let caller_token = context.caller.token.as_ref();
    let ownerless_token = caller_token.filter(|token| token.owner_user_id.is_none());
    let new = InviteRecord {
        id,
        code_hash: invite::hash(code.expose_secret()),
        role,
        scopes: &sources,
        created_by: context.caller.user_id(),
        lifetime_seconds: lifetime as f64,
        created_by_token: ownerless_token.map(|token| token.id),
        not_after: context.caller.expires_at(),
        connects_user,
    };

    let db = context.connection().await?;
    let validity = transaction(&db, async {
        let mut details = json!({"role": role, "scopes": sources, "ttl_seconds": lifetime});
        if let Some(user) = connects_user {
            store::invites::end_connect_links(&db, user).await?;
            details["connects_user"] = json!(user);
        }

        let validity = store::invites::create(&db, &new).await?;
        let entry =
            AuditEntry::new(AuditAction::InviteCreate, format!("invite:{id}")).details(details);
        record(&db, &context.actor(), entry).await?;
        Ok::<_, Error>(validity)
    })
    .await?;

    let code = code.expose_secret().to_owned();
    let connect = if connects_user.is_some() {
        "connect=1&"
    } else {
        ""
    };
    let base_url = context.incoming.base_url(&context.state);
    let url = format!("{base_url}/signup?{connect}code={code}");

    let unknown_sources = unknown_sources(context, &sources);
    let credential_in_body = sources_with_credential_in_body(context, role, &sources);
    Ok(CreatedInvite {
        id,
        code,
        url,
        role,
        sources,
        created_at: validity.created_at,
        expires_at: validity.expires_at,
        unknown_sources,
        credential_in_body,
    })
}

/// Revokes an invite by its id or code.
pub(crate) async fn revoke(context: &RequestContext, id_or_code: &str) -> Result<(), Error> {
    let db = context.connection().await?;
    transaction(&db, async {
        let code_hash = invite::hash(id_or_code);
        match store::invites::revoke(&db, id_or_code.parse().ok(), &code_hash).await? {
            Revocation::Done(id) => {
                let entry = AuditEntry::new(AuditAction::InviteRevoke, format!("invite:{id}"));
                Ok(record(&db, &context.actor(), entry).await?)
            }
            Revocation::Consumed => Err(Error::conflict(
                ErrorCode::InviteConsumed,
                "this invite was already used",
            )),
            Revocation::NotFound => Err(Error::NotFound("invite")),
        }
    })
    .await
}

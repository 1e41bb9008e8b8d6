//! Authorization: `token_rights` in the schema says which sources a token may read.

use super::input::RequestContext;
use crate::error::RequestError;
use crate::store::{self, Token};
use actix_web::http::header::AUTHORIZATION;
use hooks_core::secrets::token;
use hooks_server::admission::{self, RequestKind};

/// Returns the token of the request if it may read all of `sources`.
///
/// # Errors
/// 401 without a valid token, 403 if the token may not read one of the sources, and 503 if the
/// database is unavailable, or the client or the process has too many connections.
pub(super) async fn authorize(
    context: &RequestContext,
    sources: &[String],
    kind: RequestKind,
) -> Result<Token, RequestError> {
    let token = valid_token(context, kind).await?;
    if let Some(missing) = sources.iter().find(|source| !token.may_read(source)) {
        return Err(match sources {
            [_] => RequestError::Forbidden,
            _ => RequestError::LacksScope(missing.clone()),
        });
    }

    if !token.is_use_recorded {
        context.service.token_use.add(token.id);
    }
    Ok(token)
}

/// Checks that the token may get or test the bodies of a source that it may read
/// (docs/design/verification.md#masked-credentials).
///
/// # Errors
/// 403 if the bodies have the source's credential, and the token may not see credentials.
pub(super) async fn authorize_bodies(
    context: &RequestContext,
    token: &Token,
    source: &str,
) -> Result<(), RequestError> {
    if token.reads_credentials {
        return Ok(());
    }

    let name = source.to_owned();
    let database = &context.service.database;
    let locations = database
        .run(async move |connection| store::locations(&connection, &name).await)
        .await?;
    if locations.has_credential_in_body() {
        return Err(RequestError::CredentialInBody(source.to_owned()));
    }
    Ok(())
}

/// Returns the token of the request if it is valid, whatever its scopes. Also counts the request
/// against its client's limit of connections.
pub(super) async fn valid_token(
    context: &RequestContext,
    kind: RequestKind,
) -> Result<Token, RequestError> {
    let RequestContext { request, service } = context;
    let bearer = request
        .headers()
        .get(AUTHORIZATION)
        .and_then(|value| token::from_authorization(value.as_bytes()));
    let hash = token::hash(bearer.ok_or(RequestError::Unauthorized)?);

    let token = service
        .database
        .run(async move |connection| store::find_token(&connection, &hash).await)
        .await?
        .ok_or(RequestError::Unauthorized)?;

    admission::admit(request, token.client_id, kind)
        .await
        .map_err(|_| RequestError::TooManyConnections)?;
    Ok(token)
}

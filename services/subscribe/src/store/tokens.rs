//! Bearer tokens. The database stores only their hashes.

use hooks_core::db::Session;
use hooks_core::token::TokenKind;
use tokio_postgres::Error;
use uuid::Uuid;

hooks_core::statements! {
    /// The token with hash $1, unless it is revoked or expired. `noted`: its last use was written within the last minute.
    FIND_TOKEN =
        "select id, kind, scopes, coalesce(last_used_at > now() - interval '1 minute', false) as noted
         from tokens
         where secret_hash = $1 and revoked_at is null and (expires_at is null or expires_at > now())";
    /// Those of the tokens $1 (uuid[]) that are neither revoked nor expired.
    VALID_TOKENS =
        "select id
         from tokens
         where id = any($1) and revoked_at is null and (expires_at is null or expires_at > now())";
    NOTE_TOKEN_USE = include_str!("note_token_use.sql");
}

/// A token that is neither revoked nor expired.
#[derive(Debug, Clone)]
pub struct Token {
    pub id: Uuid,
    pub kind: Option<TokenKind>,
    pub scopes: Vec<String>,
    /// The last use was written within the last minute.
    pub noted: bool,
}

pub async fn find_token(session: &Session, hash: &[u8]) -> Result<Option<Token>, Error> {
    let Some(row) = session.row(FIND_TOKEN, &[&hash]).await? else { return Ok(None) };
    Ok(Some(Token {
        id: row.try_get("id")?,
        kind: TokenKind::parse(row.try_get("kind")?),
        scopes: row.try_get("scopes")?,
        noted: row.try_get("noted")?,
    }))
}

/// Returns those of the tokens that are neither revoked nor expired.
pub async fn valid_tokens(session: &Session, ids: &[Uuid]) -> Result<Vec<Uuid>, Error> {
    let rows = session.rows(VALID_TOKENS, &[&ids]).await?;
    rows.iter().map(|row| row.try_get("id")).collect()
}

/// Writes the current time as the last use of the tokens, at most once per minute each.
pub async fn note_token_use(session: &Session, ids: &[Uuid]) -> Result<(), Error> {
    session.run(NOTE_TOKEN_USE, &[&ids]).await.map(|_| ())
}

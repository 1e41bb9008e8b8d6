//! Bearer tokens. The database stores only their hashes.

use hooks_postgres::{Connection, FromRow, query};
use tokio_postgres::Error;
use uuid::Uuid;

hooks_postgres::statements! {
    /// The valid token with hash `$hash`. `is_use_recorded` says whether its last use was written
    /// within the last minute.
    FIND_TOKEN =
        "select id, client_id, reads, reads_credentials,
            coalesce(last_used_at > now() - interval '1 minute', false) as is_use_recorded
         from hooks_relay.token_rights
         where secret_hash = $hash";

    /// The valid tokens among `$ids` (uuid[]).
    VALID_TOKENS =
        "select id, client_id, reads, reads_credentials, true as is_use_recorded
         from hooks_relay.token_rights
         where id = any($ids)";

    RECORD_TOKEN_USE = include_str!("record_token_use.sql");
}

/// A valid token with what it may do now.
#[derive(Debug, Clone, FromRow)]
pub struct Token {
    pub id: Uuid,
    /// The client whose quotas the token uses: either the token's own id, or its owner's.
    pub client_id: Uuid,
    /// The sources that it may read. None means all sources.
    reads: Option<Vec<String>>,
    /// Whether it gets reusable credentials unmasked.
    pub reads_credentials: bool,
    /// Whether its last use was written within the last minute.
    pub is_use_recorded: bool,
}

impl Token {
    pub fn may_read(&self, source: &str) -> bool {
        match &self.reads {
            Some(sources) => sources.iter().any(|name| name == source),
            None => true,
        }
    }
}

/// Finds the valid token with this hash.
pub async fn find_token(connection: &Connection, hash: &[u8]) -> Result<Option<Token>, Error> {
    connection.find(query!(FIND_TOKEN { hash })).await
}

/// Returns the tokens among `ids` that are still valid.
pub async fn valid_tokens(connection: &Connection, ids: &[Uuid]) -> Result<Vec<Token>, Error> {
    connection.list(query!(VALID_TOKENS { ids })).await
}

/// Writes the current time as the last use of the tokens, at most once per minute each.
pub async fn record_token_use(connection: &Connection, ids: &[Uuid]) -> Result<(), Error> {
    let query = query!(RECORD_TOKEN_USE { ids });
    connection.run(query).await?;
    Ok(())
}

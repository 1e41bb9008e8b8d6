//! Checks publish tokens. Every request queries the database, so a revocation applies immediately.

use crate::store;
use hooks_core::secrets::token;
use hooks_postgres::{Pool, StoreError, query};
use std::collections::HashSet;
use std::sync::Arc;
use tokio::sync::Mutex;

/// Looks up publish tokens.
///
/// Tokens that were valid before are checked on their own connections, so that a flood of invalid
/// tokens doesn't delay them.
#[derive(Debug, Clone)]
pub struct PublishTokens {
    /// Hashes of the tokens that were valid when they were last used. This only selects the pool,
    /// and never authorises a request.
    known_hashes: Arc<Mutex<HashSet<Vec<u8>>>>,
    known_token_pool: Pool,
    unknown_token_pool: Pool,
}

impl PublishTokens {
    pub fn new(known_token_pool: Pool, unknown_token_pool: Pool) -> Self {
        Self {
            known_hashes: Arc::default(),
            known_token_pool,
            unknown_token_pool,
        }
    }

    /// The sources to which a token can publish. `None` if the token is invalid.
    pub async fn scopes(&self, token: &str) -> Result<Option<Vec<String>>, StoreError> {
        let hash = token::hash(token);
        let pool = if self.known_hashes.lock().await.contains(&hash) {
            &self.known_token_pool
        } else {
            &self.unknown_token_pool
        };

        let row = pool
            .get()
            .await?
            .row(query!(store::PUBLISH_SCOPES { hash }))
            .await?;
        let scopes: Option<Vec<String>> = row.and_then(|row| row.get("scopes"));

        let mut known_hashes = self.known_hashes.lock().await;
        if scopes.is_some() {
            known_hashes.insert(hash);
        } else {
            known_hashes.remove(&hash);
        }
        Ok(scopes)
    }
}

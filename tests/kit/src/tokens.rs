//! Stores tokens without an inspector.

use uuid::Uuid;

use crate::db::TestDb;

/// A token to store.
#[derive(Debug, Clone, Copy)]
pub struct NewToken<'a> {
    /// What a client sends.
    pub text: &'a str,
    /// What lists and the audit log show.
    pub name: &'a str,
    /// `listener`, `publish` or `pat`.
    pub kind: &'a str,
    /// Names of sources, and special scopes such as `admin`.
    pub scopes: &'a [&'a str],
    /// The id of a user.
    pub owner: Option<Uuid>,
}

impl TestDb {
    /// Stores a token that is named `test` and has no owner.
    pub async fn add_token(&self, text: &str, kind: &str, scopes: &[&str]) {
        let token = NewToken {
            text,
            name: "test",
            kind,
            scopes,
            owner: None,
        };
        self.insert_token(&token).await;
    }

    /// Stores a token.
    pub async fn insert_token(&self, token: &NewToken<'_>) {
        let insert = "insert into tokens (id, secret_hash, name, kind, scopes, owner_id)
            values (gen_random_uuid(), sha256(convert_to($1, 'UTF8')), $2, $3, $4, $5)";
        self.execute(
            insert,
            &[
                &token.text,
                &token.name,
                &token.kind,
                &token.scopes,
                &token.owner,
            ],
        )
        .await;
    }
}

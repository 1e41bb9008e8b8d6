//! Tokens and the rules for new ones.

use crate::{TokenKind, query};
use hooks_core::api::MAX_PAGE_SIZE;
use hooks_core::{FieldError, Timestamp};
use hooks_input::name;
use serde::{Deserialize, Serialize};
use std::str::FromStr;
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// The maximum number of scopes per token, and of sources per user. They are limited because every
/// request is checked against them.
const MAX_SCOPES: usize = 200;
/// The maximum length of a scope, which fits the name of any source.
const MAX_SCOPE_BYTES: usize = 64;

/// A token's details, without the secret text that clients send.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Token {
    /// Id of the token. It is not secret.
    pub id: Uuid,
    /// Name of the token.
    pub name: String,
    /// The scopes with which it was created: names of sources, `account`, `operator`,
    /// `credentials` or `admin`.
    pub scopes: Vec<String>,
    /// What it may do now, which is never more than its owner may. `account` stands for all of the
    /// owner's sources. Null if the token doesn't work, for example because it has expired.
    pub effective_scopes: Option<Vec<String>>,
    /// The purpose of the token.
    pub kind: TokenKind,
    /// Id of the token's owner, or null if it belongs to the installation instead of a user.
    #[cfg_attr(feature = "rows", from_row(rename = "owner_id"))]
    pub owner_user_id: Option<Uuid>,
    /// The user who created it, directly or through other tokens.
    #[cfg_attr(feature = "rows", from_row(rename = "created_by"))]
    pub created_by_user_id: Option<Uuid>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it was last used. This time is updated at most once per minute.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_used_at: Option<Timestamp>,
    /// When it was revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<Timestamp>,
    /// When it expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Timestamp>,
}

impl Token {
    /// The scopes that need a warning if they name a source whose credential is in the event body.
    ///
    /// Anyone who can read such a source sees the credential, and can use it to send events. No
    /// warning is needed for a publish token, which can't read, or for an administrator's token,
    /// which may do everything anyway.
    pub fn sources_to_warn_of(&self) -> &[String] {
        if self.kind == TokenKind::Publish
            || self.has_scope("admin")
            || self.has_scope("credentials")
        {
            &[]
        } else {
            &self.scopes
        }
    }

    /// Whether the token lists this scope. Rights that other scopes imply don't count.
    pub fn has_scope(&self, scope: &str) -> bool {
        self.scopes.iter().any(|known| known == scope)
    }

    /// The scopes for people to see: what the token may do now, or else what it was created with.
    pub fn shown_scopes(&self) -> &[String] {
        self.effective_scopes.as_ref().unwrap_or(&self.scopes)
    }

    /// Whether it is a personal access token.
    pub fn is_pat(&self) -> bool {
        self.kind == TokenKind::Pat
    }
}

/// The parameters of `GET /api/tokens`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct TokenQuery {
    /// Whether to include revoked and expired tokens.
    #[serde(deserialize_with = "query::flag")]
    pub include_revoked: bool,
    /// Only tokens of this kind.
    #[param(inline)]
    pub kind: Option<TokenKind>,
    /// Only tokens of this user id, or `system` for tokens without an owner.
    #[param(value_type = Option<String>)]
    pub owner: Option<TokenOwner>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// Whose tokens to list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum TokenOwner {
    /// Tokens without an owner, created by administrators or hooksctl.
    #[display("system")]
    System,
    /// The tokens of the user with this id.
    User(Uuid),
}

impl FromStr for TokenOwner {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        match text {
            "system" => Ok(Self::System),
            id => id
                .parse()
                .map(Self::User)
                .map_err(|_| "must be `system` or a user's id".into()),
        }
    }
}

impl Serialize for TokenOwner {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for TokenOwner {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(serde::de::Error::custom)
    }
}

/// A token to create.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// A name that says what the token is for.
    pub name: String,
    /// Names of sources, `account`, `operator`, `credentials` or `admin`. An element may be a
    /// comma-separated list.
    pub scopes: Vec<String>,
    /// The purpose of the token. The default is `pat` for your own tokens and for tokens with the
    /// scope `operator`, and otherwise `listener`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<TokenKind>,
    /// Seconds until the token expires, at most one year. Default: it is valid until revoked.
    #[schema(minimum = 1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in_seconds: Option<i64>,
}

impl NewToken {
    /// Validates the request, and returns it with the name trimmed and the scopes cleaned up. Call
    /// this before creating a token.
    ///
    /// # Errors
    /// If the name or a scope is invalid, there is no scope, or the lifetime is below a second.
    pub fn validated(self) -> Result<Self, FieldError> {
        name::check(&self.name).map_err(|error| error.within("name"))?;

        let scopes = clean_scopes(&self.scopes).map_err(|error| error.within("scopes"))?;
        if scopes.is_empty() {
            return Err(FieldError::new("scopes", "at least one is required"));
        }

        let has_operator_scope = scopes.iter().any(|scope| scope == "operator");
        let mut kind = self.kind;
        if has_operator_scope && kind.is_none() {
            kind = Some(TokenKind::Pat);
        }
        if has_operator_scope && kind != Some(TokenKind::Pat) {
            return Err(FieldError::new(
                "kind",
                "must be `pat`, a personal token, for the scope `operator`",
            ));
        }
        if has_operator_scope && scopes.len() == 1 {
            return Err(FieldError::new(
                "scopes",
                "`operator` applies to sources: add at least one",
            ));
        }

        if self.expires_in_seconds.is_some_and(|seconds| seconds < 1) {
            let message = "must be at least 1; omit it for a token that is valid until revoked";
            return Err(FieldError::new("expires_in_seconds", message));
        }

        Ok(Self {
            name: self.name.trim().to_owned(),
            scopes,
            kind,
            ..self
        })
    }
}

/// Splits comma-separated lists, trims names and removes duplicates.
///
/// # Errors
/// If a scope is not a valid source name, or there are more than 200 scopes. The error names no
/// field, so the caller must add the field's name.
pub fn clean_scopes(lists: &[String]) -> Result<Vec<String>, FieldError> {
    let names = lists
        .iter()
        .flat_map(|list| list.split(','))
        .map(str::trim)
        .filter(|name| !name.is_empty());

    let mut scopes: Vec<String> = Vec::new();
    for scope in names {
        if !is_valid_scope(scope) {
            let message = "each must be the name of a source, `account`, `operator`, `credentials` \
                           or `admin`";
            return Err(message.into());
        }

        if !scopes.iter().any(|known| known == scope) {
            scopes.push(scope.to_owned());
        }

        // Stop at once, because the search for duplicates takes quadratic time.
        if scopes.len() > MAX_SCOPES {
            return Err(format!("at most {MAX_SCOPES}").into());
        }
    }
    Ok(scopes)
}

fn is_valid_scope(scope: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    scope.len() <= MAX_SCOPE_BYTES && scope.bytes().all(is_allowed)
}

/// A new token. Only this response contains its text.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CreatedToken {
    /// The token as lists show it.
    #[serde(flatten)]
    pub token: Token,
    /// The token itself. It cannot be retrieved later.
    pub plaintext: String,
    /// Names in `scopes` that are not configured as sources, for example because of a typo.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_sources: Vec<String>,
    /// Sources whose events have their credential in the body. Reading their exact bodies needs
    /// the scope `credentials`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub credential_in_body: Vec<String>,
}

/// The warning to show for the `credential_in_body` list of a response. None if the list is empty.
pub fn credential_in_body_warning(sources: &[String]) -> Option<String> {
    if sources.is_empty() {
        return None;
    }

    Some(format!(
        "Events of {} have their credential in the body, so only administrators and tokens with \
         the scope `credentials` can stream, export or download them. Pages show them masked.",
        sources.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_are_split_deduplicated_and_validated() {
        let lists = ["a, b".to_owned(), "a".to_owned(), String::new()];

        assert_eq!(clean_scopes(&lists).expect("scopes"), ["a", "b"]);
        assert!(clean_scopes(&["a b".to_owned()]).is_err());
        assert!(clean_scopes(&["<script>".to_owned()]).is_err());
    }

    #[test]
    fn scopes_beyond_the_limit_are_not_read() {
        let mut lists: Vec<String> = (0..MAX_SCOPES).map(|n| n.to_string()).collect();
        assert!(clean_scopes(&lists).is_ok());

        lists.push("one-more, not a name".to_owned());
        let error = clean_scopes(&lists).expect_err("too many");
        assert_eq!(error.message, "at most 200");
    }
}

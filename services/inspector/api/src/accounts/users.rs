//! Users and invites.

use super::Token;
use crate::{Role, query};
use hooks_core::Timestamp;
use hooks_core::api::MAX_PAGE_SIZE;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// A user account.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct User {
    /// Id of the user.
    pub id: Uuid,
    /// The email address with which the user signs in.
    pub email: String,
    /// The user's name, as pages show it.
    pub name: String,
    /// What the user may do.
    pub role: Role,
    /// Names of the sources that the user may see. Administrators see all sources.
    #[cfg_attr(feature = "rows", from_row(rename = "scopes"))]
    pub sources: Vec<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When the user was deactivated. Missing if the user is active.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deactivated_at: Option<Timestamp>,
}

impl User {
    /// Whether the user is an administrator.
    pub fn is_admin(&self) -> bool {
        self.role == Role::Admin
    }
}

/// The parameters of `GET /api/users`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct UserQuery {
    /// Only users with this role.
    #[param(inline)]
    pub role: Option<Role>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// The changes to a user. Missing members stay as they are.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateUserRequest {
    /// The user's name, as pages show it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// What the user may do.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// Names of the sources that the user may see.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sources: Option<Vec<String>>,
}

/// A user after a change.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct UpdatedUser {
    /// The account as it is now.
    #[serde(flatten)]
    pub user: User,
    /// If the user was demoted, the ownerless tokens that they created. They stay valid until you
    /// revoke them.
    pub unowned_tokens: Vec<Token>,
    /// Sources whose events have their credential in the body. Reading their exact bodies needs
    /// the scope `credentials`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub credential_in_body: Vec<String>,
}

/// Confirms a deactivation.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeactivateUserRequest {
    /// The user's email address, as a confirmation.
    pub confirm: String,
}

/// What a deactivation ended.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct DeactivateUserResponse {
    /// Number of the user's tokens that were revoked.
    pub tokens_revoked: u64,
    /// Number of browsers that were signed out.
    pub sessions_ended: u64,
    /// The tokens without an owner that the user created. They stay valid until you revoke them.
    pub unowned_tokens: Vec<Token>,
}

/// The password that an administrator sets for a user.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResetPasswordRequest {
    /// The user's new password.
    pub new_password: String,
}

/// Your account.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Me {
    /// Id of the user.
    pub user_id: Uuid,
    /// The email address with which the user signs in.
    pub email: String,
    /// The user's name, as pages show it.
    pub name: String,
    /// What the user may do.
    pub role: Role,
    /// Names of the sources you may see. Administrators see all sources.
    pub sources: Vec<String>,
    /// Scopes you may give to your tokens.
    pub held_scopes: Vec<String>,
    /// When it was created.
    pub created_at: Timestamp,
}

/// Your new name.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateMeRequest {
    /// The user's name, as pages show it.
    pub name: String,
}

/// An invite without its code.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Invite {
    /// Id of the invite.
    pub id: Uuid,
    /// The role that the new user gets.
    pub role: Role,
    /// Names of the sources that the new user may see.
    #[cfg_attr(feature = "rows", from_row(rename = "scopes"))]
    pub sources: Vec<String>,
    /// Whether it was created on the command line before any user existed.
    pub bootstrap: bool,
    /// Id of the user who created it.
    #[cfg_attr(feature = "rows", from_row(rename = "created_by"))]
    pub created_by_user_id: Option<Uuid>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it expires.
    pub expires_at: Timestamp,
    /// When somebody used it to sign up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumed_at: Option<Timestamp>,
    /// Id of the user who signed up with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "rows", from_row(rename = "consumed_by"))]
    pub consumed_by_user_id: Option<Uuid>,
}

/// The parameters of `GET /api/invites`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct InviteQuery {
    /// `true` lists used invites, `false` unused ones. Default: all.
    #[serde(deserialize_with = "query::flag")]
    pub consumed: Option<bool>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// An invite to create.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewInvite {
    /// The role that the new user gets.
    pub role: Role,
    /// Names of the sources that the new member may see. Administrators see all sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sources: Option<Vec<String>>,
    /// Seconds until the invite expires, at most 90 days. Default: 7 days.
    #[schema(minimum = 1)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_seconds: Option<i64>,
}

/// A new invite. Only this response contains its code.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CreatedInvite {
    /// Id of the invite.
    pub id: Uuid,
    /// The invite code. It cannot be retrieved later.
    pub code: String,
    /// The sign-up link to send to the invited person.
    pub url: String,
    /// The role that the new user gets.
    pub role: Role,
    /// Names of the sources that the new user may see.
    pub sources: Vec<String>,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it expires.
    pub expires_at: Timestamp,
    /// Names in `sources` that are not configured as sources, for example because of a typo.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_sources: Vec<String>,
    /// Sources whose events have their credential in the body. Reading their exact bodies needs
    /// the scope `credentials`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub credential_in_body: Vec<String>,
}

/// The state of single sign-on.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct OidcStatus {
    /// The identity provider's URL. Missing if single sign-on is not configured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// Whether only users who are connected to the identity provider have access.
    pub required: bool,
    /// Why the provider cannot be used now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The last sign-in that failed because of the provider or its settings. Missing if somebody
    /// has signed in at the provider since then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<SignInFailure>,
    /// The email addresses of up to 500 active users who are not connected to `issuer`. If there is
    /// no `issuer`, it lists the users who are still connected to a former provider.
    pub unconnected_users: Vec<String>,
    /// Up to 500 personal tokens that were used in the last day and stop working within two days.
    pub stopping_tokens: Vec<StoppingToken>,
}

/// A sign-in that failed because of the provider or its settings.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct SignInFailure {
    /// When the sign-in failed.
    pub at: Timestamp,
    /// Why it failed, including the provider's explanation, with secrets masked.
    pub reason: String,
}

/// A personal token that stops working unless its owner signs in at the provider.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct StoppingToken {
    /// Name of the token.
    pub name: String,
    /// The owner's email address.
    pub owner: String,
    /// When the token stops working.
    pub stops_at: Timestamp,
}

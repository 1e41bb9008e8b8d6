//! What the inspector shares with hooksctl: the types of its API, and its section of hooks.yaml
//! (docs/design/codebase.md#shared-crates). Server and client use the same types, so they cannot
//! disagree.

pub mod accounts;
pub mod audit;
pub mod bulk_replay;
pub mod config;
pub mod dev;
pub mod erasure;
mod error_response;
pub mod events;
pub mod invite;
pub mod overview;
pub mod problems;
pub mod push;
pub mod quantity;
mod query;
pub mod report;
mod roles;
pub mod shell;
pub mod sources;
pub mod spreadsheet;

pub use error_response::{ErrorCode, ErrorDetail, ErrorResponse};
pub use roles::{Role, TokenKind};

/// The header of successful responses that names the [`Role`] with which the caller acts.
pub const ROLE_HEADER: &str = "X-Hooks-Role";

/// The `WWW-Authenticate` header of the 403 that is sent if an administrator's token lacks the
/// scope `admin` (RFC 6750).
pub const ADMIN_SCOPE_CHALLENGE: &str = r#"Bearer error="insufficient_scope", scope="admin""#;

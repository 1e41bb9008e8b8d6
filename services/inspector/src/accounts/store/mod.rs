//! The SQL of users, tokens and sessions, with typed functions around it.

pub mod invites;
pub mod known_browsers;
pub mod limits;
pub mod oidc;
pub mod pairings;
pub mod sessions;
pub mod tokens;
pub mod users;

use hooks_postgres::Sql;

/// The statements of this folder. Tests prepare each one and check its plan.
pub fn statements() -> Vec<Sql> {
    [
        invites::STATEMENTS,
        known_browsers::STATEMENTS,
        limits::STATEMENTS,
        oidc::STATEMENTS,
        pairings::STATEMENTS,
        sessions::STATEMENTS,
        tokens::STATEMENTS,
        users::STATEMENTS,
    ]
    .concat()
}

/// The `owner` argument that matches the session or token of anybody.
pub const ANY_OWNER: Option<uuid::Uuid> = None;

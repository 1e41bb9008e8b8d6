//! The pages of users, tokens and sessions.

pub mod account;
pub mod login;
pub mod oidc;
pub mod tokens;
pub mod users;

//! The JSON API of users, invites and tokens.

pub mod device;
pub mod invites;
pub mod me;
pub mod tokens;
pub mod users;

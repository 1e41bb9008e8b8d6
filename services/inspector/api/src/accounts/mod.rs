//! Users, invites, tokens, and the pairing by which `hooksctl login` gets a token.

mod pairing;
mod tokens;
mod users;

pub use pairing::*;
pub use tokens::*;
pub use users::*;

//! Users, invites, tokens, and the pairing of a command line.

mod pairing;
mod tokens;
mod users;

pub use pairing::*;
pub use tokens::*;
pub use users::*;

//! The inspector's API: one method per route, with the types of `hooks_inspector_api`.
//!
//! Every method fails with a [`CommandError`](crate::error::CommandError) whose exit code follows
//! the response: not found for 404, rejected for 401, 403, 409, 410 and 422, and unreachable for
//! 429, 5xx or no response.

mod accounts;
mod audit;
mod bulk;
mod erasure;
mod events;
mod problems;
mod report;
mod sources;
mod subscriptions;

pub use sources::{EventsWouldExpire, SecretsWouldBeErased};

use super::Endpoint;
use hooks_core::Secret;

/// A client for the inspector. Cheap to clone.
#[derive(Debug, Clone, derive_more::Deref, derive_more::From)]
pub struct Inspector(Endpoint);

impl Inspector {
    /// Returns a client of this inspector that uses another token.
    pub fn with_token(&self, token: Secret) -> Self {
        Self(self.0.with_token(token))
    }
}

//! What ingest offers to the inspector and hooksctl: its sections of hooks.yaml, the format of
//! published events, and what it reports (docs/design/codebase.md#shared-crates).

pub mod config;
pub mod cookies;
pub mod publish;
pub mod recovery;
pub mod store_problems;

use std::time::Duration;

/// How long a source accepts a handshake that sets its secret, counted from when the source was
/// added or an operator allowed the handshake. This is just long enough to start the handshake at
/// the provider, because whoever sends the first handshake controls the source.
pub const HANDSHAKE_WINDOW: Duration = Duration::from_secs(600);

//! What ingest offers to the inspector and hooksctl: its sections of hooks.yaml, the format of
//! published events, and what it reports (ADR 9).

pub mod config;
pub mod cookies;
pub mod publish;
pub mod recovery;
pub mod store_problems;

use std::time::Duration;

/// How long a handshake is accepted after a source was added or an operator has allowed it: just
/// long enough to start it at the provider. Anyone who sends a handshake first controls the source.
pub const HANDSHAKE_WINDOW: Duration = Duration::from_secs(600);

//! What the services must agree on (docs/design/codebase.md#shared-crates).
//!
//! The modules that need a database or a web server are behind the feature `service`, so that the
//! `api` crates depend on neither.

pub mod api;
pub mod config;
pub mod event;
pub mod secrets;
pub mod timing;

#[cfg(feature = "service")]
pub mod db;
#[cfg(feature = "service")]
pub mod metrics;
#[cfg(feature = "service")]
pub mod service;
#[cfg(feature = "service")]
pub mod sources;

pub use config::Config;
pub use hooks_input::FieldError;
pub use secrecy::{ExposeSecret, SecretString as Secret};
pub use timing::clock::Clock;
pub use timing::timestamp::Timestamp;

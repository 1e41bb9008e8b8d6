//! Code that several services share: configuration, database access, events, and starting and stopping a service.

pub mod admin;
pub mod backoff;
pub mod captured;
pub mod clock;
pub mod config;
pub mod day;
pub mod db;
pub mod dev;
pub mod duplicates;
pub mod event;
pub mod event_days;
pub mod ids;
pub mod invite;
pub mod logging;
pub mod name;
pub mod remote;
pub mod sealed;
pub mod service;
pub mod shutdown;
pub mod tls;
pub mod token;

pub use clock::Clock;
pub use config::Config;
pub use secrecy::{ExposeSecret, SecretString as Secret};

/// Why a value cannot be used. The text is for the person who entered it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);

impl<T: Into<String>> From<T> for Invalid {
    fn from(reason: T) -> Self {
        Self(reason.into())
    }
}

//! Code that at least two of the services need (ADR 9).

pub mod api;
pub mod config;
pub mod db;
pub mod event;
pub mod metrics;
pub mod net;
pub mod secrets;
pub mod server;
pub mod service;
pub mod sources;
pub mod tasks;
pub mod telemetry;
pub mod timing;

pub use api::FieldError;
pub use config::Config;
pub use secrecy::{ExposeSecret, SecretString as Secret};
pub use timing::clock::Clock;
pub use timing::timestamp::Timestamp;

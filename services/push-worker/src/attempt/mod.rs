//! Runs one attempt of a claimed delivery. Begin with `deliver.rs`.

pub mod backoff;
mod chat;
pub mod config;
pub mod context;
pub mod credentials;
pub mod deliver;
pub mod error_readers;
pub mod job;
pub mod network;
pub mod outcome;
pub mod probes;
pub mod recheck;
pub mod recording;
pub mod renewal;
mod request;
pub mod script;
pub mod sender;
mod span;
pub mod subscription;
pub mod template;
pub mod test_requests;

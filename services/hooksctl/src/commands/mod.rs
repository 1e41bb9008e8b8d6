//! One module per command. Most commands talk to one server: the subscribe service, ingest, the
//! inspector's API, or the database.

pub mod admin;
pub mod audit;
pub mod completions;
pub mod deliveries;
#[cfg_attr(windows, path = "no_dev.rs")]
pub mod dev;
pub mod doctor;
pub mod events;
pub mod filters;
pub mod forward;
pub mod login;
pub mod mcp;
pub mod migrate;
pub mod open;
pub mod profiles;
pub mod publish;
pub mod receive;
pub mod replay;
pub mod report;
pub mod send;
pub mod sources;
pub mod status;
pub mod subscriptions;
pub mod tail;
pub mod tokens;
pub mod users;

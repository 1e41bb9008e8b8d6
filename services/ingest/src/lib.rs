//! Ingest receives a provider's webhook, verifies it and commits it to the log before it answers.
//! README.md in this crate's directory describes the contract.

pub mod app;
mod body;
pub mod budget;
mod connections;
mod counts;
mod duplicates;
mod error;
mod event;
pub mod fetch;
mod handshakes;
mod head;
mod lane;
mod metrics;
mod notifier;
mod outbox;
mod partitions;
mod publish;
mod ready;
mod recover;
mod rejected;
mod routes;
pub mod seams;
mod side_tasks;
mod sources;
mod span;
pub mod store;
mod vault;

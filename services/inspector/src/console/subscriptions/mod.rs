//! The pages of subscriptions.

pub mod alerts;
pub mod balance;
pub mod confirmations;
pub mod created;
mod destination;
mod facts;
pub mod findings;
mod form;
pub mod list;
pub mod new_subscription;
mod retry_schedule;
pub mod script_preview;
pub mod settings;
pub mod status;
pub mod subscription;

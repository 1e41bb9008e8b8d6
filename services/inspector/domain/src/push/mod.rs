//! Operators' actions on subscriptions and deliveries. The invariants that comments cite
//! are in services/push-worker/README.md.
//!
//! Every action first locks the subscription's *cursor row*, which is its row in
//! `subscription_cursors`, and then acts in a second statement. That way it waits for a running
//! claim or fan-out, and sees its result. Each action writes its audit row in the same transaction.
//! If an action's future is dropped halfway, the connection is left in an open transaction, and the
//! pool discards it.

pub mod batch_replay;
pub mod bulk_action;
pub mod bulk_cancel;
pub mod bulk_retry;
mod cancelling;
pub mod cause;
mod checks;
pub mod deliveries;
mod delivery_detail;
pub mod encrypted;
pub mod error;
pub mod listener_replay;
mod newest_of_keys;
mod open_keys;
pub mod ordering;
pub mod recipients;
pub mod rights;
mod secret_format;
pub mod secrets;
pub mod store;
pub mod subscriptions;
pub mod test_requests;
mod transaction;
pub mod unreadable;

pub use checks::SettingsContext;
pub use error::OperatorError;
pub use store::statements::STATEMENTS;

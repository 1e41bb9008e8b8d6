//! Operators' actions on subscriptions and deliveries, and the code that reads the event log.
//! Nothing here depends on pages or HTTP requests.
//!
//! The inspector offers these actions. They are in a separate crate so that hooksctl can perform
//! some of them itself, and the push-worker's tests can run them without compiling the inspector.

pub mod books;
pub mod event_log;
pub mod push;
pub mod store;
pub mod versions;
pub mod wording;

//! What operators do to subscriptions and deliveries, without pages and without HTTP.
//!
//! The inspector offers these actions. They are a crate of their own so that the push-worker's
//! tests can run them beside a worker without compiling the inspector.

pub mod event_log;
pub mod push;
pub mod wording;

//! The types that several steps share, and the list of subscriptions that have work.

pub mod list;

//! The problems that the console and hooksctl show.

mod cannot_store;
mod cases;
mod counts_and_states;
mod every_kind;
mod lost_webhooks;
mod missing_webhooks;
mod same_cause;
mod severity;
mod unreadable_events;
mod views;

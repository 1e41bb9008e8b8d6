//! The problems that the console and hooksctl show.

mod severity;
mod unreadable_events;

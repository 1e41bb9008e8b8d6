//! The report, over long periods and many events.

mod history;
mod outcomes;
mod outputs;
mod sizes;

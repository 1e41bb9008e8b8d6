//! The report, which accounts for every event.

mod outcomes;
mod outputs;

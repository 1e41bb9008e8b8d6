//! Erasing events while all services run.

mod forward_and_replay;
mod receipts;
mod stored_events;
mod whole_matches;

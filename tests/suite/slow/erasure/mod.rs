//! Erasing events while all services run.

mod forward_and_replay;
mod stored_events;

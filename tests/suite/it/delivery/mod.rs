//! From ingest to the receiver: bytes, outages, filters and replays.

mod bulk_replay;
mod changed_filter;
mod handlers;
mod held_webhooks;
mod receiver_outage;
mod unchanged_requests;

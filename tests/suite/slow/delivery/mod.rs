//! From ingest to the receiver: bytes, outages, filters and replays.

mod attempt_totals;
mod bulk_replay;
mod failing_subscription;
mod filters_on_every_path;
mod handlers;
mod lost_responses;
mod receiver_outage;
mod same_request_everywhere;
mod slow_receiver;
mod timeouts;

//! From ingest to the receiver: bytes, outages, filters and replays.

mod bulk_replay;
mod receiver_outage;
mod unchanged_requests;

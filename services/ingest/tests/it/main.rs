//! Tests the ingest service as a process, over real HTTP and with a real PostgreSQL.

#[path = "../support/mod.rs"]
#[allow(dead_code, reason = "the slow tests use the rest")]
mod support;

mod bytes;
mod clock;
mod commits;
mod connections;
mod crashes;
mod duplicates;
mod fetch;
mod handshakes;
mod holding;
mod key_sets;
mod limits;
mod managed;
mod notifications;
mod other_events;
mod outages;
mod panics;
mod poison;
mod promotion;
mod publish;
mod recovery;
mod rejected_requests;
mod responses;
mod signals;
mod startup;
mod statements;
mod vectors;
mod writers;

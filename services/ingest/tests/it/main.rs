//! Tests the ingest service as a process, over real HTTP and with a real PostgreSQL.

mod attacks;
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
mod lanes;
mod limits;
mod managed;
mod memory;
mod outages;
mod outbox;
mod outbox_failures;
mod outbox_kills;
mod panics;
mod poison;
mod promotion;
#[path = "../provider/mod.rs"]
mod provider;
mod publish;
mod recovery;
mod rejected_requests;
mod responses;
mod signals;
mod startup;
mod statements;
mod support;
mod uncommon_requests;
mod vectors;

//! The service over real HTTP on a real PostgreSQL.

mod support;

mod access;
mod backfill;
mod bodies;
mod browsers;
mod cutting;
mod erased;
mod filters;
mod listing;
mod managed;
mod memory;
mod notices;
mod openapi;
mod outages;
mod pausing;
mod plans;
mod process;
mod replays;
mod several;
mod standby;
mod stream;

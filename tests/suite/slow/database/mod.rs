//! What the services rely on in PostgreSQL, and how they cope when it changes or fails.

mod aurora_and_neon;
mod commit_order;
mod failover;
mod kept_events;
mod maintenance_job;
mod restore;
mod retention;
mod retention_settings;
mod several_hosts;
mod shared_server;

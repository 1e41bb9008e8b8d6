//! What the services rely on in PostgreSQL, and how they cope when it changes or fails.

mod commit_order;
mod durability;
mod maintenance_job;
mod migration_locks;
mod restore;
mod several_hosts;

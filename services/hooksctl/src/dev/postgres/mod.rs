//! A private PostgreSQL server, from installed or downloaded programs.

mod account;
mod archive;
mod binaries;
mod builds;
mod cluster;
mod download;
mod home;
mod offer;
mod postmaster;

pub use cluster::Cluster;
pub(crate) use download::{Consent, with_tools};

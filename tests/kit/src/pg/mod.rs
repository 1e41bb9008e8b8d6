//! Private PostgreSQL clusters, run with the programs installed on this machine.

mod admin;
mod binaries;
mod cluster;
mod directory;
mod seed;
mod server;
mod snapshot;
mod standby;
mod watchdog;

pub use binaries::{BINDIR_VARIABLE, bindir};
pub use cluster::{Cluster, ClusterOptions, StopMode};
pub use directory::DIR_VARIABLE;
pub use seed::{ROLE_PASSWORD, ROLES, role_password_env};
pub(crate) use seed::{TEMPLATE, TEMPLATE_DAY};
pub use snapshot::Snapshot;

/// The superuser of every test cluster.
pub const SUPERUSER: &str = "postgres";
/// The superuser's password. TCP connections use SCRAM as in production, so a wrong role or
/// password fails.
pub const SUPERUSER_PASSWORD: &str = "kit-superuser";

/// Connects to `url` without TLS. A task of the current runtime drives the connection. Tests can
/// name the relay's tables without their schema; what they create goes to `public`.
///
/// # Errors
/// If the server cannot be reached, or rejects the login.
pub async fn connect(url: &str) -> Result<tokio_postgres::Client, tokio_postgres::Error> {
    let (client, connection) = tokio_postgres::connect(url, tokio_postgres::NoTls).await?;
    tokio::spawn(connection);

    client
        .batch_execute("set search_path = public, hooks_relay; set jit = off")
        .await?;
    Ok(client)
}

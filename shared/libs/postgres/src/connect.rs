//! Opens a database connection, trying the URL's hosts one after another. Each address of each host
//! gets its own time limit, which covers the socket, TLS, the login and the session's settings
//! together (docs/design/ingest.md#database-outages).

use super::connection::ServerAccess;
use super::hosts::DatabaseServer;
use super::url::ServerRole;
use super::watchdog::Watchdog;
use super::{ConnectError, Connection, ConnectionOptions, DatabaseTarget, HostError};
use futures_util::future::poll_fn;
use hooks_telemetry::logging::printable;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tokio_postgres::{AsyncMessage, Client, Error, SimpleQueryMessage, Socket};

/// How long a dropped connection may take to send its queued requests and close cleanly.
const LINGER: Duration = Duration::from_secs(1);
/// How many characters of a `NOTICE` or `WARNING` from the server are logged.
const MAX_NOTICE_CHARS: usize = 300;
/// A query that returns `standby` on a standby. On a primary, it returns `on` if the server is
/// read-only, and otherwise `off`.
const ACCESS: &str = "select case when pg_catalog.pg_is_in_recovery() then 'standby' \
    else pg_catalog.current_setting('transaction_read_only') end";

/// The payloads of notifications. The channel is unbounded, because the connection must never wait
/// for its reader.
pub type Notifications = mpsc::UnboundedReceiver<String>;

/// Opens a connection outside of a pool. If the URL has only one host, that host is accepted even
/// if it is read-only, so that the caller can report the problem.
///
/// # Errors
/// If no host with the right role accepts the connection in time. The error has the reason for each
/// host.
pub async fn connect(
    target: &DatabaseTarget,
    options: &ConnectionOptions,
) -> Result<Connection, ConnectError> {
    let (connection, _) = try_hosts(target, options, Fallback::None).await?;
    Ok(connection)
}

/// Like [`connect`], but if none of several hosts accepts writes, falls back to a read-only
/// primary. Use this only to report that state, and connect again soon, because another host may be
/// about to take over.
///
/// # Errors
/// As [`connect`].
pub async fn connect_allowing_read_only(
    target: &DatabaseTarget,
    options: &ConnectionOptions,
) -> Result<Connection, ConnectError> {
    let (connection, _) = try_hosts(target, options, Fallback::ReadOnlyPrimary).await?;
    Ok(connection)
}

/// Opens a connection that listens on `channel`, which must be a plain identifier.
///
/// # Errors
/// As [`connect`], or the server rejects LISTEN.
pub async fn connect_and_listen(
    target: &DatabaseTarget,
    options: &ConnectionOptions,
    channel: &'static str,
) -> Result<(Connection, Notifications), super::StoreError> {
    let (connection, notifications) = try_hosts(target, options, Fallback::None).await?;
    connection
        .batch_execute(&format!("listen {channel}"))
        .await?;
    Ok((connection, notifications))
}

/// What to connect to if none of several hosts accepts writes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fallback {
    None,
    ReadOnlyPrimary,
}

/// Tries each address of each host until a server has the target's role.
async fn try_hosts(
    target: &DatabaseTarget,
    options: &ConnectionOptions,
    fallback: Fallback,
) -> Result<(Connection, Notifications), ConnectError> {
    let hosts = &target.hosts;
    let limit = target.connect_timeout;
    let mut failures = Vec::new();
    let mut read_only = None;

    for entry in hosts.in_order() {
        let servers = hosts.resolve(&entry, limit).await.unwrap_or_else(|error| {
            failures.push((entry.to_string(), HostError::Unresolved(error)));
            Vec::new()
        });

        for server in servers {
            let attempt = timeout(limit, open(target, &server, options)).await;
            let (connection, notifications) = match attempt {
                Ok(Ok(opened)) => opened,
                Ok(Err(error)) => {
                    failures.push((server.to_string(), error));
                    continue;
                }
                Err(_) => {
                    hosts.record_silence(&server);
                    failures.push((server.to_string(), HostError::Silent(limit)));
                    continue;
                }
            };

            let Err(mismatch) = check_role(target.role, connection.access) else {
                hosts.record_success(&server);
                return Ok((connection, notifications));
            };
            failures.push((server.to_string(), mismatch));

            let is_fallback = fallback == Fallback::ReadOnlyPrimary
                && connection.access == ServerAccess::ReadOnly;
            if is_fallback || target.role == ServerRole::PreferPrimary {
                read_only = Some((connection, notifications));
            }
        }
    }

    read_only.ok_or_else(|| ConnectError::new(failures))
}

fn check_role(role: ServerRole, access: ServerAccess) -> Result<(), HostError> {
    match (role, access) {
        (ServerRole::Standby, ServerAccess::Writable) => Err(HostError::NotStandby),
        (ServerRole::Standby, _) | (_, ServerAccess::Writable) => Ok(()),
        (_, ServerAccess::ReadOnly) => Err(HostError::ReadOnly),
        (_, ServerAccess::Standby) => Err(HostError::Standby),
    }
}

/// Connects to one address. A background task drives the connection.
async fn open(
    target: &DatabaseTarget,
    server: &DatabaseServer,
    options: &ConnectionOptions,
) -> Result<(Connection, Notifications), HostError> {
    let config = target.config(server, options.application_name);
    let (client, driver) = config
        .connect(target.tls.clone())
        .await
        .map_err(HostError::Rejected)?;

    let (notify, notifications) = mpsc::unbounded_channel();
    let (in_use, dropped) = oneshot::channel::<()>();
    let task = tokio::spawn(async move {
        let linger = async {
            let _ = dropped.await;
            sleep(LINGER).await;
        };
        tokio::select! {
            biased;
            () = drive(driver, notify) => {}
            () = linger => {}
        }
    });

    let setup = format!("{}; {ACCESS}", options.settings());
    let answers = client
        .simple_query(&setup)
        .await
        .map_err(HostError::Rejected)?;
    let access = parse_access(&answers);

    let watchdog = Watchdog::new(target, server, options, task.abort_handle(), in_use);
    Ok((Connection::new(client, watchdog, access), notifications))
}

/// Does a connection's I/O and forwards its notifications. Returning closes the socket.
async fn drive(
    mut driver: tokio_postgres::Connection<Socket, impl AsyncRead + AsyncWrite + Unpin>,
    notify: mpsc::UnboundedSender<String>,
) {
    while let Some(message) = poll_fn(|cx| driver.poll_message(cx)).await {
        match message {
            Ok(AsyncMessage::Notification(notification)) => {
                let _ = notify.send(notification.payload().to_owned());
            }
            // Somebody has cancelled a commit's wait for the synchronous standby. The server is
            // about to report success although no standby has the commit, so close the connection
            // first.
            Ok(AsyncMessage::Notice(notice)) if notice.routine() == Some("SyncRepWaitForLSN") => {
                log::warn!(
                    "a commit was not replicated, so it does not count: {}",
                    printable(notice.message(), MAX_NOTICE_CHARS)
                );
                return;
            }
            Ok(AsyncMessage::Notice(notice)) => {
                log::debug!(
                    "the database says: {}",
                    printable(notice.message(), MAX_NOTICE_CHARS)
                );
            }
            Ok(_) => {}
            Err(error) => {
                log::debug!("a database connection ended: {error}");
                return;
            }
        }
    }
}

/// Asks whether the server is a writable primary, a read-only primary or a standby.
pub(super) async fn query_access(client: &Client) -> Result<ServerAccess, Error> {
    let answers = client.simple_query(ACCESS).await?;
    Ok(parse_access(&answers))
}

/// Reads the answer to [`ACCESS`], which must be the last statement of the query.
fn parse_access(messages: &[SimpleQueryMessage]) -> ServerAccess {
    let answer = messages.iter().rev().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.try_get(0).ok().flatten(),
        _ => None,
    });

    match answer {
        Some("standby") => ServerAccess::Standby,
        Some("on") => ServerAccess::ReadOnly,
        _ => ServerAccess::Writable,
    }
}

//! Transactions, and connections that reconnect.

use super::{Connection, ConnectionOptions, DatabaseTarget, FailureKind, StoreError, connect};
use std::sync::Arc;
use tokio_postgres::Error;

/// The statement that begins a transaction.
///
/// A transaction that takes a lock must then see what the lock's previous holder has committed. At
/// a higher isolation level it would not. The level is set explicitly, because a transaction pooler
/// loses the session's default.
pub const BEGIN: &str = "begin isolation level read committed";

/// An open transaction. If it is dropped before its end, its connection is not reused, and the
/// server rolls back.
#[derive(Debug)]
pub struct Transaction<'a> {
    connection: &'a Connection,
    open: bool,
}

impl<'a> Transaction<'a> {
    /// Begins a transaction.
    ///
    /// # Errors
    /// If the connection is lost.
    pub async fn begin(connection: &'a Connection) -> Result<Self, Error> {
        // Create the guard before sending BEGIN, because the server may have begun the transaction
        // even if this future is dropped while it waits.
        let transaction = Self {
            connection,
            open: true,
        };
        connection.batch_execute(BEGIN).await?;
        Ok(transaction)
    }

    /// Commits.
    ///
    /// # Errors
    /// If the server rejects the commit. If the connection is lost, it is unknown whether the
    /// commit took effect.
    pub async fn commit(self) -> Result<(), Error> {
        self.end("commit").await
    }

    /// Rolls back.
    ///
    /// # Errors
    /// If the connection is lost. The server then rolls back by itself.
    pub async fn rollback(self) -> Result<(), Error> {
        self.end("rollback").await
    }

    /// Rolls back without waiting for the server. Later statements of the connection run after the
    /// rollback.
    pub fn abandon(mut self) {
        // Polling the request once queues it.
        let _ = futures_util::FutureExt::now_or_never(self.connection.batch_execute("rollback"));
        self.open = false;
    }

    async fn end(mut self, command: &str) -> Result<(), Error> {
        self.connection.batch_execute(command).await?;
        self.open = false;
        Ok(())
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        if self.open {
            self.connection.mark_broken();
        }
    }
}

/// Runs `work` in a transaction. Its statements must use `connection`. Commits if it succeeds, and
/// rolls back if it fails.
///
/// # Errors
/// The error of `work`, or as [`Transaction::commit`].
pub async fn transaction<T, E: From<Error>>(
    connection: &Connection,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let transaction = Transaction::begin(connection).await?;
    match work.await {
        Ok(output) => {
            transaction.commit().await?;
            Ok(output)
        }
        Err(error) => {
            // The first error is the cause, so a failed rollback is not reported.
            let _ = transaction.rollback().await;
            Err(error)
        }
    }
}

/// Runs the statements of `read` on one snapshot, so that their results fit together even if
/// another service commits between them. `connection` must not be in a transaction.
///
/// # Errors
/// As [`transaction`].
pub async fn in_one_snapshot<T, E: From<Error>>(
    connection: &Connection,
    read: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    transaction(connection, async {
        connection
            .batch_execute("set transaction isolation level repeatable read, read only")
            .await?;
        read.await
    })
    .await
}

/// Lets the rest of the open transaction wait only briefly for locks: long enough for another
/// service's commit, but not for a `vacuum full`.
///
/// # Errors
/// If the connection is lost.
pub async fn shorten_lock_timeout(connection: &Connection) -> Result<(), Error> {
    connection
        .batch_execute("set local lock_timeout = '25ms'")
        .await
}

/// Runs `work` in a [`transaction`] that begins with [`shorten_lock_timeout`].
///
/// # Errors
/// As [`transaction`].
pub async fn with_short_lock_timeout<T, E: From<Error>>(
    connection: &Connection,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    transaction(connection, async {
        shorten_lock_timeout(connection).await?;
        work.await
    })
    .await
}

/// Runs a read whose result is optional for the caller. Returns the default value if a table is
/// locked. `connection` must not be in a transaction.
///
/// # Errors
/// Any other error of `read`.
pub async fn unless_locked<T: Default>(
    connection: &Connection,
    read: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    match with_short_lock_timeout(connection, read).await {
        Err(error) if error.failure() == FailureKind::Contended => Ok(T::default()),
        result => result,
    }
}

/// A connection for a single task, which reconnects after a failure.
#[derive(Debug)]
pub struct ReconnectingConnection {
    target: DatabaseTarget,
    options: ConnectionOptions,
    connection: Option<Arc<Connection>>,
}

impl ReconnectingConnection {
    /// Remembers how to connect. The first use opens the connection.
    pub fn new(target: DatabaseTarget, options: ConnectionOptions) -> Self {
        Self {
            target,
            options,
            connection: None,
        }
    }

    /// Returns the connection. Reconnects if it is closed, broken or probably dead.
    ///
    /// # Errors
    /// As [`connect`].
    pub async fn connection(&mut self) -> Result<Arc<Connection>, super::ConnectError> {
        let connection = match self.connection.take().filter(|last| last.is_reusable()) {
            Some(last) => last,
            None => Arc::new(connect(&self.target, &self.options).await?),
        };

        self.connection = Some(Arc::clone(&connection));
        Ok(connection)
    }

    /// Whether there is a usable connection, so that the next use need not reconnect.
    pub fn is_open(&self) -> bool {
        self.connection
            .as_ref()
            .is_some_and(|open| open.is_reusable())
    }

    /// Closes the connection. The next use opens a new one.
    pub fn close(&mut self) {
        self.connection = None;
    }
}

//! A database connection with its prepared statements. A [`Watchdog`] watches every request, so
//! that no request waits for ever for a frozen server.

use super::sql::{Sql, with_name};
use super::watchdog::Watchdog;
use super::{FromRow, Query, number_parameters};
use parking_lot::Mutex;
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio_postgres::types::{FromSqlOwned, ToSql};
use tokio_postgres::{Client, Error, Row, Statement, ToStatement};

/// The minimum time between two calls of `discard plans`. Planning makes a statement slower, so on
/// a busy server each replanning would otherwise trigger the next.
const REPLAN_INTERVAL: Duration = Duration::from_secs(3);
/// A statement that takes longer than this may have a bad plan.
const SLOW_STATEMENT: Duration = Duration::from_millis(100);

/// A connection is replaced once it has transferred a row or batch larger than this, because the
/// client library never shrinks its buffers. At this size, connecting again costs about as much as
/// the transfer did.
pub const MAX_KEPT_BUFFER_BYTES: usize = 4 << 20;

/// A connection that caches its prepared statements.
#[derive(derive_more::Debug)]
#[debug("Connection(closed: {})", client.is_closed())]
pub struct Connection {
    pub(super) client: Client,
    pub(super) watchdog: Watchdog,
    statements: Mutex<HashMap<Cow<'static, str>, Statement>>,
    replanned_at: Mutex<Option<Instant>>,
    broken: AtomicBool,
    has_large_buffers: AtomicBool,
    /// Whether the server was writable, read-only or a standby when the connection was opened.
    pub(super) access: ServerAccess,
}

/// What a server allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerAccess {
    Writable,
    /// A primary with `default_transaction_read_only`.
    ReadOnly,
    Standby,
}

/// A guard that extends the time limit of a connection's requests until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct ExtraTime<'a>(&'a Watchdog);

impl Drop for ExtraTime<'_> {
    fn drop(&mut self) {
        *self.0.extra.lock() = Duration::ZERO;
    }
}

/// These work like the methods of [`Client`] with the same names, and have the same errors.
impl Connection {
    /// Prepares a statement without caching it. Its parameters may have names.
    ///
    /// # Errors
    /// If the database rejects the statement or the connection is lost.
    pub async fn prepare(&self, sql: &str) -> Result<Statement, Error> {
        let numbered = number_parameters(sql);
        self.watchdog.watch(self.client.prepare(&numbered)).await
    }

    /// Runs statements that have no parameters, separated by semicolons.
    ///
    /// # Errors
    /// If the database rejects one of them or the connection is lost.
    pub async fn batch_execute(&self, sql: &str) -> Result<(), Error> {
        self.watchdog.watch(self.client.batch_execute(sql)).await
    }

    /// Runs a statement and returns the number of changed rows.
    ///
    /// # Errors
    /// As [`Self::query`].
    pub async fn execute(
        &self,
        sql: &(impl ToStatement + ?Sized),
        params: &[&(dyn ToSql + Sync)],
    ) -> Result<u64, Error> {
        self.watchdog.watch(self.client.execute(sql, params)).await
    }

    /// Runs a statement and returns its rows. If `sql` is plain text, its parameters must be
    /// numbered (`$1`), not named.
    ///
    /// # Errors
    /// If the database rejects the statement or the connection is lost.
    pub async fn query(
        &self,
        sql: &(impl ToStatement + ?Sized),
        params: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<Row>, Error> {
        let rows = self.watchdog.watch(self.client.query(sql, params)).await?;
        self.record_rows(&rows);
        Ok(rows)
    }

    /// Runs a statement that returns exactly one row.
    ///
    /// # Errors
    /// As [`Self::query`], and if it returns no row or several.
    pub async fn query_one(
        &self,
        sql: &(impl ToStatement + ?Sized),
        params: &[&(dyn ToSql + Sync)],
    ) -> Result<Row, Error> {
        let row = self
            .watchdog
            .watch(self.client.query_one(sql, params))
            .await?;
        self.record_transfer(row.raw_size_bytes());
        Ok(row)
    }

    /// Runs a statement that returns at most one row.
    ///
    /// # Errors
    /// As [`Self::query`], and if it returns several rows.
    pub async fn query_opt(
        &self,
        sql: &(impl ToStatement + ?Sized),
        params: &[&(dyn ToSql + Sync)],
    ) -> Result<Option<Row>, Error> {
        let row = self
            .watchdog
            .watch(self.client.query_opt(sql, params))
            .await?;
        self.record_rows(row.as_slice());
        Ok(row)
    }
}

impl Connection {
    pub(super) fn new(client: Client, watchdog: Watchdog, access: ServerAccess) -> Self {
        Self {
            client,
            watchdog,
            statements: Mutex::default(),
            replanned_at: Mutex::default(),
            broken: AtomicBool::new(false),
            has_large_buffers: AtomicBool::new(false),
            access,
        }
    }

    /// Returns the prepared statement. Prepares it on first use.
    ///
    /// Call this before you pipeline several requests. [`Self::rows`] and similar methods send a
    /// request at their first poll only if its statement is already prepared. Otherwise later
    /// requests would overtake it.
    ///
    /// # Errors
    /// If the database rejects the statement or the connection is lost.
    /// [`failure_kind`](super::failure_kind) tells which.
    pub async fn statement(&self, sql: Sql) -> Result<Statement, Error> {
        if let Some(statement) = self.cache().get(sql.text) {
            return Ok(statement.clone());
        }

        let statement = self.prepare(&with_name(sql.name, sql.text)).await?;
        self.cache().insert(sql.text.into(), statement.clone());
        Ok(statement)
    }

    /// The statement that [`Self::prepare_as`] has prepared under this key.
    pub fn prepared_as(&self, key: &str) -> Option<Statement> {
        self.cache().get(key).cloned()
    }

    /// Prepares a statement whose text is made at run time, and keeps it under `key`.
    ///
    /// # Errors
    /// As [`Self::statement`].
    pub async fn prepare_as(&self, key: String, text: &str) -> Result<Statement, Error> {
        let statement = self.prepare(text).await?;
        self.cache().insert(key.into(), statement.clone());
        Ok(statement)
    }

    /// Discards the connection's cached plans if the last statement, which took `elapsed`, was
    /// slow.
    ///
    /// This is for statements that are planned only once. A plan that was made while a table was
    /// almost empty may scan the whole table, which becomes slow as the table grows.
    pub async fn replan_if_slow(&self, elapsed: Duration) {
        let replanned_at = *self.replanned_at.lock();
        let has_recent_plans = replanned_at.is_some_and(|at| at.elapsed() < REPLAN_INTERVAL);
        if has_recent_plans || elapsed <= SLOW_STATEMENT {
            return;
        }

        *self.replanned_at.lock() = Some(Instant::now());
        // If the connection is lost, the next statement reports it.
        let _ = self.batch_execute("discard plans").await;
    }

    /// Runs a statement and returns its rows.
    ///
    /// # Errors
    /// If the database rejects the statement or the connection is lost.
    /// [`failure_kind`](super::failure_kind) tells which.
    pub async fn rows(&self, query: Query<'_>) -> Result<Vec<Row>, Error> {
        let statement = self.statement(query.sql).await?;
        self.query(&statement, query.parameters).await
    }

    /// Runs a statement that returns at most one row.
    ///
    /// # Errors
    /// As [`Self::rows`], and if there are several rows.
    pub async fn row(&self, query: Query<'_>) -> Result<Option<Row>, Error> {
        let statement = self.statement(query.sql).await?;
        self.query_opt(&statement, query.parameters).await
    }

    /// Runs a statement that returns exactly one row.
    ///
    /// # Errors
    /// As [`Self::row`], and if there is no row.
    pub async fn one_row(&self, query: Query<'_>) -> Result<Row, Error> {
        let statement = self.statement(query.sql).await?;
        self.query_one(&statement, query.parameters).await
    }

    /// Runs a statement and reads its rows into a struct.
    ///
    /// # Errors
    /// As [`Self::rows`], and if a column is missing or has another type.
    pub async fn list<T: FromRow>(&self, query: Query<'_>) -> Result<Vec<T>, Error> {
        let rows = self.rows(query).await?;
        rows.iter().map(T::try_from_row).collect()
    }

    /// Runs a statement that returns at most one row and reads it into a struct.
    ///
    /// # Errors
    /// As [`Self::list`], and if there are several rows.
    pub async fn find<T: FromRow>(&self, query: Query<'_>) -> Result<Option<T>, Error> {
        let row = self.row(query).await?;
        row.as_ref().map(T::try_from_row).transpose()
    }

    /// Runs a statement that returns exactly one row and reads it into a struct.
    ///
    /// # Errors
    /// As [`Self::find`], and if there is no row.
    pub async fn one<T: FromRow>(&self, query: Query<'_>) -> Result<T, Error> {
        T::try_from_row(&self.one_row(query).await?)
    }

    /// Like [`Self::list`], but reads only the first column.
    ///
    /// # Errors
    /// As [`Self::list`].
    pub async fn column<T: FromSqlOwned>(&self, query: Query<'_>) -> Result<Vec<T>, Error> {
        let rows = self.rows(query).await?;
        rows.iter().map(|row| row.try_get(0)).collect()
    }

    /// Like [`Self::find`], but reads only the first column.
    ///
    /// # Errors
    /// As [`Self::find`].
    pub async fn find_value<T: FromSqlOwned>(&self, query: Query<'_>) -> Result<Option<T>, Error> {
        let row = self.row(query).await?;
        row.map(|row| row.try_get(0)).transpose()
    }

    /// Like [`Self::one`], but reads only the first column.
    ///
    /// # Errors
    /// As [`Self::one`].
    pub async fn value<T: FromSqlOwned>(&self, query: Query<'_>) -> Result<T, Error> {
        self.one_row(query).await?.try_get(0)
    }

    /// Runs a statement and returns the number of changed rows.
    ///
    /// # Errors
    /// If the database rejects the statement or the connection is lost.
    /// [`failure_kind`](super::failure_kind) tells which.
    pub async fn run(&self, query: Query<'_>) -> Result<u64, Error> {
        let statement = self.statement(query.sql).await?;
        self.execute(&statement, query.parameters).await
    }

    /// Records the size of one row or batch, so that the connection is replaced if the size exceeds
    /// [`MAX_KEPT_BUFFER_BYTES`].
    pub(super) fn record_transfer(&self, bytes: usize) {
        if bytes > MAX_KEPT_BUFFER_BYTES {
            self.has_large_buffers.store(true, Ordering::Relaxed);
        }
    }

    fn record_rows(&self, rows: &[Row]) {
        for row in rows {
            self.record_transfer(row.raw_size_bytes());
        }
    }

    /// Whether the connection should be closed after its current use, to free its memory.
    pub(super) fn has_large_buffers(&self) -> bool {
        self.has_large_buffers.load(Ordering::Relaxed)
    }

    /// Prevents further use of the connection, for example because the server became read-only.
    pub fn mark_broken(&self) {
        self.broken.store(true, Ordering::Relaxed);
    }

    /// Whether the connection is closed, or must not be used again.
    pub fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Relaxed)
            || self.client.is_closed()
            || self.was_closed_by_watchdog()
    }

    /// Whether the connection was closed because the server did not respond.
    pub fn was_closed_by_watchdog(&self) -> bool {
        self.watchdog.has_given_up()
    }

    /// Whether an idle connection is worth using again. If the watchdog has closed another
    /// connection to the database, this connection is probably dead too, and reconnecting is
    /// quicker than finding out.
    pub(super) fn is_reusable(&self) -> bool {
        !self.is_broken() && !self.has_large_buffers() && !self.watchdog.is_suspect()
    }

    /// Whether the server was read-only when the connection was opened.
    pub fn is_read_only(&self) -> bool {
        self.access != ServerAccess::Writable
    }

    /// Extends the time limit for responses by `time`, until the returned guard is dropped.
    ///
    /// Use it for statements that raise `statement_timeout`, or whose parameters take long to send.
    pub fn allow_extra(&self, time: Duration) -> ExtraTime<'_> {
        *self.watchdog.extra.lock() = time;
        ExtraTime(&self.watchdog)
    }

    /// Runs `work` with the underlying [`Client`], for libraries that need that type. The watchdog
    /// treats all of `work` as one request.
    pub async fn with_client<T>(&mut self, work: impl AsyncFnOnce(&mut Client) -> T) -> T {
        self.watchdog.watch(work(&mut self.client)).await
    }

    fn cache(&self) -> parking_lot::MutexGuard<'_, HashMap<Cow<'static, str>, Statement>> {
        self.statements.lock()
    }
}

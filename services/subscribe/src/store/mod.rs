//! The SQL statements of this service and their typed functions. No other module contains SQL.

mod deliveries;
mod forward_results;
mod list;
mod listeners;
mod log;
mod replays;
mod tokens;

pub use deliveries::deliveries;
pub use forward_results::record_forward_results;
pub use hooks_core::db::event_days::{day_after, day_containing};
pub use list::{ListPage, ListedEvent, list};
pub use listeners::{ListenerRow, delete_listeners, upsert_listeners};
pub use log::{
    DayQuery, EventKey, PageRow, SourceHead, StoredEvent, body, count_after, count_between, event,
    events, gone_among, heads, is_erased, locations, newest, page, sources_with_events,
};
pub use replays::{ReplayRow, replay_head, replays};
pub use tokens::{Token, find_token, record_token_use, valid_tokens};

use hooks_core::db::Standby;
use hooks_postgres::{Pool, PooledConnection, Sql, StoreError};
use std::future::Future;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;

/// Lists every statement. A test prepares them all on the migrated database.
pub fn statements() -> Vec<Sql> {
    [
        forward_results::STATEMENTS,
        list::STATEMENTS,
        listeners::STATEMENTS,
        log::STATEMENTS,
        deliveries::STATEMENTS,
        replays::STATEMENTS,
        tokens::STATEMENTS,
        hooks_core::db::duplicates::STATEMENTS,
        hooks_core::db::revision::STATEMENTS,
        hooks_core::db::stored_body::STATEMENTS,
        hooks_core::db::event_days::STATEMENTS,
    ]
    .concat()
}

/// The connections to the primary and the standby, together with the Tokio runtime that owns them.
/// Statements run on that runtime, because the runtimes of the HTTP workers end before the pools
/// do.
#[derive(Debug, Clone)]
pub struct Database {
    pool: Pool,
    standby: Option<Standby>,
    runtime: Handle,
}

impl Database {
    /// Creates the handle. The current runtime becomes the owner of the connections.
    pub fn new(pool: Pool, standby: Option<Standby>) -> Self {
        Self {
            pool,
            standby,
            runtime: Handle::current(),
        }
    }

    /// Spawns work on the owning runtime. Dropping the handle aborts it.
    pub fn spawn<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> AbortOnDropHandle<T> {
        AbortOnDropHandle::new(self.runtime.spawn(work))
    }

    /// Runs statements on a connection of the pool.
    ///
    /// # Errors
    /// No connection is free, the server is read-only, or a statement fails.
    pub async fn run<T, F, Fut>(&self, work: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnOnce(Arc<PooledConnection>) -> Fut + Send + 'static,
        Fut: Future<Output = Result<T, tokio_postgres::Error>> + Send,
    {
        let pool = self.pool.clone();
        let task = self.spawn(async move {
            let connection = pool.writable().await?;
            Ok(work(Arc::new(connection)).await?)
        });

        task.await
            .map_err(|_| StoreError::Unusable("the work was interrupted".to_owned()))?
    }

    /// Like [`Self::run`], for statements that only read events. They run on the standby, if one is
    /// configured and has caught up with the primary. If they fail there, they run again on the
    /// primary.
    pub async fn read<T, F, Fut>(&self, work: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnOnce(Arc<PooledConnection>) -> Fut + Clone + Send + 'static,
        Fut: Future<Output = Result<T, tokio_postgres::Error>> + Send,
    {
        if let Some(standby) = self.standby.clone() {
            let work = work.clone();
            let task = self.spawn(async move {
                let connection = standby.connection().await?;
                Some(work(Arc::new(connection)).await)
            });

            match task.await {
                Ok(Some(Ok(value))) => return Ok(value),
                Ok(Some(Err(error))) => {
                    ::log::debug!("a read on the standby failed, using the primary: {error}")
                }
                // The standby is not usable, or the task was interrupted.
                Ok(None) | Err(_) => {}
            }
        }

        self.run(work).await
    }
}

//! Transactions, and sessions that reconnect.

use super::{Session, SessionOptions, Target, connect};
use std::sync::Arc;
use tokio_postgres::Error;

/// An open transaction. If it is dropped before its end, its session is not reused, and the server rolls back.
#[derive(Debug)]
pub struct Transaction<'a> {
    session: &'a Session,
    open: bool,
}

impl<'a> Transaction<'a> {
    pub async fn begin(session: &'a Session) -> Result<Self, Error> {
        // Created before BEGIN: if this future is dropped while it waits, the server may have begun the transaction.
        let transaction = Self { session, open: true };
        session.batch_execute("begin").await?;
        Ok(transaction)
    }

    pub async fn commit(self) -> Result<(), Error> {
        self.end("commit").await
    }

    pub async fn rollback(self) -> Result<(), Error> {
        self.end("rollback").await
    }

    /// Rolls back without waiting for the server. Later statements of the session run after the rollback.
    pub fn abandon(mut self) {
        let _ = futures_util::FutureExt::now_or_never(self.session.batch_execute("rollback"));
        self.open = false;
    }

    async fn end(mut self, word: &str) -> Result<(), Error> {
        self.session.batch_execute(word).await?;
        self.open = false;
        Ok(())
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        if self.open {
            self.session.mark_broken();
        }
    }
}

/// Runs `work` in a transaction. Its statements must use `session`. Commits if it succeeds, and rolls back if it fails.
pub async fn transaction<T, E: From<Error>>(
    session: &Session,
    work: impl Future<Output = Result<T, E>>,
) -> Result<T, E> {
    let transaction = Transaction::begin(session).await?;
    match work.await {
        Ok(done) => {
            transaction.commit().await?;
            Ok(done)
        }
        Err(error) => {
            // The first error is the cause, so a failed rollback is not reported.
            let _ = transaction.rollback().await;
            Err(error)
        }
    }
}

/// A session for a single task, which reconnects after a failure.
#[derive(Debug)]
pub struct Kept {
    target: Target,
    options: SessionOptions,
    session: Option<Arc<Session>>,
}

impl Kept {
    pub fn new(target: Target, options: SessionOptions) -> Self {
        Self { target, options, session: None }
    }

    /// Returns the session. Reconnects if it is closed or broken.
    pub async fn session(&mut self) -> Result<Arc<Session>, Error> {
        let open = match self.session.take().filter(|open| !open.is_broken()) {
            Some(open) => open,
            None => Arc::new(connect(&self.target, &self.options).await?),
        };
        Ok(Arc::clone(self.session.insert(open)))
    }

    pub fn is_open(&self) -> bool {
        self.session.as_ref().is_some_and(|open| !open.is_broken())
    }

    /// Closes the session. The next use opens a new one.
    pub fn close(&mut self) {
        self.session = None;
    }
}

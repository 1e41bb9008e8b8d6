//! The database sessions of the claiming loop. One session uses one of the server's processors, so
//! if more subscriptions have work than one claim takes, two claims run side by side.

use hooks_postgres::{ConnectError, Connection, ReconnectingConnection};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the loop does without its second session after that could not be opened.
const SECOND_RETRY_DELAY: Duration = Duration::from_secs(60);

/// One or two sessions, each of which opens when it is first needed.
#[derive(Debug)]
pub struct ClaimSessions {
    first: ReconnectingConnection,
    second: Option<ReconnectingConnection>,
    second_failed_at: Option<Instant>,
}

impl ClaimSessions {
    pub fn new(first: ReconnectingConnection, second: Option<ReconnectingConnection>) -> Self {
        Self {
            first,
            second,
            second_failed_at: None,
        }
    }

    /// How many claims can run side by side.
    pub fn count(&self) -> usize {
        let has_failed = self
            .second_failed_at
            .is_some_and(|at| at.elapsed() < SECOND_RETRY_DELAY);
        1 + usize::from(self.second.is_some() && !has_failed)
    }

    /// Returns the session for all ordinary work.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub async fn first(&mut self) -> Result<Arc<Connection>, ConnectError> {
        self.first.connection().await
    }

    /// Returns the second session, unless there is none or it cannot be opened. Claims never depend
    /// on it, because the server may have no connection left.
    pub async fn second(&mut self) -> Option<Arc<Connection>> {
        match self.second.as_mut()?.connection().await {
            Ok(connection) => Some(connection),
            Err(error) => {
                log::warn!("cannot open a second connection for claims, using one: {error}");
                self.second_failed_at = Some(Instant::now());
                None
            }
        }
    }

    /// Closes both sessions. Their next use opens new ones.
    pub fn close(&mut self) {
        self.first.close();
        if let Some(second) = &mut self.second {
            second.close();
        }
    }
}

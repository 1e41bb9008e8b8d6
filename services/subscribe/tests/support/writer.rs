//! Appends events on one connection, and notifies as ingest does.

use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use time::OffsetDateTime;
use tokio_postgres::Client;

/// An event of `render` that was signed just now.
pub fn fresh_event() -> NewEvent<'static> {
    signed_event(Some(OffsetDateTime::now_utc()))
}

pub fn signed_event(signed_at: Option<OffsetDateTime>) -> NewEvent<'static> {
    NewEvent {
        signed_at,
        ..NewEvent::of("render")
    }
}

pub struct Writer(Client);

impl Writer {
    pub async fn new(db: &TestDb) -> Self {
        Self(db.client().await)
    }

    /// Connects to the database, or returns `None` if it cannot be reached.
    pub async fn try_new(db: &TestDb) -> Option<Self> {
        hooks_testkit::pg::connect(&db.url()).await.ok().map(Self)
    }

    /// Stores an event without a notification and returns its sequence.
    pub async fn append_quietly(&self, event: &NewEvent<'_>) -> i64 {
        self.try_append(event).await.expect("append")
    }

    pub async fn try_append(&self, event: &NewEvent<'_>) -> Result<i64, tokio_postgres::Error> {
        event.append_on(&self.0).await
    }

    /// Stores an event, sends the notification and returns the sequence.
    pub async fn append(&self, event: &NewEvent<'_>) -> i64 {
        let sequence = self.append_quietly(event).await;
        self.notify(event.source).await;
        sequence
    }

    pub async fn notify(&self, payload: &str) {
        let _ = self
            .0
            .query("select pg_notify('hooks', $1)", &[&payload])
            .await;
    }
}

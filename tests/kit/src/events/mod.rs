//! Stores events without ingest: many at once, old ones, or such that no provider would send.
//! Also makes stored events older.

use std::net::IpAddr;

use time::OffsetDateTime;
use tokio_postgres::{Client, Error};

use crate::db::TestDb;
use crate::sql::NumberedSql;

const AGE: &str = include_str!("age.sql");
const APPEND: &str = include_str!("append.sql");

/// The fields of an event that tests choose.
#[derive(Debug, Clone)]
pub struct NewEvent<'a> {
    /// The name of the source.
    pub source: &'a str,
    /// The time of arrival, or `None` for now. Store a source's events from oldest to newest.
    pub received_at: Option<OffsetDateTime>,
    /// The time in the provider's signature.
    pub signed_at: Option<OffsetDateTime>,
    /// The provider's id.
    pub provider_id: Option<&'a str>,
    /// The provider's type.
    pub event_type: Option<&'a str>,
    /// What follows `/ingest/<source>` in the request.
    pub path_and_query: &'a str,
    /// The headers as they are stored: `name:value`, and a line feed after each.
    pub headers: Vec<u8>,
    /// The address of the sender.
    pub remote_addr: Option<IpAddr>,
    /// The body.
    pub body: Vec<u8>,
}

impl<'a> NewEvent<'a> {
    /// An empty JSON object that arrives now.
    pub fn of(source: &'a str) -> Self {
        Self {
            source,
            received_at: None,
            signed_at: None,
            provider_id: None,
            event_type: None,
            path_and_query: "",
            headers: b"Content-Type:application/json\n".to_vec(),
            remote_addr: None,
            body: b"{}".to_vec(),
        }
    }

    /// As [`TestDb::append`], on the test's own superuser connection.
    ///
    /// # Errors
    /// If the connection or the server fails.
    pub async fn append_on(&self, client: &Client) -> Result<i64, Error> {
        self.insert(client, &[&self.body], 1).await
    }

    async fn insert(&self, client: &Client, bodies: &[&[u8]], copies: i64) -> Result<i64, Error> {
        if let Some(received_at) = self.received_at {
            let day = received_at.to_utc().date();
            let create =
                format!("set local role hooks_owner; select create_events_partition('{day}')");
            client.batch_execute(&create).await?;
        }

        let target = format!("/ingest/{}{}", self.source, self.path_and_query).into_bytes();
        let statement = NumberedSql::new(APPEND);
        let params = statement.bind(&[
            ("source", &self.source),
            ("received_at", &self.received_at),
            ("signed_at", &self.signed_at),
            ("provider_id", &self.provider_id),
            ("event_type", &self.event_type),
            ("target", &target),
            ("headers", &self.headers),
            ("remote_addr", &self.remote_addr),
            ("bodies", &bodies),
            ("copies", &copies),
        ]);

        let row = client.query_one(&statement.text, &params).await?;
        Ok(row.get("last_sequence"))
    }
}

/// None of these methods notifies the services. Each returns the sequence of its last event.
impl TestDb {
    /// Stores one event.
    pub async fn append(&self, event: &NewEvent<'_>) -> i64 {
        self.append_copies(event, 1).await
    }

    /// Stores an event `copies` times, in one statement.
    pub async fn append_copies(&self, event: &NewEvent<'_>, copies: i64) -> i64 {
        self.append_all(event, &[&event.body], copies).await
    }

    /// Stores an event with each of these bodies, in one statement.
    pub async fn append_bodies(&self, event: &NewEvent<'_>, bodies: &[impl AsRef<[u8]>]) -> i64 {
        let bodies: Vec<&[u8]> = bodies.iter().map(AsRef::as_ref).collect();
        self.append_all(event, &bodies, 1).await
    }

    async fn append_all(&self, event: &NewEvent<'_>, bodies: &[&[u8]], copies: i64) -> i64 {
        self.with_idle("append events", async |client| {
            event.insert(client, bodies, copies).await
        })
        .await
    }
}

impl TestDb {
    /// Moves the arrival of a source's events back by an SQL interval, such as `2 hours`, or
    /// forward by a negative one. Partitions, days, deliveries and the source's head follow.
    /// Nothing may store events of the source meanwhile.
    pub async fn age_events(&self, source: &str, by: &str) {
        let sql = AGE.replace("{source}", source).replace("{by}", by);
        self.with_idle("age events", async |client| {
            client.batch_execute(&sql).await
        })
        .await;
    }
}

//! Statements on one partition of the event log.

use hooks_core::timing::day::Day;
use hooks_postgres::{Connection, with_name};
use tokio_postgres::{Error, Statement};

/// A statement that reads the events of one day. It names that day's partition, because a
/// connection that plans only once would otherwise lock every partition.
#[derive(Debug, Clone, Copy)]
pub struct DaySql {
    /// A name that is unique among the statements of a connection.
    pub name: &'static str,
    /// The statement, with `{events}` in place of the table.
    pub text: &'static str,
}

impl DaySql {
    /// Returns the statement for the qualified name of a partition, or of `events` itself.
    pub fn text_for(&self, events: &str) -> String {
        self.text.replace("{events}", events)
    }

    /// Returns the statement, prepared for the partition of one day. If there is no such partition,
    /// the statement reads `events` itself.
    ///
    /// # Errors
    /// As [`Connection::statement`].
    pub async fn prepare(self, connection: &Connection, day: Day) -> Result<Statement, Error> {
        let partition = format!("hooks_relay.{}", day.partition());
        if let Some(statement) = connection.prepared_as(&self.cache_key(&partition)) {
            return Ok(statement);
        }

        let exists = connection
            .query_one("select to_regclass($1) is not null", &[&partition])
            .await?;
        let table = if exists.get(0) {
            &partition
        } else {
            "hooks_relay.events"
        };

        let key = self.cache_key(table);
        if let Some(statement) = connection.prepared_as(&key) {
            return Ok(statement);
        }

        let text = with_name(self.name, &self.text_for(table));
        connection.prepare_as(key, &text).await
    }

    fn cache_key(&self, events: &str) -> String {
        format!("{} on {events}", self.name)
    }
}

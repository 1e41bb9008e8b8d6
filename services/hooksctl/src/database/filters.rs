//! Keeps the meaning of the filters that were stored in the short form before schema 119.

use super::statement_error;
use super::store::{PIN_FILTER, RESTORE_FILTER_ID, SHORT_FILTERS};
use anyhow::Result;
use hooks_filter::Filter;
use hooks_postgres::{Connection, query};
use uuid::Uuid;

/// The first schema version whose short forms have today's translation.
pub const TRANSLATED_SINCE: i32 = 119;

/// Stores as JSON each filter whose translation has changed, which earlier builds read in the same
/// way. Returns a warning that names their subscriptions. Requires a transaction.
pub async fn keep_meanings(connection: &Connection) -> Result<Option<String>> {
    let mut names = Vec::new();
    let rows = connection.rows(query!(SHORT_FILTERS)).await;
    for row in rows.map_err(statement_error)? {
        let Some(earlier) = Filter::earlier_meaning(row.get("text")) else {
            continue;
        };

        let id: &str = row.get("id");
        let filter = hooks_filter::setting(earlier.as_str());
        let filter_id: Option<Uuid> = row.get("filter_id");
        let pin = query!(PIN_FILTER { id, filter });
        connection.run(pin).await.map_err(statement_error)?;
        let restore = query!(RESTORE_FILTER_ID { id, filter_id });
        connection.run(restore).await.map_err(statement_error)?;
        names.push(crate::output::printable(row.get("name")));
    }

    Ok((!names.is_empty()).then(|| {
        format!(
            "`!=`, `!a?` and lists have a new meaning in the short form, so the filters of these \
             subscriptions are now stored as JSON, which keeps the old one: {}",
            names.join(", ")
        )
    }))
}

//! The deliveries of an event. This service only reads them.

use hooks_postgres::{Connection, query};
use hooks_subscribe_api::EventDelivery;
use tokio_postgres::Error;

hooks_postgres::statements! {
    DELIVERIES = include_str!("deliveries.sql");
}

/// Reads the deliveries of an event, one for each subscription.
pub async fn deliveries(
    connection: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Vec<EventDelivery>, Error> {
    let query = query!(DELIVERIES { source, sequence });
    connection.list(query).await
}

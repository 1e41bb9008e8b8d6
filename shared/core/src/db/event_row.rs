//! Reads an event from its row.

use crate::event::{Event, decode_headers};
use bytes::Bytes;
use hooks_postgres::FromRow;
use tokio_postgres::Row;

impl FromRow for Event {
    fn from_row(row: &Row) -> Self {
        Self::try_from_row(row).expect("the columns of an event")
    }

    fn try_from_row(row: &Row) -> Result<Self, tokio_postgres::Error> {
        Ok(Self {
            source: row.try_get("source")?,
            sequence: row.try_get("sequence")?,
            received_at: row.try_get("received_at")?,
            event_id: row.try_get("event_id")?,
            provider_id: row.try_get("provider_id")?,
            event_type: row.try_get("event_type")?,
            provider_timestamp: row.try_get("provider_timestamp")?,
            method: row.try_get("method")?,
            target: row.try_get("target")?,
            headers: decode_headers(row.try_get("headers")?),
            has_raw_headers: row.try_get("exact")?,
            remote_addr: row.try_get("remote_addr")?,
            body: Bytes::from(row.try_get::<_, Vec<u8>>("body")?),
            body_sha256: row.try_get("body_sha256")?,
        })
    }
}

//! Reads a request body and enforces the source's size limit, the process's memory budget and a minimum rate.

use crate::budget::{Cut, Reservation};
use actix_web::web::{Bytes, BytesMut, Payload};
use futures_util::StreamExt;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// Time allowed for a body, plus one second for every [`BYTES_PER_SECOND`] received.
const GRACE: Duration = Duration::from_secs(10);
const BYTES_PER_SECOND: u64 = 64 * 1024;

/// Why a body could not be read.
#[derive(Debug, PartialEq, Eq)]
pub enum BodyError {
    /// Larger than the source's limit, in bytes.
    TooLarge {
        limit: u64,
    },
    /// Cut, because other requests needed the memory.
    Cut,
    /// The framing is invalid, or the sender closed the connection.
    Broken(String),
    TooSlow,
}

impl From<Cut> for BodyError {
    fn from(_: Cut) -> Self {
        Self::Cut
    }
}

/// Reads the whole body. `declared` is the `Content-Length`, if the request has one.
pub async fn read(
    payload: &mut Payload,
    declared: Option<u64>,
    limit: u64,
    memory: &Reservation,
) -> Result<Bytes, BodyError> {
    if declared.is_some_and(|length| length > limit) {
        return Err(BodyError::TooLarge { limit });
    }
    let began = Instant::now();
    let mut body = BytesMut::with_capacity(declared.unwrap_or(0).min(64 * 1024) as usize);
    loop {
        let due = began + GRACE + Duration::from_secs(body.len() as u64 / BYTES_PER_SECOND);
        match timeout_at(due, payload.next()).await {
            Err(_) => return Err(BodyError::TooSlow),
            Ok(None) => return Ok(body.freeze()),
            Ok(Some(Err(error))) => return Err(BodyError::Broken(error.to_string())),
            Ok(Some(Ok(chunk))) => {
                if body.len() as u64 + chunk.len() as u64 > limit {
                    return Err(BodyError::TooLarge { limit });
                }
                memory.grow(chunk.len() as u64)?;
                body.extend_from_slice(&chunk);
            }
        }
    }
}

//! Limits the open requests of authenticated clients.
//!
//! The server never closes such a request to make room for others, and the request can last for
//! hours. Without a limit, these requests could take all connections of the port, and new clients
//! would get no response.

use super::connection::Connection;
use super::quota::Quota;
use actix_web::HttpRequest;
use actix_web::http::header;
use std::time::Duration;
use tokio::time::timeout;
use uuid::Uuid;

/// The media type of server-sent events.
pub const EVENT_STREAM: &str = "text/event-stream";
/// A quarter of a port's connections is for requests other than streams.
const OTHER_REQUEST_RATIO: usize = 4;
/// The maximum number of non-stream requests. There is a maximum because each can hold 256 KiB that
/// no memory quota counts.
const MAX_OTHER_REQUESTS: usize = 512;
/// How long a non-stream request waits for room. Most requests end within milliseconds, so this
/// absorbs a burst from many clients. Waiting requests cannot fill the port, because the server may
/// still close them to make room.
const OTHER_REQUEST_WAIT: Duration = Duration::from_secs(2);

/// Which limit a request counts against. The limits are separate, so that a client with too many
/// streams can still make other requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestKind {
    /// A stream of server-sent events.
    Stream,
    /// Any other request, such as for a page or a download.
    Other,
}

/// The port has no room for another request of this client.
#[derive(Debug, thiserror::Error)]
#[error("too many open requests")]
pub struct TooManyOpenRequests;

/// The limits of one port.
#[derive(Debug, Clone)]
pub(super) struct RequestQuotas {
    streams: Quota,
    others: Quota,
}

impl RequestQuotas {
    /// Divides `crowding_threshold` of the port's `max_connections` between streams and other
    /// requests. The port's remaining connections stay free for new clients.
    pub(super) fn new(max_connections: usize, crowding_threshold: usize) -> Self {
        let others = (max_connections / OTHER_REQUEST_RATIO).min(MAX_OTHER_REQUESTS);
        Self {
            streams: Quota::of_requests("open streams", crowding_threshold - others),
            others: Quota::of_requests("open requests", others),
        }
    }
}

/// Like [`trust`](super::trust), but also counts the request against the quota of `client` until
/// its response is sent. A second call for the same request does nothing.
///
/// # Errors
/// The client has reached its limit, or the port is full. Both are logged.
pub async fn admit(
    request: &HttpRequest,
    client: Uuid,
    kind: RequestKind,
) -> Result<(), TooManyOpenRequests> {
    let connection = request
        .conn_data::<Connection>()
        .ok_or(TooManyOpenRequests)?;
    if connection.is_admitted() {
        return Ok(());
    }

    let quotas = request
        .conn_data::<RequestQuotas>()
        .ok_or(TooManyOpenRequests)?;
    let (quota, slot) = match kind {
        RequestKind::Stream => (&quotas.streams, quotas.streams.try_take(client, 1)),
        RequestKind::Other => {
            let waiting = timeout(OTHER_REQUEST_WAIT, quotas.others.take(client, 1));
            (&quotas.others, waiting.await.ok())
        }
    };
    let Some(slot) = slot else {
        quota.warn(client);
        return Err(TooManyOpenRequests);
    };

    connection.admit(slot);
    Ok(())
}

/// Whether the request accepts an event stream, as a request from an `EventSource` does. Such a
/// client reconnects after a stream has ended, but never after a 503.
pub fn is_event_source(request: &HttpRequest) -> bool {
    let accepted = request
        .headers()
        .get_all(header::ACCEPT)
        .filter_map(|value| value.to_str().ok());
    accepted
        .flat_map(|value| value.split([',', ';']))
        .any(|kind| kind.trim().eq_ignore_ascii_case(EVENT_STREAM))
}

/// Marks the request as one for a stream. If the server closes the connection to make room before
/// [`admit`] is called, an `EventSource` then gets a stream that breaks off instead of a 503, so
/// that it reconnects.
pub fn mark_as_stream(request: &HttpRequest) {
    if is_event_source(request)
        && let Some(connection) = request.conn_data::<Connection>()
    {
        connection.mark_event_source();
    }
}

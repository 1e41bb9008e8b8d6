//! Adds `X-Request-Id` to every response: the client's own id, or a new one. Log lines about the
//! request contain it too.

use crate::error::RequestError;
use actix_web::Error;
use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{HeaderName, HeaderValue};
use actix_web::middleware::Next;
use hooks_core::event::ids;
use time::OffsetDateTime;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The middleware that adds the id. It also logs the requests that fail because of the database.
pub async fn request_id(
    request: ServiceRequest,
    next: Next<impl MessageBody>,
) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let sent_id = request
        .headers()
        .get(&REQUEST_ID)
        .map(HeaderValue::as_bytes);
    let id = ids::request_id_or_new(sent_id, OffsetDateTime::now_utc());

    let mut response = next.call(request).await?;
    let rejection = response
        .response()
        .error()
        .and_then(|error| error.as_error::<RequestError>());
    if let Some(RequestError::Unavailable(error)) = rejection {
        log::warn!(request_id = id.as_str(); "request failed with 503: {error}");
    }

    // An id is printable ASCII, so this cannot fail.
    let value = HeaderValue::try_from(id).unwrap_or(HeaderValue::from_static("none"));
    response.headers_mut().insert(REQUEST_ID, value);
    Ok(response)
}

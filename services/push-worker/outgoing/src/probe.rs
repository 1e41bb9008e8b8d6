//! The probe: a request that checks whether an unreachable receiver is back. The push-worker and
//! `hooksctl forward` both use it.

use crate::USER_AGENT;
use bytes::Bytes;
use hooks_http1::Request;
use url::{Position, Url};

/// Builds a probe. It has no event, signature or credentials in headers, so that no handler can
/// mistake it for a delivery.
pub fn request(url: &Url) -> Request {
    let mut request = Request {
        method: "OPTIONS".to_owned(),
        target: url[Position::BeforePath..Position::AfterQuery].to_owned(),
        headers: Vec::new(),
        body: Bytes::new(),
    };
    request.add("User-Agent", USER_AGENT);
    request
}

/// Whether this is the status with which a gateway says that the receiver behind it is down.
pub fn means_down(status: u16) -> bool {
    matches!(status, 502..=504)
}

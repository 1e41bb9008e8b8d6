//! Checks that a forwarded request is unchanged.

use super::EdgeCase;
use crate::receiver::Request;

/// Headers that describe the connection to ingest, not the event.
const HOP_BY_HOP: [&str; 10] = [
    "connection",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "host",
    "content-length",
    "expect",
    "accept-encoding",
];

impl EdgeCase {
    /// Panics unless `request` has this request's method, body and headers. The headers must have
    /// the same order, spelling and bytes. Hop-by-hop headers and the relay's own headers are
    /// ignored.
    pub fn assert_arrived(&self, request: &Request) {
        assert_eq!(request.method(), self.method, "{}", self.name);
        assert!(request.body == self.body, "{}: the body", self.name);
        assert_eq!(
            received_headers(request),
            expected_headers(self),
            "{}",
            self.name
        );
    }
}

/// The headers of `request`, without those that the relay adds.
fn received_headers(request: &Request) -> Vec<(String, Vec<u8>)> {
    let mut headers = request.head.headers.clone();
    headers
        .retain(|(name, _)| !is_hop_by_hop(name) && !name.to_lowercase().starts_with("x-hooks-"));
    headers
}

fn expected_headers(case: &EdgeCase) -> Vec<(String, Vec<u8>)> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let pairs = case
        .headers
        .iter()
        .map(|(name, value)| (text(name), value.clone()));
    pairs
        .filter(|(name, _)| !is_hop_by_hop(name) && !is_removed(case, name))
        .collect()
}

fn is_hop_by_hop(name: &str) -> bool {
    let name = name.to_lowercase();
    HOP_BY_HOP.contains(&name.as_str()) || name.starts_with("proxy-")
}

/// True for headers that the request's own `Connection` header lists, for those of proxies, and for
/// names that are reserved for the relay.
fn is_removed(case: &EdgeCase, name: &str) -> bool {
    let name = name.to_lowercase();
    if name == "forwarded" || name.starts_with("x-forwarded-") || name.starts_with("x-hooks-") {
        return true;
    }

    let connection = case
        .headers
        .iter()
        .filter(|(header_name, _)| header_name.eq_ignore_ascii_case(b"connection"));
    let mut names = connection.flat_map(|(_, value)| value.split(|byte| *byte == b','));
    names.any(|listed| listed.trim_ascii().eq_ignore_ascii_case(name.as_bytes()))
}

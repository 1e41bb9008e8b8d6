//! Stored events. Their headers are stored as bytes: one `name:value` line per header, in their
//! original order and spelling.

pub mod delivery;
mod duplicates;
pub mod hops;
pub mod ids;
pub mod search;

pub use duplicates::Duplicates;

use bytes::Bytes;
use hooks_verify::Header;
use std::net::IpAddr;
use time::OffsetDateTime;

/// Marks a sample event from `hooksctl send`. Such an event is no evidence that the source's
/// provider is sending.
///
/// No signature covers this header, so it must never affect verification, duplicates or delivery.
pub const SAMPLE_HEADER: &str = "x-hooks-sample";

/// One stored webhook.
#[derive(Debug, Clone)]
pub struct Event {
    /// The name of its source.
    pub source: String,
    /// The event's number within its source. Numbers start at 1, and rise in the order of commits.
    pub sequence: i64,
    /// When ingest received it. This selects its daily partition.
    pub received_at: OffsetDateTime,
    /// The relay's id of the event, `evt_…`.
    pub event_id: String,
    /// The provider's id of the event, if its scheme has one.
    pub provider_id: Option<String>,
    /// The event's type, if its scheme has one.
    pub event_type: Option<String>,
    /// The time that the provider states, if its scheme has one.
    pub provider_timestamp: Option<OffsetDateTime>,
    /// The HTTP method, as received.
    pub method: String,
    /// The path and query, as received.
    pub target: Vec<u8>,
    /// The headers, including the sender's credentials.
    pub headers: Vec<Header>,
    /// Whether the headers have their original order and spelling. False if the request's raw bytes
    /// were not available, in which case the headers are as the HTTP library parsed them.
    pub has_raw_headers: bool,
    /// The sender's address, if it is known.
    pub remote_addr: Option<IpAddr>,
    /// The body, as received.
    pub body: Bytes,
    /// The SHA-256 digest of the body.
    pub body_sha256: Vec<u8>,
}

impl Event {
    /// What clients see as `provider_id`: the provider's id or, if there is none, the relay's.
    pub fn provider_or_event_id(&self) -> &str {
        self.provider_id.as_deref().unwrap_or(&self.event_id)
    }
}

/// Encodes headers for storage. This is unambiguous because HTTP forbids colons in names and line
/// feeds everywhere.
pub fn encode_headers<N: AsRef<[u8]>, V: AsRef<[u8]>>(headers: &[(N, V)]) -> Vec<u8> {
    let length = headers
        .iter()
        .map(|(name, value)| name.as_ref().len() + value.as_ref().len() + 2)
        .sum();

    let mut encoded = Vec::with_capacity(length);
    for (name, value) in headers {
        encoded.extend_from_slice(name.as_ref());
        encoded.push(b':');
        encoded.extend_from_slice(value.as_ref());
        encoded.push(b'\n');
    }
    encoded
}

/// Decodes stored headers.
pub fn decode_headers(stored: &[u8]) -> Vec<Header> {
    stored
        .split(|byte| *byte == b'\n')
        .filter_map(|line| {
            let colon = line.iter().position(|byte| *byte == b':')?;
            Some((line[..colon].to_vec(), line[colon + 1..].to_vec()))
        })
        .collect()
}

/// The value of the first header with this name. Case is ignored.
pub fn header<'a>(headers: &'a [Header], name: &str) -> Option<&'a [u8]> {
    let (_, value) = headers
        .iter()
        .find(|(candidate, _)| candidate.eq_ignore_ascii_case(name.as_bytes()))?;
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_survive_encoding_and_decoding() {
        let headers: Vec<Header> = vec![
            (b"X-One".to_vec(), b"a:b".to_vec()),
            (b"x-one".to_vec(), b"".to_vec()),
            (b"X-Bytes".to_vec(), vec![0x80, 0xff, b'\t']),
        ];

        assert_eq!(decode_headers(&encode_headers(&headers)), headers);
        assert_eq!(decode_headers(b""), Vec::new());
        assert_eq!(header(&headers, "X-ONE"), Some(&b"a:b"[..]));
    }
}

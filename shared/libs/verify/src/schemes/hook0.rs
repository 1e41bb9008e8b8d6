//! Version 1 of the signature of Hook0, the service that sends Coinbase CDP's webhooks. It is in the
//! same header as version 0, and also covers the headers that the entry `h` names:
//! `t=1,v0=…,h=content-type x-event-id,v1=…`.

use super::template::TemplateValues;
use crate::keys::algorithm::Algorithm;
use crate::keys::encoding::Encoding;
use crate::keys::mac::Sink;
use crate::request::RequestView;
use crate::verdict::Rejection;

/// The maximum number of headers that a signature may name, as many as ingest accepts.
const MAX_HEADERS: usize = 96;
/// The maximum size of their values together. Without it, a request could name one long header many
/// times.
const MAX_HEADER_BYTES: usize = 64 << 10;

/// A request's signature of version 1.
pub(super) struct Hook0Signature {
    pub(super) offered: Vec<u8>,
    /// The value of `h`.
    names: String,
    /// The signed text between the time and the body.
    headers: Vec<u8>,
}

impl Hook0Signature {
    /// Reads the value of a signature header. `None` if it has no usable signature of version 1.
    pub(super) fn read(value: &[u8], view: &RequestView<'_>) -> Option<Self> {
        let value = std::str::from_utf8(value).ok()?;
        let entry = |name: &str| {
            let mut entries = value.split(',');
            entries.find_map(|entry| entry.trim().strip_prefix(name))
        };
        let offered = Encoding::Hex.decode(entry("v1=")?.as_bytes())?;
        let names = entry("h=")?;

        let mut values = Vec::new();
        let mut size = 0;
        for name in names.split_whitespace() {
            let value = view.header(name).ok()??;
            size += value.len();
            if values.len() == MAX_HEADERS || size > MAX_HEADER_BYTES {
                return None;
            }
            values.push(value);
        }
        let headers = [names.as_bytes(), &values.join(&b'.')].join(&b'.');

        // Only a dot separates the headers from the body, so an attacker could otherwise move the
        // start of the JSON into a header.
        if headers.contains(&b'{') {
            return None;
        }
        Some(Self {
            offered,
            names: names.to_owned(),
            headers,
        })
    }

    /// Writes the signed text to `sink`.
    fn feed(&self, time: &[u8], body: &[u8], sink: &mut Sink<'_>) {
        for part in [time, b".", &self.headers, b".", body] {
            sink(part);
        }
    }

    /// Whether one of the secrets made this signature.
    pub(super) fn matches(
        &self,
        algorithm: &Algorithm,
        values: &TemplateValues<'_, '_>,
    ) -> Result<bool, Rejection> {
        let time = values.timestamp.as_deref().unwrap_or_default();
        let body = values.view.request.body;

        let offered = std::slice::from_ref(&self.offered);
        algorithm.matches(offered, body.len(), |_, sink| {
            self.feed(time, body, sink);
            Ok(())
        })
    }

    /// The signature that each secret makes at this time.
    pub(super) fn sign(&self, algorithm: &Algorithm, time: &[u8], body: &[u8]) -> Vec<Vec<u8>> {
        let signatures: Result<_, Rejection> = algorithm.sign(|_, sink| {
            self.feed(time, body, sink);
            Ok(())
        });
        signatures.unwrap_or_default()
    }

    /// The entries to append to a header for a new signature of the same headers.
    pub(super) fn entries(&self, signature: &[u8]) -> String {
        format!(",h={},v1={}", self.names, Encoding::Hex.encode(signature))
    }
}

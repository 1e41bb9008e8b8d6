//! Requests that relays often damage. Each is given as raw bytes, together with the parts that must
//! arrive unchanged.

mod arrival;
mod draft;
mod list;

use std::io;

use crate::TIMEOUT;
use crate::http::{Body, RawConnection, RawResponse};
use crate::sign::Headers;
use draft::Draft;

/// A request as sent, and the parts that must arrive unchanged.
#[derive(Debug, Clone)]
pub struct EdgeCase {
    /// A unique name that says what is unusual.
    pub name: &'static str,
    /// The method.
    pub method: &'static str,
    /// The request target as sent.
    pub target: Vec<u8>,
    /// Names and values as sent and in order, but without the white space around values.
    pub headers: Vec<(Vec<u8>, Vec<u8>)>,
    /// The body, decoded from its chunks but otherwise unchanged.
    pub body: Vec<u8>,
    head: Vec<u8>,
    framed_body: Vec<u8>,
    waits_for_continue: bool,
}

impl EdgeCase {
    /// All requests, for a source at `path` (such as `/ingest/name`). `sign` returns the provider's
    /// headers for an id and a body. The id is different for each request.
    pub fn all(path: &str, sign: impl Fn(&str, &[u8]) -> Headers) -> Vec<Self> {
        list::drafts()
            .into_iter()
            .map(|draft| draft.finish(path, &sign))
            .collect()
    }

    /// Sends the request and reads the response. Some requests wait for `100 Continue` before they
    /// send the body.
    ///
    /// # Errors
    /// If the connection breaks, or no response arrives in time.
    pub async fn send(&self, connection: &mut RawConnection) -> io::Result<RawResponse> {
        connection.send(&self.head).await?;
        if self.waits_for_continue {
            let interim = connection.recv().await?;
            if interim.status != 100 {
                return Ok(interim);
            }
        }

        connection.send(&self.framed_body).await?;
        loop {
            let response = connection.recv_within(TIMEOUT, Body::Declared).await?;
            // A request with `Expect` gets `100 Continue` even if it did not wait for it. Skip
            // that.
            if response.status != 100 {
                return Ok(response);
            }
        }
    }

    /// The bytes of the whole request.
    pub fn bytes(&self) -> Vec<u8> {
        [&self.head[..], &self.framed_body].concat()
    }
}

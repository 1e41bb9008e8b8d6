//! What the routes read from a request.

use crate::http::head::{ParsedHead, capture};
use crate::side_tasks::rejected::{MAX_EXAMINED_BYTES, RequestCopy};
use actix_web::HttpRequest;
use actix_web::web::Bytes;
use hooks_ingest_api::cookies;
use hooks_verify::{Header, OwnedRequest, Request};
use std::net::IpAddr;

/// The request as actix parsed it. It owns its data, so that another thread can verify it.
pub struct IncomingRequest {
    pub method: String,
    pub target: String,
    pub headers: Vec<Header>,
    pub body: Bytes,
    pub remote_addr: Option<IpAddr>,
}

impl IncomingRequest {
    /// Copies a request. The inspector's cookies are left out, so that nothing can store, show or
    /// forward them.
    pub fn new(request: &HttpRequest, body: Bytes, remote_addr: Option<IpAddr>) -> Self {
        let headers = request.headers().iter();
        let mut headers: Vec<Header> = headers
            .map(|(name, value)| (name.as_str().as_bytes().to_vec(), value.as_bytes().to_vec()))
            .collect();
        cookies::remove_reserved(&mut headers);

        let target = match request.uri().path_and_query() {
            Some(target) => target.as_str(),
            None => "/",
        };
        Self {
            method: request.method().as_str().to_owned(),
            target: target.to_owned(),
            headers,
            body,
            remote_addr,
        }
    }

    /// Copies the request for the list of rejected requests, with at most `MAX_EXAMINED_BYTES` of
    /// the body.
    pub fn copy(&self, raw_head: Option<&[u8]>) -> RequestCopy {
        let request = OwnedRequest {
            method: self.method.clone(),
            target: self.target.clone(),
            headers: self.headers.clone(),
            body: self.body[..self.body.len().min(MAX_EXAMINED_BYTES)].to_vec(),
            remote_addr: self.remote_addr,
        };
        let head = capture(raw_head, &self.parsed_head());
        RequestCopy { request, head }
    }

    pub fn parsed_head(&self) -> ParsedHead<'_> {
        ParsedHead {
            method: &self.method,
            target: &self.target,
            headers: &self.headers,
        }
    }

    /// Borrows the request in the form that a verifier takes.
    pub fn request(&self) -> Request<'_> {
        Request {
            method: &self.method,
            target: &self.target,
            headers: &self.headers,
            body: &self.body,
            remote_addr: self.remote_addr,
        }
    }
}

pub fn content_length(request: &HttpRequest) -> Option<u64> {
    let value = request.headers().get("content-length")?.to_str().ok()?;
    value.trim().parse().ok()
}

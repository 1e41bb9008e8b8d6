//! Records the requests that the HTTP server rejects before any route sees them.
//!
//! Credentials can't be masked reliably if a request's *head* (its request line and headers)
//! doesn't parse, so only the method and the source's path are kept.

use crate::http::head::CapturedHead;
use crate::intake::response::REJECTED_LINES;
use crate::intake::state::Ingest;
use crate::side_tasks::rejected::{RejectionCause, RequestCopy};
use crate::sources::senders::ApparentSender;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use hooks_core::service::logging::target;
use hooks_server::{HeadError, MAX_HEADERS};
use hooks_verify::OwnedRequest;

/// How many bytes of a head are searched for the source: enough for a method, a host and a source's
/// name.
const MAX_LINE_BYTES: usize = 512;
/// The length of the longest registered HTTP method.
const MAX_METHOD_BYTES: usize = 17;

impl Ingest {
    /// Counts and lists a malformed request, if its first line names a source. Never waits.
    pub fn record_malformed(&self, error: HeadError, head: &[u8]) {
        let beginning = String::from_utf8_lossy(&head[..head.len().min(MAX_LINE_BYTES)]);
        let Some(line) = RequestLine::parse(&beginning) else {
            return;
        };
        let Some(source) = self.sources.get(line.source) else {
            return;
        };

        // Scanners send malformed requests too. If the source doesn't accept the method, count the
        // request as a stray (not the provider's), so that it causes no alert.
        let sender = if source.methods.iter().any(|method| method == line.method) {
            source.provider_headers.sender(&header_names(head), None)
        } else {
            ApparentSender::Stray
        };

        let cause = cause_of(error);
        let reason = cause.label();
        let counts = &self.side_tasks.rejection_counts;
        counts.add_rejected(&source.name, sender, cause.status(&source), reason);
        self.metrics.count(&source.name, reason, &self.budget);
        log::log!(target: target::REJECTED, REJECTED_LINES.level_for(&source.name),
            source = line.source, reason, detail = reason;
            "request not accepted");

        self.side_tasks
            .record_rejected(&source, cause, || line.copy(), 0, self.clock.now());
    }
}

/// What the first line of a request to a source says.
struct RequestLine<'a> {
    method: &'a str,
    /// `ingest` or `publish`.
    route: &'a str,
    source: &'a str,
}

impl<'a> RequestLine<'a> {
    /// Reads a head up to the source's name. Whatever follows the name may be invalid.
    fn parse(head: &'a str) -> Option<Self> {
        let mut words = head.lines().next()?.split(' ');
        let method = words.next()?;
        if method.len() > MAX_METHOD_BYTES || !method.bytes().all(|b| b.is_ascii_uppercase()) {
            return None;
        }

        // The target is `/ingest/shop`, or `http://host/ingest/shop`.
        let url = words.next()?.split(['?', '#']).next()?;
        let parts_before_path = if url.starts_with('/') { 1 } else { 3 };
        let mut segments = url.split('/').skip(parts_before_path);

        let route = segments.next()?;
        if !matches!(route, "ingest" | "publish") {
            return None;
        }

        Some(Self {
            method,
            route,
            source: segments.next()?,
        })
    }

    /// The entry for the list of rejected requests, which has no query, header or body.
    fn copy(&self) -> RequestCopy {
        let target = format!("/{}/{}", self.route, self.source);
        let head = CapturedHead {
            target: target.clone().into_bytes(),
            headers: Vec::new(),
            has_raw_headers: false,
        };
        let request = OwnedRequest {
            method: self.method.to_owned(),
            target,
            headers: Vec::new(),
            body: Vec::new(),
            remote_addr: None,
        };
        RequestCopy { request, head }
    }
}

/// The names of the first `MAX_HEADERS` headers, with empty values. The names are enough to tell
/// whether a request seems to come from the source's provider.
fn header_names(head: &[u8]) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for line in head.split(|byte| *byte == b'\n').skip(1).take(MAX_HEADERS) {
        let name = line.split(|byte| *byte == b':').next().unwrap_or_default();
        if let Ok(name) = HeaderName::from_bytes(name) {
            headers.insert(name, HeaderValue::from_static(""));
        }
    }
    headers
}

fn cause_of(error: HeadError) -> RejectionCause {
    let (label, status, advice) = match error {
        HeadError::RepeatedContentType => (
            "repeated_content_type",
            400,
            "The request has more than one Content-Type header. If you have configured that \
             header at the sender, remove it there. Or let nginx pass on only one, by adding \
             `proxy_set_header Content-Type $content_type;` beside the other `proxy_set_header` \
             lines.",
        ),
        HeadError::TooLarge => (
            "headers_too_large",
            431,
            "The request has too many headers, or they are too long. Check what the sender and \
             the proxies on its way add.",
        ),
        HeadError::Other => (
            "invalid_http",
            400,
            "The request is not valid HTTP/1.1. Check that the sender percent-encodes its URL, \
             and check its headers Host, Content-Length and Transfer-Encoding.",
        ),
    };

    RejectionCause::Known {
        label,
        status,
        advice: format!("{advice} The request's query, headers and body were not kept."),
    }
}

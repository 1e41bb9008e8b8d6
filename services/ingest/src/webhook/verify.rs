//! Verifies a request, and turns a verified one into an event.

use crate::http::error::IngestError;
use crate::http::head::capture;
use crate::intake::request::IncomingRequest;
use crate::intake::state::Ingest;
use crate::sources::{ReadySource, verification_slots_for};
use crate::store::event::{DedupeIdentity, DedupeRule, EventVariant, NewEvent};
use hooks_core::config::DedupeWindow;
use hooks_core::event::{SAMPLE_HEADER, encode_headers, header, ids};
use hooks_filter::BodyFormat;
use hooks_server::budget::Reservation;
use hooks_verify::{Dedupe, Rejection, Request, SignatureCheck, Verdict, VerifiedEvent};
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use std::sync::Arc;
use time::OffsetDateTime;
use tokio::sync::OwnedSemaphorePermit;

/// The maximum size of a body that is verified on the request's own thread. Larger bodies get a
/// blocking thread, because hashing them would delay other connections.
const MAX_INLINE_VERIFY_BYTES: usize = 256 * 1024;

/// A request that has arrived completely, and is ready to be verified.
pub struct ReceivedRequest {
    pub incoming: IncomingRequest,
    pub memory: Reservation,
    /// The permits to verify a large body. A small body needs none.
    pub permits: Option<VerificationPermits>,
}

/// The right to verify one large body. It counts against the limits of its source and of the
/// process.
pub struct VerificationPermits {
    _source: OwnedSemaphorePermit,
    _process: OwnedSemaphorePermit,
}

/// A request with its verdict. The digest of the body is set only if the request is verified.
pub struct CheckedRequest {
    pub incoming: IncomingRequest,
    pub verdict: Verdict,
    pub at: OffsetDateTime,
    body_sha256: [u8; 32],
}

impl CheckedRequest {
    /// Whether the request is a handshake, valid or not.
    pub fn is_handshake(&self) -> bool {
        match &self.verdict {
            Verdict::Challenge(_) => true,
            Verdict::Rejected(rejection) => rejection.handshake.is_some(),
            Verdict::Ok(_) => false,
        }
    }

    /// Some providers, such as Xero, test a URL with one correctly signed request and several
    /// wrongly signed ones. Returns whether this is the correctly signed request of such a test.
    pub fn is_verified_signature_check(&self, source: &ReadySource) -> bool {
        let is_check = match (source.bad_signature_test, &self.verdict) {
            (Some(SignatureCheck::Handshake), Verdict::Challenge(challenge)) => challenge.is_signed,
            (Some(SignatureCheck::EventType(name)), Verdict::Ok(verified)) => {
                verified.event_type.as_ref() == Some(name)
            }
            _ => false,
        };
        is_check && header(&self.incoming.headers, SAMPLE_HEADER).is_none()
    }
}

/// Verifies a request on the current thread, and hashes its body if it passes.
pub fn check(
    source: &ReadySource,
    incoming: IncomingRequest,
    now: OffsetDateTime,
) -> CheckedRequest {
    let mut verdict = source.verifier.verify(&incoming.request(), now);

    let mut body_sha256 = [0; 32];
    if let Verdict::Ok(verified) = &mut verdict {
        if verified.event_type.is_none() {
            verified.event_type = type_in_encoded_body(source, &incoming);
        }
        body_sha256 = Sha256::digest(&incoming.body).into();
    }

    CheckedRequest {
        incoming,
        verdict,
        at: now,
        body_sha256,
    }
}

/// Reads the event type from a body that is compressed or not in UTF-8. Call this only for verified
/// requests, because decompressing is expensive.
fn type_in_encoded_body(source: &ReadySource, incoming: &IncomingRequest) -> Option<String> {
    if !source.verifier.has_type_in_body() {
        return None;
    }

    let format = BodyFormat::from_headers(&incoming.headers);
    let body = format.text(&format.decompress(&incoming.body).ok()?)?;
    if body == incoming.body {
        // The verifier has already searched these bytes.
        return None;
    }

    source.verifier.event_type(&Request {
        body: &body,
        ..incoming.request()
    })
}

/// Decides how duplicates of this request are recognised: by the scheme's rule, or else by
/// `Idempotency-Key`.
pub fn dedupe_rule<'a>(
    source: &ReadySource,
    verified: &'a VerifiedEvent,
    incoming: &IncomingRequest,
) -> Option<DedupeRule<'a>> {
    let window = dedupe_window(source, verified);

    if window != DedupeWindow::Off
        && let Some(dedupe) = &verified.dedupe
    {
        return Some(DedupeRule {
            dedupe: Cow::Borrowed(dedupe),
            window,
        });
    }

    let key = header(&incoming.headers, "idempotency-key").filter(|key| !key.is_empty())?;
    Some(DedupeRule {
        dedupe: Cow::Owned(Dedupe::Key(key.to_vec())),
        window: DedupeWindow::For(source.definition.idempotency_key_window),
    })
}

/// Returns the source's deduplication window, raised to the minimum that the signature scheme
/// requires.
fn dedupe_window(source: &ReadySource, verified: &VerifiedEvent) -> DedupeWindow {
    let Some(minimum) = verified.min_dedupe_window else {
        return source.dedupe_window;
    };

    match source.dedupe_window {
        DedupeWindow::Off => DedupeWindow::For(minimum),
        DedupeWindow::For(configured) => DedupeWindow::For(configured.max(minimum)),
    }
}

/// Turns a failed verification into the error for its sender.
pub fn rejection_error(source: &ReadySource, rejection: &Rejection) -> IngestError {
    let status = source.verifier.reject_status(rejection.reason);
    IngestError::Rejected {
        reason: rejection.reason,
        status,
        detail: rejection.detail.clone(),
        www_authenticate: source.verifier.www_authenticate(),
        body: source.verifier.reject_body().map(str::to_owned),
    }
}

impl Ingest {
    /// Waits until a large body may be verified. Returns `None` at once for a small one.
    pub async fn acquire_permits(
        &self,
        source: &ReadySource,
        body_bytes: usize,
    ) -> Option<VerificationPermits> {
        if body_bytes <= MAX_INLINE_VERIFY_BYTES {
            return None;
        }

        // The semaphores are never closed.
        Some(VerificationPermits {
            _source: source
                .verification_slots
                .clone()
                .acquire_owned()
                .await
                .ok()?,
            _process: self
                .verification_slots
                .clone()
                .acquire_many_owned(verification_slots_for(body_bytes))
                .await
                .ok()?,
        })
    }

    /// Verifies a request, on a blocking thread if it is large. Also returns its memory
    /// reservation.
    pub async fn verify(
        &self,
        source: &Arc<ReadySource>,
        request: ReceivedRequest,
    ) -> Result<(CheckedRequest, Reservation), IngestError> {
        let ReceivedRequest {
            incoming,
            memory,
            permits,
        } = request;
        let now = self.clock.now();
        let Some(permits) = permits else {
            return Ok((check(source, incoming, now), memory));
        };

        // The thread owns the memory reservation and the permits, so that they aren't released
        // before the work is done, even if the sender disconnects.
        let source = source.clone();
        let checking = move || {
            let checked = check(&source, incoming, now);
            drop(permits);
            (checked, memory)
        };

        // An error means that the process is stopping or that the verifier panicked. Nothing is
        // stored in either case.
        tokio::task::spawn_blocking(checking)
            .await
            .map_err(|_| IngestError::Unavailable)
    }

    /// Turns a verified request into the event to store.
    pub fn build_event(
        &self,
        source: &ReadySource,
        checked: CheckedRequest,
        verified: VerifiedEvent,
        raw_head: Option<&[u8]>,
    ) -> NewEvent {
        let CheckedRequest {
            incoming,
            body_sha256,
            ..
        } = checked;

        let head_to_store = capture(raw_head, &incoming.parsed_head());

        let event_id = ids::event_id(self.clock.now());
        let rule = dedupe_rule(source, &verified, &incoming);
        let identity =
            DedupeIdentity::new(rule, verified.duplicate_policy, &body_sha256, &event_id);

        let names = source.verifier.credential_parameters();
        let variant = EventVariant {
            compares_type: verified.compares_type,
            endpoint: verified.endpoint,
            credential_parameters: (!names.is_empty()).then(|| names.join("&")),
        };

        NewEvent {
            source: source.name.clone(),
            event_id,
            dedupe_key: identity.dedupe_key,
            variant,
            window_seconds: identity.window_seconds,
            provider_id: verified.provider_id,
            event_type: verified.event_type,
            provider_timestamp: verified.timestamp,
            verified_scheme: verified.scheme,
            is_sample: header(&incoming.headers, SAMPLE_HEADER).is_some(),
            method: incoming.method,
            target: head_to_store.target,
            headers: encode_headers(&head_to_store.headers),
            has_raw_headers: head_to_store.has_raw_headers,
            remote_addr: incoming.remote_addr,
            body_sha256,
            body: incoming.body,
        }
    }
}

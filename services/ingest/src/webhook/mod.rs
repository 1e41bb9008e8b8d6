//! Handles requests to `/ingest/{source}`. README.md documents the order of the steps.

mod holding;
pub mod verify;

use crate::http::body;
use crate::http::error::{IngestError, RequestPurpose};
use crate::intake::request::{IncomingRequest, content_length};
use crate::intake::state::Ingest;
use crate::side_tasks::rejected::RejectionCause;
use crate::sources::ReadySource;
use crate::store::event::Redelivery;
use crate::writer::{EventOrigin, StoreOutcome, Webhook};
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderName;
use actix_web::web::{Data, Payload};
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::Abortable;
use hooks_net::remote;
use hooks_server::budget::Reservation;
use hooks_telemetry::log_limit::LogLimit;
use hooks_verify::{
    Ack, ChallengeResponse, DuplicatePolicy, Reason, Rejection, Verdict, VerifiedEvent,
};
use log::Level;
use std::sync::Arc;
use std::time::Instant;
use time::OffsetDateTime;
use verify::{CheckedRequest, ReceivedRequest, rejection_error};

/// An event that relays have forwarded this many times is rejected as a loop. A chain of three
/// relays still works.
const MAX_HOPS: u32 = 3;

const SEQUENCE_HEADER: HeaderName = HeaderName::from_static("x-hooks-sequence");

/// Handles a request with any method.
pub async fn ingest(request: HttpRequest, payload: Payload, ingest: Data<Ingest>) -> HttpResponse {
    let name = source_name(&request);
    let raw_head = hooks_server::take_head(&request);

    let result = match ingest.sources.find(name) {
        Ok(source) => {
            let webhook = WebhookRequest {
                http: &request,
                source: &source,
                raw_head: raw_head.as_deref(),
                began: ingest.clock.now(),
            };
            let _guard = RejectIfDisplaced {
                ingest: &ingest,
                request: webhook,
            };

            let result = ingest.handle(webhook, payload).await;
            if let Err(IngestError::NoCapacity) = result {
                ingest.outages.record_unverified(&source.name);
            }
            result
        }
        // The name in the URL is untrusted, so the lost webhook is counted under a fixed name.
        Err(error @ IngestError::SourcesNotLoaded) => {
            ingest
                .outages
                .record_unverified(&Arc::from("managed sources"));
            Err(error)
        }
        Err(error) => Err(error),
    };

    ingest.respond(&request, name, raw_head.as_deref(), result)
}

/// Returns the segment of the path that follows `/ingest/`. It is empty if there is none.
fn source_name(request: &HttpRequest) -> &str {
    // The rest of the path begins with a slash, so its first segment is empty.
    let mut segments = request.match_info().unprocessed().split('/');
    segments.nth(1).unwrap_or_default()
}

/// A request to a known source, without its body.
#[derive(Clone, Copy)]
struct WebhookRequest<'a> {
    http: &'a HttpRequest,
    source: &'a Arc<ReadySource>,
    /// The request line and the headers as they were sent.
    raw_head: Option<&'a [u8]>,
    /// When ingest began to handle the request.
    began: OffsetDateTime,
}

/// Records a request as rejected if its connection is closed to make room for others.
///
/// The server then sends the 503 itself and drops the handler, so only a destructor can notice it.
struct RejectIfDisplaced<'a> {
    ingest: &'a Ingest,
    request: WebhookRequest<'a>,
}

impl Drop for RejectIfDisplaced<'_> {
    fn drop(&mut self) {
        let request = self.request;
        if !hooks_server::was_displaced(request.http) {
            return;
        }

        let name = &request.source.name;
        let result = Err(IngestError::NoCapacity);
        self.ingest.outages.record_unverified(name);
        self.ingest
            .respond(request.http, name, request.raw_head, result);
    }
}

impl Ingest {
    /// Reads and verifies a request. Then answers it as a handshake, rejects it, or stores its
    /// event.
    async fn handle(
        &self,
        request: WebhookRequest<'_>,
        mut payload: Payload,
    ) -> Result<HttpResponse, IngestError> {
        let source = request.source;
        let received = self.receive(request, &mut payload).await?;
        let (checked, memory) = self.verify(source, received).await?;

        // A handshake can use any method, and may come before the source has a secret.
        if !checked.is_handshake() {
            check_method(source, &checked)?;
            if source.verifier.needs_secret() {
                return Err(IngestError::NeedsSecret);
            }
        }

        if checked.is_verified_signature_check(source) {
            self.side_tasks
                .rejection_counts
                .add_verified_check(&source.name);
        }

        match &checked.verdict {
            Verdict::Challenge(challenge) => {
                self.side_tasks.prepare_handshake(source, challenge).await?;
                drop(memory);
                Ok(self.respond_to_challenge(source, challenge))
            }
            Verdict::Rejected(rejection) => {
                self.record_rejection(request, &checked.incoming, rejection);
                Err(rejection_error(source, rejection))
            }
            Verdict::Ok(verified) => {
                check_hops(&checked.incoming)?;
                hooks_server::trust(request.http);

                let verified = verified.clone();
                self.store(request, checked, verified, memory).await
            }
        }
    }

    /// Gets everything that verification needs: the body, the provider's public key, and permits
    /// for a large body.
    ///
    /// Until this returns, the memory budget may drop the body to make room for other requests.
    /// This request then fails with `NoCapacity`.
    async fn receive(
        &self,
        request: WebhookRequest<'_>,
        payload: &mut Payload,
    ) -> Result<ReceivedRequest, IngestError> {
        let source = request.source;
        let sender = self.sender(request.http);
        let accountable_sender = remote::address_for_limits(sender, &self.trusted_proxies);
        let (mut memory, abort) = self.budget.register(accountable_sender);

        let receiving = async {
            let declared_length = content_length(request.http);
            let body = body::read(payload, declared_length, source.body_limit, &memory).await?;
            let incoming = IncomingRequest::new(request.http, body, sender);

            self.side_tasks
                .fetch_keys(source, &incoming.request(), self.clock.now())
                .await;
            let permits = self.acquire_permits(source, incoming.body.len()).await;
            Ok((incoming, permits))
        };
        let (incoming, permits) = Abortable::new(receiving, abort)
            .await
            .unwrap_or(Err(IngestError::NoCapacity))?;

        // From here on, the budget can no longer drop this body to make room for others.
        memory.protect()?;
        Ok(ReceivedRequest {
            incoming,
            memory,
            permits,
        })
    }

    /// Queues a request that failed verification for the list of rejected requests.
    fn record_rejection(
        &self,
        request: WebhookRequest<'_>,
        incoming: &IncomingRequest,
        rejection: &Rejection,
    ) {
        let cause = RejectionCause::Verification(rejection.clone());
        self.side_tasks
            .count_rejected(request.source, request.http.headers(), &cause);
        self.side_tasks.record_rejected(
            request.source,
            cause,
            || incoming.copy(request.raw_head),
            incoming.body.len(),
            self.clock.now(),
        );
    }

    /// Stores the event of a verified request, and returns the response that its provider expects.
    async fn store(
        &self,
        request: WebhookRequest<'_>,
        checked: CheckedRequest,
        verified: VerifiedEvent,
        memory: Reservation,
    ) -> Result<HttpResponse, IngestError> {
        let source = request.source;
        let origin = EventOrigin::Webhook(Webhook {
            source: source.clone(),
            verified_at: checked.at,
            hold_limit: holding::limit(&self.settings, source, &verified, checked.at),
        });

        // Only a redelivery needs the provider's id after the event is handed to the writers.
        let policy = verified.duplicate_policy;
        let provider_id = if policy == DuplicatePolicy::Redelivery {
            verified.provider_id.clone()
        } else {
            None
        };

        let event = self.build_event(source, checked, verified, request.raw_head);
        if !event.has_raw_headers {
            self.metrics.inexact_heads.inc();
        }

        let storing = self.commit(event, origin, memory, request.began, Instant::now());

        match storing.await {
            StoreOutcome::Stored { sequence } => Ok(acknowledge(source.verifier.ack(), sequence)),
            StoreOutcome::Duplicate { sequence } => {
                let redelivery = self
                    .record_duplicate(source, sequence, policy, provider_id.as_deref())
                    .await?;
                let ack = source.duplicate_ack(sequence, redelivery);
                Ok(acknowledge(&ack, sequence))
            }
            StoreOutcome::NotStorable => Err(IngestError::NotStorable),
            StoreOutcome::Unavailable => Err(IngestError::Unavailable),
        }
    }

    /// Records a duplicate. If the provider never retries by itself, as with GitHub, a user must
    /// have asked it to resend the webhook, so the stored event is also delivered again.
    async fn record_duplicate(
        &self,
        source: &ReadySource,
        sequence: i64,
        policy: DuplicatePolicy,
        provider_id: Option<&str>,
    ) -> Result<Redelivery, IngestError> {
        let duplicates = &self.side_tasks.duplicates;
        if policy != DuplicatePolicy::Redelivery {
            duplicates.enqueue(&source.name, sequence);
            return Ok(Redelivery::NotRequested);
        }

        let provider = source.verifier.preset().unwrap_or(&source.name);
        let redelivering = duplicates.redeliver(&source.name, sequence, provider, provider_id);
        redelivering.await.map_err(|reason| {
            log::warn!(source = source.name.as_ref(), sequence;
                "cannot redeliver the event: {reason}");
            IngestError::Unavailable
        })
    }

    fn respond_to_challenge(
        &self,
        source: &ReadySource,
        challenge: &ChallengeResponse,
    ) -> HttpResponse {
        static LINES: LogLimit = LogLimit::new("answered handshakes", Level::Info);

        self.metrics.count(&source.name, "challenge", &self.budget);
        log::log!(LINES.level_for(&source.name),
            source = source.name.as_ref(), kind = challenge.kind; "answered a handshake");

        let status = StatusCode::from_u16(challenge.status).unwrap_or(StatusCode::OK);
        let mut response = HttpResponse::build(status);
        for (name, value) in &challenge.headers {
            response.insert_header((name.as_str(), value.as_str()));
        }
        response.body(challenge.body.clone())
    }
}

fn check_method(source: &ReadySource, checked: &CheckedRequest) -> Result<(), IngestError> {
    if !source.methods.contains(&checked.incoming.method) {
        let allow = source.methods.join(", ");
        let purpose = guess_purpose(source, checked);
        return Err(IngestError::MethodNotAllowed { allow, purpose });
    }
    Ok(())
}

/// Guesses why a request has used a method that the source doesn't accept, so that the operator
/// gets suitable advice.
fn guess_purpose(source: &ReadySource, checked: &CheckedRequest) -> RequestPurpose {
    let incoming = &checked.incoming;
    let asks_for_cors = incoming
        .headers
        .iter()
        .any(|(name, _)| name.eq_ignore_ascii_case(b"access-control-request-method"));

    match incoming.method.as_str() {
        "OPTIONS" if asks_for_cors => RequestPurpose::Preflight,
        // Don't advise configuring a `challenge`, because it would replace the handshakes of the
        // source's preset.
        _ if source.verifier.has_handshakes() => RequestPurpose::Unknown,
        "GET" if may_be_event(checked) => RequestPurpose::EventByGet,
        "GET" => RequestPurpose::UrlTest("GET"),
        "HEAD" => RequestPurpose::UrlTest("HEAD"),
        "OPTIONS" => RequestPurpose::UrlTest("OPTIONS"),
        _ => RequestPurpose::Unknown,
    }
}

/// Whether a request may be an event rather than a test of the URL, because it has data, a
/// signature or a credential. For example, some SMS gateways send messages in the query.
///
/// The operator must not be advised to answer such requests with a `challenge`, because that would
/// acknowledge events without storing them.
fn may_be_event(checked: &CheckedRequest) -> bool {
    let has_data = checked.incoming.target.contains('?') || !checked.incoming.body.is_empty();
    let is_unsigned = matches!(
        &checked.verdict,
        Verdict::Rejected(rejection) if rejection.reason == Reason::MissingHeader
    );
    has_data || !is_unsigned
}

/// Rejects an event that is in a loop of relays.
fn check_hops(incoming: &IncomingRequest) -> Result<(), IngestError> {
    let hops = hooks_core::event::hops::hops(&incoming.headers);
    if hops >= MAX_HOPS {
        return Err(IngestError::Loop { hops });
    }
    Ok(())
}

/// Builds the response for an event that is in the log.
fn acknowledge(ack: &Ack, sequence: i64) -> HttpResponse {
    let status = StatusCode::from_u16(ack.status).unwrap_or(StatusCode::OK);
    let mut response = HttpResponse::build(status);
    response.insert_header((SEQUENCE_HEADER, sequence));
    if let Some(content_type) = &ack.content_type {
        response.content_type(content_type.as_str());
    }
    response.body(ack.body.clone().unwrap_or_default())
}

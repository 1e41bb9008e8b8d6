//! Stores an event that did not arrive as a request, but was fetched from the provider's API.

use crate::http::error::IngestError;
use crate::intake::request::IncomingRequest;
use crate::intake::state::Ingest;
use crate::sources::ReadySource;
use crate::webhook::verify::{check, rejection_error};
use crate::writer::{EventOrigin, StoreOutcome};
use actix_web::web::Bytes;
use hooks_verify::{Endpoint, Header, Message, Signer, Verdict};
use std::time::Instant;
use time::OffsetDateTime;

/// Marks a stored event that did not arrive as a request. The relay never sends it on.
const RECOVERED_HEADER: &str = "x-hooks-recovered";

impl Ingest {
    /// Stores an event that a provider's API has returned. Ingest signs it as the provider would,
    /// so that it passes the same checks as a webhook, and receivers accept it. Returns false if
    /// the event is a duplicate, because it has arrived meanwhile.
    ///
    /// # Errors
    /// `NotStorable` and `Rejected` are permanent. After any other error, a later attempt may
    /// succeed.
    pub async fn store_fetched(
        &self,
        source: &ReadySource,
        body: Bytes,
    ) -> Result<bool, IngestError> {
        let now = self.clock.now();
        let incoming = signed_request(source, body, now)?;
        let checked = check(source, incoming, now);
        let verified = match &checked.verdict {
            Verdict::Ok(verified) => verified.clone(),
            Verdict::Rejected(rejection) => return Err(rejection_error(source, rejection)),
            Verdict::Challenge(_) => return Err(IngestError::NotStorable),
        };

        // The event did not arrive over HTTP.
        let sender = None;
        let raw_head = None;

        let (mut memory, _) = self.budget.register(sender);
        let body_bytes = checked.incoming.body.len() as u64;
        memory.grow_to(body_bytes)?;
        memory.protect()?;

        let mut event = self.build_event(source, checked, verified, raw_head);
        // Ingest has signed this event itself, so the event must not count as evidence that the
        // provider has the right secret.
        event.is_sample = true;
        // The API doesn't say which webhook the event was meant for, so a retry to any URL is its
        // duplicate.
        event.variant.endpoint = Endpoint::Unknown;

        let storing =
            self.writers
                .store(event, EventOrigin::RetryingSender, memory, Instant::now());
        match storing.await {
            StoreOutcome::Stored { .. } => Ok(true),
            StoreOutcome::Duplicate { .. } => Ok(false),
            StoreOutcome::NotStorable => Err(IngestError::NotStorable),
            StoreOutcome::Unavailable => Err(IngestError::Unavailable),
        }
    }
}

/// Builds and signs a request for this body, as the provider would have sent it.
fn signed_request(
    source: &ReadySource,
    body: Bytes,
    now: OffsetDateTime,
) -> Result<IncomingRequest, IngestError> {
    let target = format!("/ingest/{}", source.name);
    let url = format!("https://localhost{target}");
    let message = Message {
        method: "POST",
        url: &url,
        headers: &[],
        body: &body,
        id: "",
        event_type: None,
        now,
    };

    let signer = Signer::from_settings(&source.settings).map_err(|_| IngestError::NotStorable)?;
    let signature = signer
        .sign(&message)
        .map_err(|_| IngestError::NotStorable)?;

    let mut headers: Vec<Header> = vec![
        (
            "content-type".into(),
            "application/json; charset=utf-8".into(),
        ),
        (RECOVERED_HEADER.into(), "1".into()),
    ];
    for (name, value) in signature.headers {
        headers.push((name.to_ascii_lowercase().into(), value.into()));
    }

    Ok(IncomingRequest {
        method: "POST".to_owned(),
        target,
        headers,
        body,
        remote_addr: None,
    })
}

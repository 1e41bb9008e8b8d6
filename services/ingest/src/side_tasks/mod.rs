//! Work that a request causes besides storing its event:
//! - before verification, fetch the provider's public keys
//! - before responding to a handshake, store the secret that the provider sent
//! - after the response, record handshakes, rejected requests and duplicates

mod counts;
mod duplicates;
mod handshakes;
pub mod rejected;

use crate::dependencies::Dependencies;
use crate::http::error::IngestError;
use crate::http::fetch::HttpFetch;
use crate::sources::senders::ApparentSender;
use crate::sources::vault::{self, CaptureOutcome, Vault};
use crate::sources::{CurrentSources, ReadySource};
use actix_web::http::header::HeaderMap;
use counts::RejectionCounts;
use duplicates::DuplicateRecorder;
use handshakes::{Handshake, HandshakeLog, HandshakeOutcome};
use hooks_core::Secret;
use hooks_core::event::SAMPLE_HEADER;
use hooks_core::service::StartError;
use hooks_postgres::Pool;
use hooks_telemetry::tasks::restarting;
use hooks_verify::{ChallengeResponse, Fetch, Reason, Request};
use rejected::{RejectedRequest, RejectionCause, RejectionRecorder, RequestCopy};
use std::sync::Arc;
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

/// The handles of all side tasks. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SideTasks {
    sources: CurrentSources,
    fetch: Arc<dyn Fetch>,
    vault: Vault,
    handshakes: HandshakeLog,
    rejection_recorder: RejectionRecorder,
    pub duplicates: DuplicateRecorder,
    pub rejection_counts: RejectionCounts,
}

impl SideTasks {
    pub fn start(
        pool: Pool,
        vault: Vault,
        sources: &CurrentSources,
        dependencies: &Dependencies,
        stopping: &CancellationToken,
    ) -> Result<Self, StartError> {
        let fetch: Arc<dyn Fetch> = match &dependencies.fetch {
            Some(fetch) => fetch.clone(),
            None => Arc::new(HttpFetch::new()?),
        };

        let side_tasks = Self {
            sources: sources.clone(),
            fetch: fetch.clone(),
            vault: vault.clone(),
            handshakes: HandshakeLog::start(pool.clone(), fetch),
            duplicates: DuplicateRecorder::start(pool.clone()),
            rejection_counts: RejectionCounts::start(pool.clone(), stopping.clone()),
            rejection_recorder: RejectionRecorder::start(
                pool,
                sources.clone(),
                dependencies.clock.clone(),
                stopping.clone(),
            ),
        };

        let sources = sources.clone();
        let stopping = stopping.clone();
        tokio::spawn(restarting("secrets of sources", async move || {
            vault::watch(vault.clone(), sources.clone(), stopping.clone()).await;
        }));
        Ok(side_tasks)
    }

    /// Fetches the provider's public keys that a request refers to, unless they are cached. If a
    /// cached key is old but still usable, it is refreshed in the background.
    pub async fn fetch_keys(
        &self,
        source: &ReadySource,
        request: &Request<'_>,
        now: OffsetDateTime,
    ) {
        let keys = self.sources.keys();
        for required_key in source.verifier.required_keys(request) {
            if keys.is_fresh(&required_key, now) {
                continue;
            }
            let must_wait = !keys.is_usable(&required_key, now);

            // Other requests may be waiting for the same key, so a separate task fetches it. That
            // task goes on if this request is dropped.
            let keys = keys.clone();
            let fetch = self.fetch.clone();
            let sender = request.remote_addr;
            let fetching = tokio::spawn(async move {
                keys.fill(&required_key, sender, fetch.as_ref(), now).await;
            });
            if must_wait {
                let _ = fetching.await;
            }
        }
    }

    /// Stores the secret that a handshake carries, if any, and records the handshake. The handshake
    /// may be answered only after this has succeeded.
    ///
    /// # Errors
    /// The response to send instead.
    pub async fn prepare_handshake(
        &self,
        source: &ReadySource,
        challenge: &ChallengeResponse,
    ) -> Result<(), IngestError> {
        if let Some(secret) = &challenge.store_secret {
            self.capture_secret(source, challenge, secret).await?;
        }

        self.record_handshake(source, challenge, HandshakeOutcome::Answered);
        Ok(())
    }

    /// Stores a handshake's secret and starts using it. If that is not allowed, records the
    /// handshake as rejected.
    async fn capture_secret(
        &self,
        source: &ReadySource,
        challenge: &ChallengeResponse,
        secret: &Secret,
    ) -> Result<(), IngestError> {
        match self.vault.store(&source.name, secret).await {
            Ok(CaptureOutcome::Stored) => {
                self.sources.use_secret(source, secret.clone());
                Ok(())
            }
            Ok(CaptureOutcome::TooLate) => {
                let outcome =
                    HandshakeOutcome::Rejected("the time for a first handshake is over".to_owned());
                self.record_handshake(source, challenge, outcome);

                Err(IngestError::LateHandshake(source.name.clone()))
            }
            Ok(CaptureOutcome::AlreadyExists) => {
                let outcome = HandshakeOutcome::Rejected("the source has a secret".to_owned());
                self.record_handshake(source, challenge, outcome);

                let reason = Reason::MissingHeader;
                Err(IngestError::Rejected {
                    reason,
                    status: source.verifier.reject_status(reason),
                    detail: "the source has a secret already".into(),
                    www_authenticate: Vec::new(),
                    body: None,
                })
            }
            Err(reason) => {
                log::error!(source = source.name.as_ref();
                    "cannot store the secret of a handshake: {reason}");
                Err(IngestError::Unavailable)
            }
        }
    }

    fn record_handshake(
        &self,
        source: &ReadySource,
        challenge: &ChallengeResponse,
        outcome: HandshakeOutcome,
    ) {
        self.handshakes.enqueue(Handshake {
            source: source.name.clone(),
            kind: challenge.kind,
            outcome,
            confirm: challenge.confirm.clone(),
        });
    }

    /// Counts a rejected request, and guesses whether the provider has sent it.
    pub fn count_rejected(
        &self,
        source: &ReadySource,
        headers: &HeaderMap,
        cause: &RejectionCause,
    ) {
        let reason = match cause {
            RejectionCause::Verification(rejection) => Some(rejection.reason),
            RejectionCause::Known { .. } => None,
        };
        // A wrong HTTP method (405) suggests a scanner, and samples come from `hooksctl send`.
        let sender = if cause.status(source) == 405 || headers.contains_key(SAMPLE_HEADER) {
            ApparentSender::Stray
        } else if source.bad_signature_test.is_some() && reason == Some(Reason::BadSignature) {
            ApparentSender::ProviderTestingUrl
        } else {
            source.provider_headers.sender(headers, reason)
        };
        self.rejection_counts.add_rejected(
            &source.name,
            sender,
            cause.status(source),
            cause.label(),
        );
    }

    /// Queues a request for the list of rejected requests, and also records it as a handshake if it
    /// was one. Keeps at most one request per second for each source and cause. Never waits.
    pub fn record_rejected(
        &self,
        source: &Arc<ReadySource>,
        cause: RejectionCause,
        copy_request: impl FnOnce() -> RequestCopy,
        body_bytes: usize,
        now: OffsetDateTime,
    ) {
        if !self
            .rejection_recorder
            .try_admit(source, cause.label(), now)
        {
            return;
        }

        if let RejectionCause::Verification(rejection) = &cause
            && let Some(kind) = rejection.handshake
        {
            let outcome = HandshakeOutcome::Rejected(rejection.detail.clone());
            self.handshakes.enqueue(Handshake {
                source: source.name.clone(),
                kind,
                outcome,
                confirm: None,
            });
        }

        self.rejection_recorder.enqueue(RejectedRequest {
            source: source.clone(),
            copy: copy_request(),
            cause,
            body_bytes,
            at: now,
        });
    }
}

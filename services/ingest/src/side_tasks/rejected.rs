//! Stores rejected requests for a day, each with an explanation from the *doctor*
//! (`hooks_verify::doctor`), which works out why a verification has failed. This happens in the
//! background and never delays a response. Anybody can send such requests, so their number, size
//! and rate are limited.

use crate::http::head::CapturedHead;
use crate::sources::{CurrentSources, ReadySource};
use crate::store;
use hooks_core::Secret;
use hooks_core::event::{SAMPLE_HEADER, encode_headers, header};
use hooks_core::timing::clock::Clock;
use hooks_postgres::{Pool, StoreError, describe, query};
use hooks_telemetry::tasks::restarting;
use hooks_verify::doctor::{self, Case, Diagnosis};
use hooks_verify::{OwnedRequest, Rejection, mask};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The maximum number of queued rejected requests. Further ones are dropped.
const QUEUE_CAPACITY: usize = 16;
/// The maximum size of a body whose signature is examined. Longer bodies are truncated.
pub const MAX_EXAMINED_BYTES: usize = 1024 * 1024;
/// The maximum number of bytes that are stored of a body.
const MAX_STORED_BYTES: usize = 64 * 1024;
/// At most one request per source and cause is stored in this time.
const MIN_INTERVAL: time::Duration = time::Duration::SECOND;
/// How often old requests are deleted.
const PURGE_INTERVAL: Duration = Duration::from_secs(600);

/// Why a request was rejected.
#[derive(Debug)]
pub enum RejectionCause {
    /// Verification failed. The doctor looks for the reason.
    Verification(Rejection),
    /// The reason needs no diagnosis by the doctor. The request is stored without its body.
    Known {
        label: &'static str,
        status: u16,
        advice: String,
    },
}

impl RejectionCause {
    /// The status of the response.
    pub fn status(&self, source: &ReadySource) -> u16 {
        match self {
            Self::Verification(rejection) => source.verifier.reject_status(rejection.reason),
            Self::Known { status, .. } => *status,
        }
    }

    pub fn label(&self) -> &'static str {
        match self {
            Self::Verification(rejection) => rejection.reason.as_str(),
            Self::Known { label, .. } => label,
        }
    }
}

/// When a request of a source was last stored, for each cause.
type LastStored = HashMap<(Arc<str>, &'static str), OffsetDateTime>;

/// A request as the verifier saw it, and its target and headers as they were sent.
#[derive(Debug)]
pub struct RequestCopy {
    pub request: OwnedRequest,
    pub head: CapturedHead,
}

/// A rejected request to examine and store.
#[derive(Debug)]
pub struct RejectedRequest {
    pub source: Arc<ReadySource>,
    pub copy: RequestCopy,
    pub cause: RejectionCause,
    /// The full length of the body. `copy` may contain only the beginning.
    pub body_bytes: usize,
    pub at: OffsetDateTime,
}

impl RejectedRequest {
    /// Explains the rejection. `others` are the secrets of other sources, which may have been mixed
    /// up with this one's.
    fn diagnose(&self, others: &[(String, Secret)], now: OffsetDateTime) -> Diagnosis {
        let is_truncated = self.body_bytes > self.copy.request.body.len();
        let settings = &self.source.settings;

        let mut diagnosis = match &self.cause {
            RejectionCause::Known { label, advice, .. } => Diagnosis {
                verdict: label,
                reasons: vec![advice.clone()],
                certain: true,
                response: None,
            },
            RejectionCause::Verification(rejection) if is_truncated => {
                diagnose_truncated(rejection)
            }
            RejectionCause::Verification(_) => {
                return doctor::examine(&Case {
                    settings,
                    request: &self.copy.request,
                    now,
                    others,
                });
            }
        };

        let known = doctor::known_causes(&settings.verifier, diagnosis.verdict);
        diagnosis.reasons.extend(known);
        diagnosis
    }

    /// Restores the target and the headers as the sender wrote them. Then masks the source's
    /// credentials and each of `secrets`.
    fn prepare_for_storage(&mut self, secrets: &[Secret]) {
        let RequestCopy { request, head } = &mut self.copy;
        request.headers = std::mem::take(&mut head.headers);
        request.target = String::from_utf8_lossy(&head.target).into_owned();

        mask::credentials(request, &self.source.settings, secrets, MAX_STORED_BYTES);
    }
}

/// Queues rejected requests. Cheap to clone.
#[derive(Debug, Clone)]
pub struct RejectionRecorder {
    queue: mpsc::Sender<RejectedRequest>,
    last_stored: Arc<Mutex<LastStored>>,
}

impl RejectionRecorder {
    /// Starts the task that examines and stores the requests.
    pub fn start(
        pool: Pool,
        sources: CurrentSources,
        clock: Clock,
        shutdown: CancellationToken,
    ) -> Self {
        let (queue, mut receiver) = mpsc::channel(QUEUE_CAPACITY);
        tokio::spawn(restarting("rejected requests", async move || {
            record_queued(&pool, &sources, &clock, &mut receiver, &shutdown).await;
        }));
        Self {
            queue,
            last_stored: Arc::default(),
        }
    }

    /// Applies the rate limit, and returns whether this request may be stored. Call this before
    /// copying the request.
    pub fn try_admit(
        &self,
        source: &ReadySource,
        cause: &'static str,
        now: OffsetDateTime,
    ) -> bool {
        if !source.record_rejected || self.queue.capacity() == 0 {
            return false;
        }

        let mut last_stored = self.last_stored.lock();
        let key = (source.name.clone(), cause);
        if let Some(&stored_at) = last_stored.get(&key) {
            let clock_went_back = now < stored_at;
            if now - stored_at < MIN_INTERVAL && !clock_went_back {
                return false;
            }
        }

        last_stored.insert(key, now);
        true
    }

    /// Queues a request, or drops it if the queue is full. Never waits.
    pub fn enqueue(&self, rejected: RejectedRequest) {
        let _ = self.queue.try_send(rejected);
    }
}

async fn record_queued(
    pool: &Pool,
    sources: &CurrentSources,
    clock: &Clock,
    receiver: &mut mpsc::Receiver<RejectedRequest>,
    shutdown: &CancellationToken,
) {
    let mut cleanup = tokio::time::interval(PURGE_INTERVAL);
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            _ = cleanup.tick() => purge(pool).await,
            rejected = receiver.recv() => match rejected {
                Some(rejected) => examine_and_store(pool, sources, clock, rejected).await,
                None => return,
            },
        }
    }
}

async fn examine_and_store(
    pool: &Pool,
    sources: &CurrentSources,
    clock: &Clock,
    mut rejected: RejectedRequest,
) {
    let source = rejected.source.clone();
    let all_sources = sources.all();
    let others = all_sources.secrets_of_others(&source);
    let secrets = all_sources.file_secrets();

    // Signed timestamps are judged at the time of the rejection, because the request has waited in
    // the queue. The current time counts only if the clock was set back meanwhile.
    let now = rejected.at.min(clock.now());

    let examination = tokio::task::spawn_blocking(move || {
        let diagnosis = rejected.diagnose(&others, now);
        rejected.prepare_for_storage(&secrets);
        (rejected, diagnosis)
    });

    match examination.await {
        Ok((rejected, diagnosis)) => {
            if let Err(reason) = insert(pool, &rejected, &diagnosis).await {
                log::debug!(source = source.name.as_ref();
                    "cannot store a rejected request: {reason}");
            }
        }
        Err(error) => {
            log::error!(source = source.name.as_ref();
                "the doctor panicked on a rejected request: {error}");
        }
    }
}

/// Explains a rejection without the doctor.
///
/// The doctor cannot check a signature against a truncated body, and might even reach another
/// verdict.
fn diagnose_truncated(rejection: &Rejection) -> Diagnosis {
    let truncation_note = format!(
        "The body is longer than {MAX_EXAMINED_BYTES} bytes, so its signature was not examined \
         further."
    );
    Diagnosis {
        verdict: rejection.reason.as_str(),
        reasons: vec![
            format!("The request was rejected: {}.", rejection.detail),
            truncation_note,
        ],
        certain: false,
        response: None,
    }
}

async fn insert(
    pool: &Pool,
    rejected: &RejectedRequest,
    diagnosis: &Diagnosis,
) -> Result<(), StoreError> {
    let connection = pool.get().await?;

    let request = &rejected.copy.request;
    let status = rejected.cause.status(&rejected.source);
    let body_bytes = i64::try_from(rejected.body_bytes).unwrap_or(i64::MAX);
    let body = &request.body[..request.body.len().min(MAX_STORED_BYTES)];
    let is_sample = header(&request.headers, SAMPLE_HEADER).is_some();

    connection
        .run(query!(store::INSERT_REJECTED {
            source: rejected.source.name.as_ref(),
            verdict: diagnosis.verdict,
            status: i32::from(status),
            certain: diagnosis.certain,
            reasons: diagnosis.reasons,
            method: request.method,
            target: request.target.as_bytes(),
            headers: encode_headers(&request.headers),
            remote_addr: request.remote_addr,
            body,
            body_bytes,
            is_sample
        }))
        .await?;
    Ok(())
}

async fn purge(pool: &Pool) {
    let Ok(connection) = pool.get().await else {
        return;
    };

    if let Err(error) = connection.run(query!(store::PURGE_REJECTED)).await {
        log::debug!("cannot delete old rejected requests: {}", describe(&error));
    }
}

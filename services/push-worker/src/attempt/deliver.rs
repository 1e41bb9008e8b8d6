//! Runs one attempt of a claimed delivery, and reports its result.
//!
//! # Invariant: send only under a valid claim
//!
//! The lease must be longer than a whole attempt plus `push.margin`, the time reserved for
//! recording the result. A worker refuses to start with a configuration that breaks this rule. The
//! attempt's time limit covers everything: name resolution, connection, TLS, request and response.
//! A response that arrived within the limit counts, even if the worker was frozen and reads it
//! later.
//!
//! A worker claims no more deliveries than it can start now. Before it sends a request, it checks
//! that the subscription is active, and that the lease still has time for the attempt and the
//! margin (on a monotonic clock started before the claim). If either check fails, it releases the
//! claim. The worker generates the claim tokens itself, so it can find and release a claim even if
//! it never learnt whether the commit succeeded.
//!
//! # Invariant: no locks during requests
//!
//! No transaction and no lock is open during a request.

use crate::attempt::job::{EarlyExit, FinishedAttempt, Job, JobReport, SkipReason};
use crate::attempt::network::Network;
use crate::attempt::recheck::ErasureCheck;
use crate::attempt::renewal::WaitForSecrets;
use crate::attempt::request::{self, ReadyRequest};
use crate::attempt::script::{self, Scripts};
use crate::attempt::{outcome, span};
use crate::limits::script_queue::ScriptReservation;
use crate::store::AttemptRecord;
use crate::work::result::AttemptResult;
use bytes::Bytes;
use futures_util::FutureExt;
use hooks_core::Clock;
use hooks_core::db::stored_body;
use hooks_core::event::Event;
use hooks_core::service::spans::Spans;
use hooks_core::timing::day::Day;
use hooks_outgoing::{Draft, SendReason};
use hooks_postgres::{Pool, describe};
use hooks_push_api::{Outcome, SignatureRenewal};
use hooks_server::body_memory::BodyMemory;
use std::borrow::Cow;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How long to wait before releasing a delivery that needs a provider's secret which ingest has not
/// stored yet. A released delivery is due at once, so without this wait it would be claimed in a
/// tight loop.
const WAIT_FOR_SECRETS: Duration = Duration::from_millis(500);

/// What all attempts share.
#[derive(Debug)]
pub struct Deliverer {
    pub network: Network,
    pub scripts: Scripts,
    /// The connections for loading large bodies, and for checking a claim again if its attempt
    /// starts late (`recheck.rs`).
    pub pool: Pool,
    pub large_bodies: BodyMemory,
    pub spans: Spans,
    pub shutdown: CancellationToken,
}

/// Runs one attempt. A failure, even a panic, affects no other delivery (invariant
/// "failures are isolated").
pub async fn deliver(deliverer: &Deliverer, mut job: Job) -> JobReport {
    let reservation = job.reservation.take();
    let began = Instant::now();

    let ending = AssertUnwindSafe(attempt(deliverer, &job, reservation))
        .catch_unwind()
        .await;
    let result = match ending {
        Ok(Ok(result)) => result,
        Ok(Err(EarlyExit::Fail(failure))) => *failure,
        Ok(Err(EarlyExit::Skip(reason))) => return JobReport::Skipped(reason, job.claim, job.slot),
        Err(_panic) => AttemptResult::without_response(
            Outcome::Unsendable,
            "an internal error interrupted the request",
        ),
    };

    JobReport::Finished(Box::new(finish(deliverer, job, result, began)))
}

/// Decides the delivery's next state, and packs the result for the recorder.
fn finish(
    deliverer: &Deliverer,
    job: Job,
    mut result: AttemptResult,
    began: Instant,
) -> FinishedAttempt {
    let budget_used = job.claim.retry_budget_used.max(0) as u32 + 1;
    let schedule = &job.subscription.schedule;
    let verdict = outcome::judge(result.outcome, schedule, budget_used, result.retry_after);

    let ended_at = Instant::now();
    let duration = ended_at - began;
    if result.sent {
        let now = deliverer.network.clock.now();
        span::export(&deliverer.spans, &job, &result, now, duration);
    }

    // `admin_error` is stored only for an operator's test requests, and not for deliveries.
    result.admin_error = None;

    // An unsent failure says nothing about the receiver, so it must not affect the window. Dropping
    // `pending_sample` tells the window not to expect a result.
    let pending_sample = if result.sent {
        job.pending_sample
    } else {
        None
    };

    FinishedAttempt {
        record: AttemptRecord {
            delivery: job.claim.id.clone(),
            subscription: job.claim.subscription.clone(),
            token: job.claim.token,
            result,
            verdict,
            url: job.subscription.history_url.clone(),
            duration,
            age: Duration::ZERO,
        },
        ended_at,
        claim: job.claim,
        subscription: job.subscription,
        was_healthy: job.was_healthy,
        claim_began: job.claim_began,
        pending_sample,
        slot: job.slot,
    }
}

/// Prepares the request and sends it. If the worker shuts down before sending begins, the claim is
/// released (invariant "stopping loses nothing").
async fn attempt(
    deliverer: &Deliverer,
    job: &Job,
    reservation: Option<ScriptReservation>,
) -> Result<AttemptResult, EarlyExit> {
    let (mut request, signature) = tokio::select! {
        biased;
        prepared = prepare(deliverer, job, reservation) => prepared?,
        () = deliverer.shutdown.cancelled() => return Err(SkipReason::Release.into()),
    };
    if deliverer.shutdown.is_cancelled() {
        return Err(SkipReason::Release.into());
    }

    request.set_erasure_check(ErasureCheck::new(job.recheck.clone(), &job.claim));
    let Some(result) = request.send_unless_erased(&deliverer.network).await else {
        return Err(SkipReason::Release.into());
    };
    Ok(AttemptResult {
        signature,
        ..result
    })
}

/// Builds the request of a job. If the provider's signature was stale, also returns whether it was
/// renewed.
async fn prepare<'a>(
    deliverer: &Deliverer,
    job: &'a Job,
    reservation: Option<ScriptReservation>,
) -> Result<(ReadyRequest<'a>, Option<SignatureRenewal>), EarlyExit> {
    let network = &deliverer.network;
    let scripts = &deliverer.scripts;
    let subscription = &job.subscription;

    if job.fetched.is_erased {
        return Err(SkipReason::Erased.into());
    }
    let mut event = Cow::Borrowed(&job.fetched.event);
    if let Some(bytes) = job.fetched.omitted_body_bytes {
        // Boxed, so that this large future doesn't enlarge the future of every attempt.
        event.to_mut().body = Box::pin(load_large_body(deliverer, job, bytes)).await?;
    }

    // The script runs before the attempt's time limit starts, so that waiting for a free child
    // process cannot cause a timeout.
    let max_wait = spare_lease(job)
        .unwrap_or_default()
        .min(subscription.config.push.attempt_timeout);
    let mut script_output =
        script::run(scripts, subscription, &event, max_wait, reservation).await?;

    confirm_claim(job).await?;
    let destination = request::resolve(network, subscription).await?;

    // Renew the signature only after the slow steps above, because some signatures are valid for
    // only a few seconds.
    let signature =
        renew_signature(&network.clock, job, &mut event, script_output.as_mut()).await?;

    let send_reason = SendReason::Attempt {
        delivery: &job.claim.id,
        number: job.claim.attempts.saturating_add(1),
        replay: job.claim.replayed,
    };
    let request = request::compose(
        network,
        subscription,
        destination,
        &event,
        script_output,
        send_reason,
    )
    .await?;
    Ok((request, signature))
}

/// Renews the provider's signature on the stored event, if it is stale. The provider's secret never
/// signs a script's output. The output only gets a copy of the renewed signature, and only if the
/// script has changed nothing that the signature covers (invariant "script output or nothing").
async fn renew_signature(
    clock: &Clock,
    job: &Job,
    event: &mut Cow<'_, Event>,
    script_output: Option<&mut Draft>,
) -> Result<Option<SignatureRenewal>, SkipReason> {
    let Some(renewal) = &job.subscription.renewal else {
        return Ok(None);
    };
    if let Some(draft) = &script_output
        && !draft.keeps_signature
    {
        return Ok(None);
    }

    let scheme = job.fetched.verified_scheme;
    match renewal.renew(event.to_mut(), scheme, job.claimed_at, clock.now()) {
        Ok(signature) => {
            if let Some(draft) = script_output {
                draft.copy_signature(&job.fetched.event.headers, &event.headers);
            }
            Ok(signature)
        }
        Err(WaitForSecrets) => {
            tokio::time::sleep(WAIT_FOR_SECRETS).await;
            Err(SkipReason::Release)
        }
    }
}

/// Loads a body of this size that was too large for the claim, once there is enough memory for it.
async fn load_large_body(
    deliverer: &Deliverer,
    job: &Job,
    bytes: i32,
) -> Result<Bytes, SkipReason> {
    let Deliverer {
        pool, large_bodies, ..
    } = deliverer;
    let event = &job.fetched.event;

    let memory = large_bodies.reserve(bytes.unsigned_abs() as usize).await;
    check_lease(job)?;

    let connection = pool.get().await.map_err(|_| SkipReason::Release)?;
    let day = Day::containing(job.claim.received_at);
    let body = match stored_body::load(&connection, &event.source, event.sequence, day).await {
        Ok(Some(body)) if body.is_erased => return Err(SkipReason::Erased),
        Ok(Some(body)) => body,
        Ok(None) => return Err(SkipReason::Expired),
        Err(error) => {
            log::warn!(
                delivery = job.claim.id.as_str(), bytes;
                "cannot load a body, trying again: {}", describe(&error)
            );
            return Err(SkipReason::Release);
        }
    };

    if spare_lease(job).is_none() {
        log::warn!(
            delivery = job.claim.id.as_str(), bytes;
            "loading a body took too much of the lease, trying again; if this repeats, increase \
             push.lease"
        );
        return Err(SkipReason::Release);
    }

    Ok(memory.attach(body.bytes))
}

/// Returns how much of the lease would be left after a whole attempt and the margin for recording
/// it. Returns None if the rest of the lease is too short for the attempt and the margin.
fn spare_lease(job: &Job) -> Option<Duration> {
    let subscription = &job.subscription;
    let needed = subscription.timeout + subscription.config.push.margin;
    job.lease_until
        .checked_duration_since(Instant::now() + needed)
}

/// Checks that the lease still covers a whole attempt and its recording (invariant
/// "send only under a valid claim").
fn check_lease(job: &Job) -> Result<(), SkipReason> {
    if spare_lease(job).is_none() {
        return Err(SkipReason::Release);
    }
    Ok(())
}

/// Checks that the subscription is still active, and that enough of the lease is left (invariant
/// "send only under a valid claim").
async fn confirm_claim(job: &Job) -> Result<(), SkipReason> {
    check_lease(job)?;
    if !job.recheck.is_active(&job.claim.subscription).await {
        return Err(SkipReason::Release);
    }

    // Check the lease again, because `is_active` may have waited for the database.
    check_lease(job)
}

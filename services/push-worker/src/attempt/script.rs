//! Runs the script of a subscription on an event.
//!
//! # Invariant: script output or nothing
//!
//! A subscription with a script sends the script's output or nothing. Every attempt runs the
//! current script on the stored event. Only the worker that owns the claim can record that a script
//! cancelled a delivery. The source's secret signs only the stored event: if a script changes what
//! the provider has signed, that signature is removed and not renewed.

use crate::attempt::job::{EarlyExit, SkipReason};
use crate::attempt::subscription::PreparedSubscription;
use crate::limits::script_queue::ScriptReservation;
use crate::metrics::Metrics;
use crate::work::result::AttemptResult;
use hooks_core::event::Event;
use hooks_http1::request_target;
use hooks_outgoing::script::{Error, Outcome, Runner, ScriptRun};
use hooks_outgoing::{Draft, Script};
use hooks_verify::mask::Secrets;
use std::time::Duration;
use url::Url;

/// Runs scripts and records metrics about them. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Scripts {
    pub runner: Runner,
    pub metrics: Metrics,
}

/// Runs the subscription's script, and returns the request that it has built, or None if there is
/// no script. Fails with [`SkipReason::Release`] if no child process is free within `wait`.
pub async fn run(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    event: &Event,
    wait: Duration,
    reservation: Option<ScriptReservation>,
) -> Result<Option<Draft>, EarlyExit> {
    let Some(script) = &subscription.settings.transform else {
        return Ok(None);
    };

    // Boxed, so that this large future doesn't enlarge the futures of attempts without a script.
    let draft = Box::pin(transform(
        scripts,
        subscription,
        script,
        event,
        wait,
        reservation,
    ));
    Ok(Some(draft.await?))
}

async fn transform(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    text: &str,
    event: &Event,
    wait: Duration,
    reservation: Option<ScriptReservation>,
) -> Result<Draft, EarlyExit> {
    let template = subscription.template.as_ref().map_err(unsendable)?;
    let script = Script {
        runner: &scripts.runner,
        key: &subscription.id,
        text,
        wait,
    };

    let draft = template.draft(event).map_err(unsendable)?;
    let run = draft
        .transform(&template.event(event), &template.plan, script)
        .await;
    finish_run(&scripts.metrics, run, reservation, &template.plan.url)
}

/// Records the metrics of a script run, and returns the request that the script has built.
fn finish_run(
    metrics: &Metrics,
    run: ScriptRun<Draft>,
    reservation: Option<ScriptReservation>,
    url: &Url,
) -> Result<Draft, EarlyExit> {
    let result = match run.result {
        Ok(Outcome::Send(draft)) => Ok(*draft),
        Ok(Outcome::Cancel) => Err(EarlyExit::Skip(SkipReason::Cancelled)),
        Err(Error::Script(error)) => {
            metrics.script_failures.inc();
            let message = without_url(&error.to_string(), url);
            Err(EarlyExit::from(AttemptResult {
                is_script_error: true,
                ..AttemptResult::unsendable(format!("the script failed: {message}"))
            }))
        }
        Err(Error::NoFreeChild) => return Err(EarlyExit::Skip(SkipReason::Release)),
        Err(error @ Error::Unavailable(_)) => return Err(unsendable(error)),
    };

    metrics.script_seconds.observe(run.duration.as_secs_f64());
    if let Some(reservation) = reservation {
        reservation.finish(run.duration);
    }
    result
}

fn unsendable(error: impl ToString) -> EarlyExit {
    EarlyExit::from(AttemptResult::unsendable(error.to_string()))
}

/// Masks the path and query of the subscription's URL in a message, because they can contain a
/// credential, and non-administrators can read the message.
fn without_url(message: &str, url: &Url) -> String {
    let mut secrets = Secrets::default();
    secrets.add_target(&request_target(url));
    secrets.mask(message)
}

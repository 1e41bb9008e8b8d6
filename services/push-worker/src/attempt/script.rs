//! Runs the script of a subscription on an event (L17).

use crate::attempt::subscription::PreparedSubscription;
use crate::limits::script_queue::Reservation;
use crate::metrics::Metrics;
use hooks_core::event::Event;
use hooks_http1::request_target;
use hooks_outgoing::script::{Error, Outcome, Run, Runner};
use hooks_outgoing::{Draft, Script};
use hooks_verify::mask::Secrets;
use std::time::Duration;
use url::Url;

/// Runs scripts and measures them. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Scripts {
    pub runner: Runner,
    pub metrics: Metrics,
}

/// Why there is no request to send.
#[derive(Debug, thiserror::Error)]
pub enum NoRequest {
    #[error("the script cancelled the request")]
    Cancelled,
    #[error("other scripts are running; try again")]
    NoTurn,
    /// The message can quote the event.
    #[error("the script failed: {0}")]
    Failed(String),
    #[error("{0}")]
    Unsendable(String),
}

/// Returns None if the subscription has no script. Waits at most `wait` for a turn.
pub async fn run(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    event: &Event,
    wait: Duration,
    reservation: Option<Reservation>,
) -> Result<Option<Draft>, NoRequest> {
    let Some(script) = &subscription.settings.transform else {
        return Ok(None);
    };
    // Boxed, so that attempts without a script stay small.
    Box::pin(transform(
        scripts,
        subscription,
        script,
        event,
        wait,
        reservation,
    ))
    .await
    .map(Some)
}

async fn transform(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    script: &str,
    event: &Event,
    wait: Duration,
    reservation: Option<Reservation>,
) -> Result<Draft, NoRequest> {
    let shape = subscription.shape.as_ref().map_err(unsendable)?;
    let script = Script {
        runner: &scripts.runner,
        key: &subscription.id,
        text: script,
        wait,
    };
    let draft = shape.draft(event).map_err(unsendable)?;
    let run = draft
        .transform(&shape.event(event), &shape.plan, script)
        .await;
    output(&scripts.metrics, run, reservation, &shape.plan.url)
}

/// Measures a run and returns its request.
fn output(
    metrics: &Metrics,
    run: Run<Draft>,
    reservation: Option<Reservation>,
    url: &Url,
) -> Result<Draft, NoRequest> {
    let result = match run.result {
        Ok(Outcome::Send(draft)) => Ok(*draft),
        Ok(Outcome::Cancel) => Err(NoRequest::Cancelled),
        Err(Error::Script(error)) => {
            metrics.script_failures.inc();
            Err(NoRequest::Failed(without_url(&error.to_string(), url)))
        }
        Err(Error::NoTurn) => return Err(NoRequest::NoTurn),
        Err(error @ Error::Unavailable(_)) => return Err(unsendable(error)),
    };
    metrics.script_seconds.observe(run.duration.as_secs_f64());
    reservation
        .into_iter()
        .for_each(|reservation| reservation.finish(run.duration));
    result
}

fn unsendable(error: impl ToString) -> NoRequest {
    NoRequest::Unsendable(error.to_string())
}

/// Masks the path and query of the subscription's URL, which can be a credential. Members can read the message.
fn without_url(message: &str, url: &Url) -> String {
    let mut secrets = Secrets::default();
    secrets.add_target(&request_target(url));
    secrets.mask(message)
}

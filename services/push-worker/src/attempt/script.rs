//! Runs the script of a subscription on an event (L17).

use crate::attempt::credentials::MIN_URL_SECRET_LENGTH;
use crate::attempt::outgoing::{self, Draft};
use crate::attempt::subscription::PreparedSubscription;
use crate::limits::script_queue::Reservation;
use crate::metrics::Metrics;
use hooks_api::push::encrypted::MASK;
use hooks_core::event::{Event, Header};
use hooks_http1::request_target;
use hooks_transform::{Input, Outcome, Run, Runner, Transformed};
use std::time::Duration;
use url::Url;

/// Runs scripts and measures them. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Scripts {
    pub runner: Runner,
    pub metrics: Metrics,
}

/// The request that a script has returned.
#[derive(Debug)]
pub struct Scripted {
    pub draft: Draft,
    /// False if the script has changed what the provider signs. The signature is gone then, and must not be renewed.
    pub keeps_signature: bool,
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

impl Scripted {
    /// Copies a renewed signature, which covers the stored event, to the request. `old` and `new` are the event's
    /// headers before and after the renewal.
    pub fn copy_signature(&mut self, old: &[Header], new: &[Header]) {
        for (old, new) in old.iter().zip(new).filter(|(old, new)| old != new) {
            let same = self.draft.request.headers.iter_mut().filter(|header| *header == old);
            same.for_each(|header| header.clone_from(new));
        }
    }
}

/// Returns None if the subscription has no script. Waits at most `wait` for a turn.
pub async fn run(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    event: &Event,
    wait: Duration,
    reservation: Option<Reservation>,
) -> Result<Option<Scripted>, NoRequest> {
    let Some(script) = &subscription.settings.transform else { return Ok(None) };
    // Boxed, so that attempts without a script stay small.
    Box::pin(transform(scripts, subscription, script, event, wait, reservation)).await.map(Some)
}

async fn transform(
    scripts: &Scripts,
    subscription: &PreparedSubscription,
    script: &str,
    event: &Event,
    wait: Duration,
    reservation: Option<Reservation>,
) -> Result<Scripted, NoRequest> {
    let (settings, shape) = (&subscription.settings, subscription.shape.as_ref().map_err(unsendable)?);
    let base_url = Url::parse(&settings.url).map_err(unsendable)?;
    let draft = outgoing::draft(&base_url, settings, shape, event).map_err(unsendable)?;
    let masked_target = shape.locations.target(&event.target);
    let input = Input {
        request: &draft.request,
        // The runner hides the source's credentials in this query from the script, and adds them to a new URL.
        url: &draft.url,
        base_url: &base_url,
        event_type: event.event_type.as_deref(),
        event_id: &event.event_id,
        masked_target: &masked_target,
        is_credential: &shape.locations.hidden_from_scripts(&event.target, &event.headers),
    };
    let run = scripts.runner.run(&subscription.id, script, input, wait).await;
    let Transformed { mut request, url, changed } = *output(&scripts.metrics, run, reservation, &base_url)?;
    let has_new_content = changed.body || changed.method;
    let is_broken =
        shape.locations.remove_broken_signature(&mut request.headers, has_new_content, &changed.headers);
    Ok(Scripted { draft: Draft { url, request }, keeps_signature: !is_broken })
}

/// Measures a run and returns its request.
fn output(
    metrics: &Metrics,
    run: Run,
    reservation: Option<Reservation>,
    url: &Url,
) -> Result<Box<Transformed>, NoRequest> {
    let result = match run.result {
        Ok(Outcome::Send(transformed)) => Ok(transformed),
        Ok(Outcome::Cancel) => Err(NoRequest::Cancelled),
        Err(hooks_transform::Error::Script(error)) => {
            metrics.script_failures.inc();
            Err(NoRequest::Failed(without_url(error.to_string(), url)))
        }
        Err(hooks_transform::Error::NoTurn) => return Err(NoRequest::NoTurn),
        Err(error @ hooks_transform::Error::Unavailable(_)) => return Err(unsendable(error)),
    };
    metrics.script_seconds.observe(run.duration.as_secs_f64());
    reservation.into_iter().for_each(|reservation| reservation.finish(run.duration));
    result
}

fn unsendable(error: impl ToString) -> NoRequest {
    NoRequest::Unsendable(error.to_string())
}

/// Masks the path and query of the subscription's URL, which can be a credential. Members can read the message.
fn without_url(message: String, url: &Url) -> String {
    let target = request_target(url);
    let parts = target.split(['/', '?', '&', '=']).filter(|part| part.len() >= MIN_URL_SECRET_LENGTH);
    parts.fold(message, |message, part| message.replace(part, MASK))
}

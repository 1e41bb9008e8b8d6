//! Waits for the next attempt of a delivery and prints its result, for a user at a terminal.

use crate::client::Inspector;
use crate::error::{CommandError, Exit};
use crate::output::delivery::{RequestResult, event_name, is_stopped, route};
use crate::output::{
    Mark, Paint, hooksctl, is_unicode, note, printable, prose, took, with_commands,
};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::push::{DeliveryDetail, Try};
use hooks_push_api::Outcome;
use std::time::Duration;
use tokio::time::Instant;

/// How often to ask for the result.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long to wait for the result. If the receiver takes longer, the command says how to see it.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(10);

/// Waits for the first try after `earlier_tries`, and prints its result.
///
/// Fails if the receiver does not accept the event.
pub(crate) async fn report(
    inspector: &Inspector,
    id: &DeliveryId,
    earlier_tries: i32,
) -> Result<()> {
    let detail = wait_for_try(inspector, id, earlier_tries).await?;
    let route = route(&detail.delivery);
    let status = printable(&detail.status_message);

    let Some(next) = try_after(&detail, earlier_tries) else {
        if detail.delivery.replaced_by.is_some() {
            return prose(&format!("{route}    {status}"));
        }

        let show = hooksctl!("deliveries show {}", event_name(&detail.delivery));
        note(&with_commands(
            &format!("{route} has no response yet. {status}"),
            &[("see the result", &show)],
        ));
        return Ok(());
    };

    let sign = |mark: Mark| mark.painted(Paint::stdout(), is_unicode());
    let result = match next {
        Try::Sent(attempt) if attempt.outcome == Outcome::Succeeded => {
            let result = RequestResult::from(attempt);
            let took = took(attempt.duration_ms);
            if detail.stale_signature_seconds.is_some() {
                prose(&format!(
                    "{} {route}    {result}, {took}",
                    sign(Mark::Warning)
                ))?;
                return prose(&status);
            }
            return prose(&format!("{} {route}    {result}, {took}", sign(Mark::Good)));
        }
        Try::Sent(attempt) => RequestResult::from(attempt).to_string(),
        Try::Unsent(unsent) => format!("not sent: {}", printable(&unsent.reason)),
    };

    prose(&format!("{} {route}    {result}", sign(Mark::Bad)))?;
    prose(&status)?;
    Err(CommandError::silent(Exit::Failure).into())
}

/// Polls the delivery until it has a new try or is replaced, its subscription stops, or time is up.
async fn wait_for_try(
    inspector: &Inspector,
    id: &DeliveryId,
    earlier_tries: i32,
) -> Result<DeliveryDetail> {
    let deadline = Instant::now() + MAX_WAIT;
    loop {
        let detail = inspector.delivery(id).await?;
        let has_new_try = try_after(&detail, earlier_tries).is_some();
        if has_new_try
            || detail.delivery.replaced_by.is_some()
            || is_stopped(detail.delivery.subscription_state)
            || Instant::now() > deadline
        {
            return Ok(detail);
        }

        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn try_after(detail: &DeliveryDetail, earlier_tries: i32) -> Option<Try<'_>> {
    let (_, next) = detail
        .tries()
        .into_iter()
        .find(|(number, _)| *number > earlier_tries)?;
    Some(next)
}

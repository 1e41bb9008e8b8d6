//! Retries or cancels single deliveries.

use super::find::{DeliveryLookup, explain_backlog, find};
use super::outcome;
use crate::args::Global;
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::delivery::{event_name, is_stopped, resume, route, waiting};
use crate::output::fields::warn_about;
use crate::output::{
    Hint, done, hooksctl, line, note, printable, quoted, stdout_is_terminal, with_commands,
};
use anyhow::Result;
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_inspector_api::Role;
use hooks_inspector_api::push::Delivery;
use serde_json::json;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// What to do with a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Retry,
    Cancel,
}

impl Action {
    /// The name of the command.
    fn name(self) -> &'static str {
        match self {
            Action::Retry => "retry",
            Action::Cancel => "cancel",
        }
    }

    fn past_tense(self) -> &'static str {
        match self {
            Action::Retry => "retried",
            Action::Cancel => "cancelled",
        }
    }
}

/// Applies the action to each delivery and prints the result. If all fail, the first error decides
/// the exit code; if some fail, it is 1.
pub(crate) async fn act_on_each(
    global: &Global,
    inspector: &Inspector,
    names: &[String],
    subscription: Option<&str>,
    action: Action,
) -> Result<()> {
    let mut errors = BTreeMap::new();
    let mut keep_error = |index: usize, error: anyhow::Error| -> Result<()> {
        // The inspector is unreachable, so the others would fail, too.
        if error.is_exit(Exit::Unreachable) {
            return Err(error);
        }
        if names.len() > 1 {
            note(&format!("{}: {error:#}", printable(&names[index])));
        }
        errors.insert(index, error);
        Ok(())
    };

    let mut deliveries: Vec<(usize, Delivery)> = Vec::new();
    for (index, name) in names.iter().enumerate() {
        match find_one(inspector, name, subscription, action).await {
            Ok(delivery) => deliveries.push((index, delivery)),
            Err(error) => keep_error(index, error)?,
        }
    }

    // Workers run between the requests. They send a retried delivery at once, and also the one that
    // has waited behind a cancelled one.
    match action {
        Action::Retry => deliveries.sort_by_key(|(_, delivery)| delivery.sequence),
        Action::Cancel => deliveries.sort_by_key(|(_, delivery)| Reverse(delivery.sequence)),
    }
    for (index, delivery) in deliveries {
        if let Err(error) = act(global, inspector, delivery, action).await {
            keep_error(index, error)?;
        }
    }

    let failures = errors.len();
    let Some(first_error) = errors.into_values().next() else {
        return Ok(());
    };
    if failures == names.len() {
        return Err(first_error);
    }

    let message = format!(
        "{failures} of {} were not {}",
        names.len(),
        action.past_tense()
    );
    Err(CommandError::failed(message).into())
}

async fn find_one(
    inspector: &Inspector,
    name: &str,
    subscription: Option<&str>,
    action: Action,
) -> Result<Delivery> {
    match find(inspector, name, subscription).await? {
        DeliveryLookup::Deliveries(deliveries) => choose(deliveries, action),
        DeliveryLookup::Backlog(event, subscription) => {
            Err(CommandError::rejected(explain_backlog(&event, &subscription)).into())
        }
    }
}

async fn act(
    global: &Global,
    inspector: &Inspector,
    delivery: Delivery,
    action: Action,
) -> Result<()> {
    if action == Action::Retry
        && let Some(warning) = delivery.resend_warning()
    {
        warn_about(&delivery.subscription_name, &[warning.to_owned()]);
    }

    let id = &delivery.id;
    let result = match action {
        Action::Retry => inspector.retry_delivery(id).await,
        Action::Cancel => inspector.cancel_delivery(id).await,
    };
    let needs_replay = action == Action::Retry
        && matches!(
            delivery.state,
            DeliveryState::Delivered | DeliveryState::Cancelled
        );
    match result {
        Err(error) if error.is_exit(Exit::Rejected) && needs_replay => {
            return Err(suggest_replay(&delivery, &error).into());
        }
        Err(error) if error.is_exit(Exit::Rejected) => {
            return Err(suggest_resume(inspector, id, error).await);
        }
        result => result?,
    }

    print_result(global, inspector, &delivery, action).await
}

/// Reports an action that the inspector has accepted. On a terminal, waits for a retry's response.
async fn print_result(
    global: &Global,
    inspector: &Inspector,
    delivery: &Delivery,
    action: Action,
) -> Result<()> {
    let id = &delivery.id;
    if global.json {
        return line(&json!({"id": id, "done": action.past_tense()}).to_string());
    }

    // The retry is already stored, so it is no error if the delivery cannot be read now.
    if action == Action::Retry
        && let Ok(detail) = inspector.delivery(id).await
        && let Some(text) = waiting(&detail)
    {
        note(&text);
        return Ok(());
    }

    if !stdout_is_terminal() {
        note(&format!(
            "{} {}",
            action.past_tense(),
            printable(id.as_str())
        ));
        return Ok(());
    }

    match action {
        Action::Retry => outcome::report(inspector, id, delivery.tries).await,
        Action::Cancel => {
            done(&format!("{} {}", action.past_tense(), route(delivery)));
            Ok(())
        }
    }
}

/// Adds the command that sends a finished delivery again.
fn suggest_replay(delivery: &Delivery, error: &anyhow::Error) -> CommandError {
    let event = event_name(delivery);
    let name = quoted(&printable(&delivery.subscription_name));
    let replay = hooksctl!("replay {event} --subscription {name}").needs(Role::Operator);
    CommandError::rejected(with_commands(
        &error.to_string(),
        &[("send it again", &replay)],
    ))
}

/// Says how to resume the subscription, if that is the problem.
async fn suggest_resume(
    inspector: &Inspector,
    id: &DeliveryId,
    error: anyhow::Error,
) -> anyhow::Error {
    let Ok(detail) = inspector.delivery(id).await else {
        return error;
    };
    let delivery = detail.delivery;
    if delivery.state == DeliveryState::Delivered || !is_stopped(delivery.subscription_state) {
        return error;
    }
    let Ok(subscription) = inspector.subscription(&delivery.subscription_id).await else {
        return error;
    };

    let message = with_commands(&error.to_string(), &[("", &resume(&subscription))]);
    CommandError::rejected(message).into()
}

/// Chooses the one delivery of an event that the action applies to.
///
/// If the event has only one, its state is not checked here, because the inspector's error says
/// more.
fn choose(mut deliveries: Vec<Delivery>, action: Action) -> Result<Delivery> {
    let event = deliveries.first().map(event_name).unwrap_or_default();
    let resend_warning = deliveries.iter().find_map(Delivery::resend_warning);
    if deliveries.len() > 1 {
        deliveries.retain(|delivery| {
            matches!(
                delivery.state,
                DeliveryState::Pending | DeliveryState::Failed
            )
        });
    }

    if deliveries.len() > 1 {
        let hints: Vec<Hint> = deliveries
            .iter()
            .map(|delivery| command_for(action, &event, delivery))
            .collect();
        let commands: Vec<(&str, &Hint)> = hints.iter().map(|hint| ("", hint)).collect();
        let mut text = format!("{event} goes to several subscriptions: choose one");
        if let Some(warning) = deliveries.iter().find_map(Delivery::resend_warning) {
            text += &format!(". {warning}");
        }
        return Err(CommandError::usage(with_commands(&text, &commands)).into());
    }

    deliveries.pop().ok_or_else(|| {
        let replay = hooksctl!("replay {event} --subscription NAME").needs(Role::Operator);
        let mut text = format!("nothing of {event} can be {}", action.past_tense());
        if let Some(warning) = resend_warning {
            text += &format!(". {warning}");
        }
        CommandError::rejected(with_commands(&text, &[("send it again", &replay)])).into()
    })
}

/// Returns the command that applies the action to exactly this delivery of the event.
fn command_for(action: Action, event: &str, delivery: &Delivery) -> Hint {
    let name = quoted(&printable(&delivery.subscription_name));
    hooksctl!("deliveries {} {event} --subscription {name}", action.name()).needs(Role::Operator)
}

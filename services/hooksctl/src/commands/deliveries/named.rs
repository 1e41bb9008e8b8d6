//! Finds the deliveries that a user has named for a retry or a cancellation.

use super::find::{DeliveryLookup, explain_backlog, find};
use crate::client::Inspector;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::output::delivery::event_name;
use crate::output::{Hint, hooksctl, note, printable, quoted, with_commands};
use anyhow::Result;
use hooks_inspector_api::Role;
use hooks_inspector_api::push::Delivery;

/// What to do with a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeliveryAction {
    Retry,
    Cancel,
}

impl DeliveryAction {
    /// The name of the command.
    fn name(self) -> &'static str {
        match self {
            DeliveryAction::Retry => "retry",
            DeliveryAction::Cancel => "cancel",
        }
    }

    fn past_tense(self) -> &'static str {
        match self {
            DeliveryAction::Retry => "retried",
            DeliveryAction::Cancel => "cancelled",
        }
    }
}

/// Collects the errors of a command that names several deliveries, so that one failure doesn't stop
/// the action for the remaining names.
pub struct Failures {
    action: DeliveryAction,
    name_count: usize,
    errors: Vec<anyhow::Error>,
}

impl Failures {
    pub fn new(action: DeliveryAction, names: &[String]) -> Self {
        Self {
            action,
            name_count: names.len(),
            errors: Vec::new(),
        }
    }

    /// Records the error for one name. If the inspector is unreachable, returns the error instead,
    /// because the remaining names would fail too.
    pub fn add(&mut self, name: &str, error: anyhow::Error) -> Result<()> {
        if error.is_exit(Exit::Unreachable) {
            return Err(error);
        }

        if self.name_count > 1 {
            note(&format!("{}: {error:#}", printable(name)));
        }
        self.errors.push(error);
        Ok(())
    }

    /// Returns the command's result. If all names have failed, the first error decides the exit
    /// code. If only some have failed, the exit code is 1.
    pub fn exit(mut self) -> Result<()> {
        let count = self.errors.len();
        if count == 0 {
            return Ok(());
        }
        let first = self.errors.remove(0);
        if self.name_count == 1 {
            return Err(first);
        }
        if count == self.name_count
            && let Some(error) = first.downcast_ref::<CommandError>()
        {
            return Err(CommandError::silent(error.exit).into());
        }

        let verb = self.action.past_tense();
        let message = format!("{count} of {} were not {verb}", self.name_count);
        Err(CommandError::failed(message).into())
    }
}

/// Finds the delivery that `name` refers to. If `name` is an event with several deliveries, the
/// action must apply to exactly one of them.
pub(crate) async fn find_one(
    inspector: &Inspector,
    name: &str,
    subscription: Option<&str>,
    action: DeliveryAction,
) -> Result<Delivery> {
    match find(inspector, name, subscription).await? {
        DeliveryLookup::Deliveries(deliveries) => choose(deliveries, action),
        DeliveryLookup::Backlog(event, subscription) => {
            Err(CommandError::rejected(explain_backlog(&event, &subscription)).into())
        }
    }
}

/// Chooses the one delivery of an event that the action applies to.
///
/// If the event has only one delivery, its state is not checked here, because the retry or the
/// cancellation itself gives a more specific error.
fn choose(mut deliveries: Vec<Delivery>, action: DeliveryAction) -> Result<Delivery> {
    let event = deliveries.first().map(event_name).unwrap_or_default();
    let resend_warning = deliveries.iter().find_map(Delivery::resend_warning);
    if deliveries.len() > 1 {
        deliveries.retain(Delivery::is_actionable);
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
        CommandError::rejected(with_commands(&text, &[("replay it", &replay)])).into()
    })
}

/// Returns the command that applies the action to exactly this delivery of the event.
fn command_for(action: DeliveryAction, event: &str, delivery: &Delivery) -> Hint {
    let name = quoted(&printable(&delivery.subscription_name));
    hooksctl!("deliveries {} {event} --subscription {name}", action.name()).needs(Role::Operator)
}

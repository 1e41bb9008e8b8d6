//! `hooksctl deliveries show`: whether an event arrived, why not, and what happens next.

use super::find::{DeliveryLookup, explain_backlog, find};
use super::list;
use crate::args::Global;
use crate::client::Inspector;
use crate::error::{Exit, ExitExt as _};
use crate::output::delivery::{
    RequestResult, delivery_name, error_headline, event_name, resume, state,
};
use crate::output::fields::{facts, json_line, optional, time};
use crate::output::{
    Column, Paint, Table, hooksctl, labelled_command, line, printable, prose, quoted, took,
};
use anyhow::Result;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::Role;
use hooks_inspector_api::push::{
    Advice, Attempt, Delivery, DeliveryDetail, DeliveryResult, HistoryEntry, LastFailure,
};
use hooks_outgoing::handler_error::without_markup;
use hooks_push_api::SignatureRenewal;

/// Show whether an event arrived, or why not
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Event such as demo/2, its id, or the delivery's id
    delivery: String,
    /// The subscription, if there are several
    #[arg(long, short = 's', value_name = "NAME")]
    subscription: Option<String>,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let deliveries = match find(&inspector, &args.delivery, args.subscription.as_deref()).await? {
        DeliveryLookup::Deliveries(deliveries) => deliveries,
        DeliveryLookup::Backlog(event, subscription) if global.json => {
            return json_line(&serde_json::json!({
                "id": null,
                "source": event.source,
                "sequence": event.sequence,
                "state": DeliveryState::Pending,
                "subscription_id": subscription.id,
                "subscription_name": subscription.settings.name,
                "attempts": 0,
                "attempt_history": [],
            }));
        }
        DeliveryLookup::Backlog(event, subscription) => {
            let explanation = explain_backlog(&event, &subscription);
            return line(&console::strip_ansi_codes(&explanation));
        }
    };

    if deliveries.len() > 1 && !global.json {
        return print_overview(global, &deliveries);
    }

    for delivery in &deliveries {
        let detail = inspector.delivery(&delivery.id).await?;
        if global.json {
            json_line(&detail)?
        } else {
            print(&inspector, &detail, &quoted_arguments(&args)).await?
        }
    }
    Ok(())
}

/// Lists the deliveries of an event, and suggests looking at the first that has not arrived.
fn print_overview(global: &Global, deliveries: &[Delivery]) -> Result<()> {
    list::print(global, deliveries)?;
    line("")?;

    let worst = deliveries
        .iter()
        .find(|delivery| !delivery.is_delivered() && delivery.replaced_by.is_none())
        .unwrap_or(&deliveries[0]);
    let name = quoted(&printable(&worst.subscription_name));
    let command = hooksctl!(
        "deliveries show {} --subscription {name}",
        event_name(worst)
    );
    line(&labelled_command("Details", &command))
}

/// Repeats the user's arguments that name the delivery, for a suggested command.
fn quoted_arguments(args: &Args) -> String {
    let delivery = quoted(&args.delivery);
    match &args.subscription {
        Some(name) => format!("{delivery} --subscription {}", quoted(name)),
        None => delivery,
    }
}

async fn print(inspector: &Inspector, detail: &DeliveryDetail, arguments: &str) -> Result<()> {
    let delivery = &detail.delivery;

    prose(&format!(
        "{}    {}",
        delivery_name(delivery),
        state(Paint::stdout(), delivery)
    ))?;
    match detail.result() {
        DeliveryResult::Delivered
        | DeliveryResult::ReplayCancelled
        | DeliveryResult::Replaced(_) => {}
        DeliveryResult::DeliveredWithExpiredSignature => prose(&printable(&detail.status_message))?,
        DeliveryResult::Cancelled
        | DeliveryResult::Sending
        | DeliveryResult::Waiting
        | DeliveryResult::Failed => {
            prose(&explanation(detail))?;
        }
    }
    if let Some(advice) = detail.advice() {
        line(&command_for(advice, inspector, delivery, arguments).await?)?;
    }

    line("")?;
    print_attempts(detail)?;
    if let Some(last) = detail.last_attempt() {
        print_response(last)?;
    }

    if detail.lacks_response() {
        offer_recording(inspector, detail).await?;
    }

    let last_url = detail.attempt_history.last().map(|last| last.url.as_str());
    facts(&[
        ("Event", describe_event(inspector, delivery).await),
        ("Sent to", optional(last_url)),
        ("Id", printable(delivery.id.as_str())),
    ])
}

/// Prints the command that turns on the recording of responses, unless it is already on.
async fn offer_recording(inspector: &Inspector, detail: &DeliveryDetail) -> Result<()> {
    let delivery = &detail.delivery;
    let subscription = inspector.subscription(&delivery.subscription_id).await?;
    if subscription.records_errors(detail.record_error_responses) {
        return Ok(());
    }

    let name = quoted(&printable(&delivery.subscription_name));
    let record =
        hooksctl!("subscriptions update {name} --recorded-response-bytes 1024").needs(Role::Admin);
    line(&labelled_command(
        "Record its responses from now on",
        &record,
    ))?;
    line("")
}

/// Returns the command that follows the advice, with its label.
async fn command_for(
    advice: Advice<'_>,
    inspector: &Inspector,
    delivery: &Delivery,
    arguments: &str,
) -> Result<String> {
    let retry = hooksctl!("deliveries retry {arguments}").needs(Role::Operator);

    let (label, command) = match advice {
        Advice::SeeReplacement(sequence) => {
            let source = printable(&delivery.source);
            let name = quoted(&printable(&delivery.subscription_name));
            let show = hooksctl!("deliveries show {source}/{sequence} --subscription {name}");
            ("See the newer event", show)
        }
        Advice::Resume => {
            let subscription = inspector.subscription(&delivery.subscription_id).await?;
            ("Resume it", resume(&subscription))
        }
        Advice::SeeBlocker(id) => {
            let show = hooksctl!("deliveries show {}", printable(id.as_str()));
            ("See what blocks it", show)
        }
        Advice::RetryNow => ("Retry it now", retry),
        Advice::Retry => ("Retry it", retry),
    };
    Ok(labelled_command(label, &command))
}

/// Says why the event has not arrived, and what happens next.
fn explanation(detail: &DeliveryDetail) -> String {
    let reason = match detail.last_failure() {
        Some(LastFailure::NotSent(reason)) => {
            let reason = printable(reason.trim_end_matches('.'));
            format!("No request was sent: {reason}.")
        }
        Some(LastFailure::Attempt(last)) => RequestResult::from(last).sentence(&last.url),
        None => String::new(),
    };

    format!("{reason} {}", printable(&detail.status_message))
        .trim()
        .to_owned()
}

fn print_attempts(detail: &DeliveryDetail) -> Result<()> {
    let columns = [
        Column::left(""),
        Column::left("Attempt"),
        Column::left("Time").at_least(9),
        Column::left("Result").at_least(19).at_most(80),
        Column::right("Duration"),
    ];

    let mut rows: Vec<Vec<String>> = detail.history().into_iter().map(cells).collect();
    if let Some(at) = detail.planned_at {
        let next = detail.delivery.history_length() + 1;
        rows.push(vec![
            String::new(),
            next.to_string(),
            time(at),
            "planned".to_owned(),
        ]);
    }

    Table::new(&columns).print(&rows)?;
    if rows.is_empty() { Ok(()) } else { line("") }
}

fn cells((number, entry): (i32, HistoryEntry<'_>)) -> Vec<String> {
    let attempt = match entry {
        HistoryEntry::Sent(attempt) => attempt,
        HistoryEntry::Unsent(unsent) => {
            let result = format!("not sent: {}", printable(&unsent.reason));
            return vec![String::new(), number.to_string(), time(unsent.at), result];
        }
    };

    let late = if attempt.late { " (late)" } else { "" };
    let signature = match attempt.signature {
        Some(SignatureRenewal::Renewed) => " (signature renewed)",
        Some(SignatureRenewal::SecretMissing) => " (old signature: secret missing)",
        Some(SignatureRenewal::SecretUnreadable) => " (old signature: secret unreadable)",
        Some(SignatureRenewal::SecretRevoked) => " (old signature: secret revoked)",
        None => "",
    };

    vec![
        String::new(),
        number.to_string(),
        time(attempt.started_at),
        format!("{}{late}{signature}", RequestResult::from(attempt)),
        took(attempt.duration_ms),
    ]
}

/// Prints a recorded response, with an error's headline first. The terminal wraps its long lines.
fn print_response(attempt: &Attempt) -> Result<()> {
    let Some(response) = &attempt.response else {
        return Ok(());
    };
    let text = without_markup(&response.0);
    if text.is_empty() {
        return Ok(());
    }

    let words: Vec<&str> = text.split_whitespace().collect();
    line("Last response:")?;
    if let Some(headline) = error_headline(attempt)
        && !words.join(" ").starts_with(&headline)
    {
        line(&format!("  {}", printable(&headline)))?;
    }
    for response_line in text.lines() {
        // Stack traces indent with tabs, which `printable` would escape.
        line(&format!(
            "  {}",
            printable(&response_line.replace('\t', "    "))
        ))?;
    }
    line("")
}

/// Says what type the event has and when it was received. Retention may have deleted the event.
async fn describe_event(inspector: &Inspector, delivery: &Delivery) -> String {
    let event_type = match inspector
        .event_detail(&delivery.source, delivery.sequence)
        .await
    {
        Ok(event) => printable(event.event_type.as_deref().unwrap_or("no type")),
        Err(error) if error.is_exit(Exit::NotFound) => "deleted".to_owned(),
        Err(_) => "type unknown".to_owned(),
    };
    format!("{event_type}, received {}", time(delivery.received_at))
}

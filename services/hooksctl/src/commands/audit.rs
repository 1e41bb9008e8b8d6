//! `hooksctl audit`: the audit log, through the inspector's API.

use crate::args::Global;
use crate::args::list_options::ListOptions;
use crate::args::period::PeriodBounds;
use crate::output::fields::{List, facts, json_line, optional, time};
use crate::output::{Colour, Column, Mark, Paint, is_unicode, note, printable, raw};
use anyhow::Result;
use hooks_inspector_api::audit::{
    AuditEvent, AuditExportQuery, AuditOutcome, AuditQuery, ExportFormat,
};
use serde_json::Value;

/// Read the audit log
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    List(Args),
    /// Show an entry with all its details
    ///
    /// Talks to the inspector.
    Show {
        /// Id of the entry (see `audit list`)
        id: i64,
    },
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::List(args) => list(global, args).await,
        Command::Show { id } => show(global, id).await,
    }
}

async fn show(global: &Global, id: i64) -> Result<()> {
    let entry = global.inspector()?.audit_entry(id).await?;
    if global.json {
        return json_line(&entry);
    }

    facts(&[
        ("Id", printable(&entry.id)),
        ("Time", time(entry.at)),
        ("User", printable(&entry.actor)),
        ("Address", optional(entry.address.as_deref())),
        ("Request", optional(entry.request_id.as_deref())),
        ("Action", printable(&entry.action)),
        ("Result", entry.outcome.to_string()),
        (
            "Target",
            printable(format!("{} {}", entry.target_type, entry.target_id).trim()),
        ),
        ("Affected", entry.affected.to_string()),
        (
            "Details",
            optional(entry.metadata.as_ref().map(in_words).as_deref()),
        ),
    ])
}

/// List entries, newest first
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Email address, `token NAME`, or id
    #[arg(long, value_name = "ACTOR")]
    actor: Option<String>,
    /// Such as source.update, or source. for all of them
    #[arg(long, value_name = "ACTION")]
    action: Option<String>,
    /// TYPE:ID, or id of a subscription or delivery
    #[arg(long, value_name = "TARGET")]
    target: Option<String>,
    /// done or rejected
    #[arg(long)]
    outcome: Option<AuditOutcome>,
    #[command(flatten)]
    listing: ListOptions,
    /// Print all matching entries as csv or jsonl
    #[arg(long, value_name = "FORMAT", conflicts_with = "limit")]
    export: Option<ExportFormat>,
}

async fn list(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let Args {
        actor,
        action,
        target,
        outcome,
        listing,
        export,
    } = args;
    let PeriodBounds { from, until } = listing.period.bounds()?;

    if export.is_some() {
        let query = AuditExportQuery {
            actor,
            action,
            target,
            outcome,
            from,
            until,
            format: export,
        };
        return inspector.export_audit(&query, raw).await;
    }

    let query = AuditQuery {
        actor,
        action,
        target,
        outcome,
        from,
        until,
        limit: Some(listing.page_size()),
        cursor: None,
    };
    let limit = listing.limit as usize;
    let (events, has_more) = inspector.audit(&query)?.take(limit).await?;

    if events.is_empty() && !global.json {
        note("No audit entries match.");
    }
    List::new(global.json, &COLUMNS).print(&events, cells)?;
    if has_more {
        note("There are more. Show them with --limit or --export.");
    }
    Ok(())
}

const COLUMNS: [Column; 7] = [
    Column::right("Id"),
    Column::left("Time"),
    Column::left("User"),
    Column::left("Action").at_least(20),
    Column::left("Result"),
    Column::left("Target"),
    Column::left("Details"),
];

fn cells(event: &AuditEvent) -> Vec<String> {
    let paint = Paint::stdout();
    let mark = match event.outcome {
        AuditOutcome::Done => Mark::Good,
        AuditOutcome::Rejected => Mark::Bad,
    };

    // The details are free-form JSON, whose fields depend on the action.
    let details = event.metadata.as_ref();
    let target = details
        .and_then(|details| details.get("name")?.as_str())
        .unwrap_or(&event.target_id);

    vec![
        printable(&event.id),
        paint.paint(Colour::Faint, &time(event.at)),
        printable(&event.actor),
        paint.paint(Colour::Strong, &action_in_words(&printable(&event.action))),
        mark.painted(paint, is_unicode()),
        printable(target),
        details
            .map(|details| printable(&in_words(details)))
            .unwrap_or_default(),
    ]
}

/// Renders JSON without its punctuation: `name: shop, scopes: demo github`.
fn in_words(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) if items.is_empty() => "none".to_owned(),
        Value::Array(items) => items.iter().map(in_words).collect::<Vec<_>>().join(" "),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| match value {
                Value::Object(_) => format!("{name}: ({})", in_words(value)),
                _ => format!("{name}: {}", in_words(value)),
            });
            fields.collect::<Vec<_>>().join(", ")
        }
        Value::Null => "none".to_owned(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// Turns an action such as `token.create` into plain words: `token create`.
fn action_in_words(name: &str) -> String {
    name.replace(['.', '_'], " ")
}

//! `hooksctl sources`: the sources, their configuration, and the secrets that providers send.

mod captured;
mod change;
mod check;
mod explain;
mod recover;
mod report;
mod settings;

use crate::args::Global;
use crate::output::fields::{List, facts, json_line, optional, time};
use crate::output::problems::{Adviser, ProblemsBySubject, WithProblems};
use crate::output::wording::describe_remaining_subscriptions;
use crate::output::{Colour, Column, Paint, hooksctl, note, printable, role};
use anyhow::Result;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::problems::{ProblemQuery, Severity};
use hooks_inspector_api::sources::{ManagedBy, Source, SourceStatus};

/// Add and check sources, explain rejected requests
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    Add(change::AddArgs),
    /// List sources with their status and newest event
    ///
    /// Talks to the inspector.
    List,
    /// Show the status, URL and settings of a source
    ///
    /// Talks to the inspector.
    Show {
        /// Source
        name: String,
    },
    Update(change::UpdateArgs),
    SetSecret(change::SetSecretArgs),
    Rm(change::RemoveArgs),
    Check(check::CheckArgs),
    Recover(recover::RecoverArgs),
    Explain(explain::Args),
    /// Print the secret that the provider sent; it is shown only once
    ///
    /// Some providers, such as Notion, want it pasted back. Needs the HOOKS_SECRET_KEYS of ingest.
    /// The audit log records this.
    ///
    /// Talks to the database.
    ShowSecret(captured::SourceArg),
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::List => list(global).await,
        Command::Show { name } => show(global, &name).await,
        Command::Add(args) => change::add(global, args).await,
        Command::Update(args) => change::update(global, args).await,
        Command::SetSecret(args) => change::set_secret(global, args).await,
        Command::Rm(args) => change::remove(global, args).await,
        Command::Check(args) => check::run(global, &args).await,
        Command::Recover(args) => recover::run(global, &args).await,
        Command::Explain(args) => explain::run(global, args).await,
        Command::ShowSecret(args) => captured::show(global, &args).await,
    }
}

async fn list(global: &Global) -> Result<()> {
    let inspector = global.inspector()?;
    let sources = inspector.sources().await?;
    let health =
        ProblemsBySubject::group_and_warn(inspector.problems(&ProblemQuery::default()).await);

    let rows: Vec<_> = sources
        .iter()
        .map(|source| health.of_source(&source.name, source))
        .collect();
    List::new(global.json, &COLUMNS).print(&rows, cells)?;

    if sources.is_empty() && !global.json {
        if role::may_be_admin() {
            let add = hooksctl!("sources add NAME --verifier PRESET");
            note(&format!("No sources yet. Add one with `{add}`."));
        } else {
            note("You do not have access to any source yet. Ask an administrator.");
        }
    }
    Ok(())
}

async fn show(global: &Global, name: &str) -> Result<()> {
    let inspector = global.inspector()?;
    let source = inspector.source(name).await?;

    let query = ProblemQuery {
        source: Some(name.to_owned()),
        subscription: None,
    };
    let health = ProblemsBySubject::group_and_warn(inspector.problems(&query).await);
    let checked = health.of_source(name, &source);
    if global.json {
        return json_line(&checked);
    }

    let name = printable(&source.name);
    let status = match checked.most_urgent() {
        Some(_) => status(&checked),
        None => format!("{} {}", status(&checked), remark(&source)),
    };
    let old_secret_until = source.previous_secret_expires_at.map(time);
    let last_event = source
        .last_received_at
        .map(|at| format!("{name}/{}, {}", source.last_sequence, time(at)));
    let settings: Vec<_> = source
        .settings
        .iter()
        .flat_map(|settings| settings.to_members())
        .map(|(key, value)| format!("{key}={value}"))
        .collect();

    facts(&[
        ("Name", name),
        ("Status", status.trim_end().to_owned()),
        ("URL", optional(source.url.as_deref())),
        ("Managed by", managed_by(&source)),
        ("Verifier", optional(source.verifier.as_deref())),
        (
            "Retention",
            printable(source.retention.as_deref().unwrap_or_default()),
        ),
        ("Settings", printable(&settings.join(" "))),
        ("Old secret until", old_secret_until.unwrap_or_default()),
        (
            "Last event",
            last_event.unwrap_or_else(|| "none".to_owned()),
        ),
        ("Subscriptions", source.subscriptions.to_string()),
        ("Listeners", source.listeners.to_string()),
    ])?;

    let mut adviser = Adviser::default();
    for problem in checked.problems.unwrap_or_default() {
        adviser.explain(problem, None)?;
    }
    Ok(())
}

const COLUMNS: [Column; 7] = [
    Column::left("Name"),
    Column::left("Status"),
    Column::left("Managed by"),
    Column::left("Last event"),
    Column::left("Received"),
    Column::right("Listeners"),
    Column::left(""),
];

fn cells(row: &WithProblems<'_, Source>) -> Vec<String> {
    let source = row.subject;
    let paint = Paint::stdout();
    let name = printable(&source.name);
    let received_at = source.last_received_at.map(time);
    let last_event = match source.last_sequence {
        0 => String::new(),
        number => format!("{name}/{number}"),
    };
    let explanation = match row.most_urgent() {
        Some(problem) => printable(&problem.message),
        None => remark(source),
    };

    vec![
        paint.paint(Colour::Strong, &name),
        status(row),
        managed_by(source),
        paint.paint(Colour::Faint, &last_event),
        paint.paint(Colour::Faint, received_at.as_deref().unwrap_or("never")),
        source.listeners.to_string(),
        paint.paint(Colour::Warning, &explanation),
    ]
}

/// Returns the label of the source's most urgent problem, or else its stored state.
fn status(row: &WithProblems<'_, Source>) -> String {
    if let Some(problem) = row.most_urgent() {
        let colour = match problem.severity {
            Severity::Error => Colour::Bad,
            Severity::Warning => Colour::Warning,
            Severity::Notice => Colour::Faint,
        };
        return Paint::stdout().paint(colour, &printable(&problem.label.to_lowercase()));
    }

    let source = row.subject;
    let (colour, status) = match source.status {
        SourceStatus::Active if source.paused => (Colour::Faint, "paused"),
        SourceStatus::Active if row.problems.is_none() => (Colour::Faint, "active?"),
        SourceStatus::Active => (Colour::Good, "active"),
        SourceStatus::NeedsSecret => (Colour::Warning, "needs a secret"),
        SourceStatus::Invalid => (Colour::Bad, "invalid"),
        SourceStatus::Deleted => (Colour::Faint, "deleted"),
    };

    Paint::stdout().paint(colour, status)
}

fn managed_by(source: &Source) -> String {
    if source.name == SYSTEM_SOURCE {
        "built in".to_owned()
    } else {
        source.managed_by.to_string()
    }
}

/// Returns a remark on the status of a source for which the inspector lists no problem, such as
/// "(not in hooks.yaml)". The remark is usually empty.
fn remark(source: &Source) -> String {
    if let Some(verdict) = &source.rejecting {
        return format!("rejecting: {}", printable(verdict).replace('_', " "));
    }

    if source.overrides_managed {
        return "(overrides a managed source)".to_owned();
    }
    if let Some(reason) = &source.status_reason {
        return printable(reason);
    }
    if source.status != SourceStatus::Deleted {
        return String::new();
    }

    match (source.managed_by, source.subscriptions) {
        (ManagedBy::File, 0) => "(not in hooks.yaml)".to_owned(),
        (ManagedBy::File, count) => format!(
            "(not in hooks.yaml, but {})",
            describe_remaining_subscriptions(count)
        ),
        (ManagedBy::Api, 0) => String::new(),
        (ManagedBy::Api, count) => format!("({})", describe_remaining_subscriptions(count)),
    }
}

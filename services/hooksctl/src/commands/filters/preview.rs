//! `hooksctl filters try`: what a filter does with stored events.

use crate::args::Global;
use crate::output::fields::json_line;
use crate::output::{counted, cut_line, line, note, printable};
use anyhow::Result;
use hooks_filter::Filter;
use hooks_inspector_api::push::{ExampleEvent, FilterPreviewQuery};

/// Show which of the last events match a filter
///
/// Also shows the conditions that excluded the others, with the newest events of each.
///
/// Talks to: the inspector.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Source of the events
    source: String,
    /// Filter, such as 'type=push amount>=1000', or JSON
    #[arg(long = "where", value_name = "FILTER")]
    filter: Filter,
    /// How many events to check, up to 1000
    #[arg(
        long,
        short = 'n',
        default_value_t = 500,
        value_parser = clap::value_parser!(i64).range(1..=1000)
    )]
    #[arg(value_name = "N")]
    limit: i64,
    /// Only print the filter as JSON
    #[arg(long)]
    print_where: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if args.print_where {
        return line(args.filter.as_str());
    }

    let query = FilterPreviewQuery {
        filter: Some(args.filter.as_written().to_owned()),
        last: Some(args.limit),
    };
    let preview = global
        .inspector()?
        .preview_filter(&args.source, &query)
        .await?;
    if global.json {
        return json_line(&preview);
    }

    let checked = counted(preview.checked, "event");
    let newest = examples(&args.source, &preview.examples);
    line(&format!(
        "{} of the last {checked} match{newest}",
        preview.matching
    ))?;

    for excluded in &preview.excluded {
        let by = if excluded.unreadable {
            ", because"
        } else {
            " by"
        };
        let condition = printable(&excluded.condition);
        let newest = examples(&args.source, &excluded.examples);
        cut_line(&format!(
            "{} excluded{by} {condition}{newest}",
            excluded.events
        ))?;
    }

    if let Some(hint) = &preview.hint {
        note(&printable(hint));
    }
    Ok(())
}

/// Formats example events as the end of a line, such as `: demo/7, demo/5`.
fn examples(source: &str, events: &[ExampleEvent]) -> String {
    let names: Vec<String> = events
        .iter()
        .map(|event| format!("{}/{}", printable(source), event.sequence))
        .collect();
    if names.is_empty() {
        String::new()
    } else {
        format!(": {}", names.join(", "))
    }
}

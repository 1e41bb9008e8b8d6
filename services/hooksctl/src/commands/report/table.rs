//! Prints the totals of a report as tables.

use crate::output::{Column, Table, duration, grouped, line, note, printable};
use anyhow::Result;
use hooks_inspector_api::report::{Balance, EventOutcome, Grouping, Line, Report};

/// Prints the balances. Unless one subscription was chosen, the counts of the sources come first.
pub fn print(report: &Report, is_one_subscription: bool) -> Result<()> {
    let has_subscriptions = report.subscriptions().next().is_some();
    if report.sources.is_empty() {
        note("There are no sources that you may see.");
        return Ok(());
    }

    if !is_one_subscription {
        print_sources(report)?;
    }
    if !is_one_subscription && has_subscriptions {
        line("")?;
    }
    if has_subscriptions {
        print_balances(report, is_one_subscription)?;
    }
    Ok(())
}

fn print_sources(report: &Report) -> Result<()> {
    let mut labels = report.columns(&[Grouping::Source]);
    labels.retain(|column| *column != Grouping::Subscription);

    let sources = report.sources.iter();
    let groups = sources.clone().flat_map(|source| source.group_lines());
    let lines = arrange(groups, sources.map(|source| source.total_line()), &labels);

    let mut columns = label_columns(&labels);
    columns.push(Column::right("Received"));
    let rows = lines.iter().map(|line| leading_cells(line, &labels));
    Table::new(&columns).print_whole(&Vec::from_iter(rows))
}

fn print_balances(report: &Report, is_one_subscription: bool) -> Result<()> {
    let labels = match (is_one_subscription, report.has_groups()) {
        (true, true) => report.columns(&[]),
        (true, false) => report.columns(&[Grouping::Subscription]),
        (false, true) => report.columns(&[Grouping::Subscription]),
        (false, false) => report.columns(&[Grouping::Subscription, Grouping::Source]),
    };
    let groups = (report.subscriptions()).flat_map(|(source, one)| one.group_lines(source));
    let totals = (report.subscriptions()).map(|(source, one)| one.total_line(source));
    let lines = arrange(groups, totals, &labels);

    let occurs = |outcome| {
        report
            .subscriptions()
            .any(|(_, one)| one.total.count(outcome) > 0)
    };
    let mut outcomes = Vec::from(EventOutcome::ALL);
    outcomes.retain(|&outcome| outcome.is_usual() || occurs(outcome));

    // A narrow terminal loses the columns that have only zeros, so that each row still adds up.
    let (mut table, mut rows) = balance_table(&lines, &labels, &outcomes);
    if !table.fits(&rows) {
        outcomes.retain(|&outcome| occurs(outcome));
        (table, rows) = balance_table(&lines, &labels, &outcomes);
    }
    table.print_whole(&rows)
}

/// Sorts the lines of the groups, and puts the totals below them.
fn arrange<'a>(
    groups: impl Iterator<Item = Line<'a>>,
    totals: impl Iterator<Item = Line<'a>>,
    labels: &[Grouping],
) -> Vec<Line<'a>> {
    let [mut groups, mut totals] = [Vec::from_iter(groups), Vec::from_iter(totals)];
    Line::sort(&mut groups, labels);
    Line::sort(&mut totals, labels);
    [groups, totals].concat()
}

fn balance_table(
    lines: &[Line<'_>],
    labels: &[Grouping],
    outcomes: &[EventOutcome],
) -> (Table, Vec<Vec<String>>) {
    let mut columns = label_columns(labels);
    columns.push(Column::right("Received"));
    columns.extend(
        outcomes
            .iter()
            .map(|outcome| Column::right(outcome.title())),
    );
    columns.extend([Column::right("Delay p50"), Column::right("p95").at_least(6)]);

    let rows = lines.iter().map(|line| {
        let mut cells = leading_cells(line, labels);
        if let Some((_, balance)) = line.subscription {
            cells.extend(balance_cells(balance, outcomes));
        }
        cells
    });
    (Table::new(&columns), rows.collect())
}

fn label_columns(labels: &[Grouping]) -> Vec<Column> {
    let column = |label: &Grouping| Column::left(label.title()).at_most(48);
    labels.iter().map(column).collect()
}

/// The labels of a line, and its number of events.
fn leading_cells(line: &Line<'_>, labels: &[Grouping]) -> Vec<String> {
    let first_split = labels.iter().find(|label| label.splits_events());

    let cells = labels
        .iter()
        .map(|label| match (line.label(*label), line.group) {
            (Some(text), _) => printable(text),
            (None, Some(_)) => "(no type)".to_owned(),
            (None, None) if Some(label) == first_split => "Total".to_owned(),
            (None, None) => String::new(),
        });
    cells.chain([grouped(line.received)]).collect()
}

fn balance_cells(balance: &Balance, outcomes: &[EventOutcome]) -> Vec<String> {
    let counts = outcomes
        .iter()
        .map(|&outcome| grouped(balance.count(outcome)));
    let delays = [balance.delay_p50_seconds, balance.delay_p95_seconds];
    counts.chain(delays.map(delay)).collect()
}

/// Delays are whole milliseconds, so 0 means less than one.
pub fn delay(seconds: Option<f64>) -> String {
    let text = seconds.map(|seconds| duration(seconds.max(f64::MIN_POSITIVE)));
    text.unwrap_or_default()
}

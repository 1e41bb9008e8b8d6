//! Prints the events of a report, one page after the other.

use super::table::delay;
use super::{Format, remarks};
use crate::client::Inspector;
use crate::output::fields::{List, optional, time};
use crate::output::{Column, Screen, counted, local_time, note, printable, raw};
use anyhow::{Context as _, Result};
use hooks_input::moment::Zone;
use hooks_inspector_api::report::{
    CommaList, EventSheet, MAX_PAGE_ROWS, ReportQuery, ReportedEvent,
};
use std::collections::BTreeSet;

pub async fn print(inspector: &Inspector, mut query: ReportQuery, format: Format) -> Result<()> {
    query.events = Some(true);
    query.limit = Some(MAX_PAGE_ROWS);
    let mut printer = Printer::new(&query, format);

    let screen = Screen::showing("reading events".to_owned());
    let (mut page, mut next) = inspector.reported_events(&query).await?;
    if format == Format::Csv {
        screen.suspend(|| raw(&printer.sheet.head()))?;
    }

    let mut unjudged = page.unreadable.clone();
    while let Some(query) = next {
        // The inspector reads the next page while this one is printed.
        let inspector = inspector.clone();
        let reading = tokio::spawn(async move { inspector.reported_events(&query).await });

        screen.suspend(|| printer.print(&page.items))?;
        if let Some(at) = page.searched_to {
            let rows = counted(printer.rows, "row");
            screen.status(format!("read to {}: {rows}", local_time(at.0)));
        }
        (page, next) = reading.await?.context("the list is incomplete")?;
        unjudged.extend(page.unreadable.clone());
    }
    drop(screen);
    printer.print(&page.items)?;

    printer.remark();
    crate::output::note_unjudged(&unjudged);
    let marks = page.deleted_before.iter();
    remarks::print_retention(marks.map(|(source, at)| (source.as_str(), *at)).collect());
    Ok(())
}

struct Printer {
    format: Format,
    sheet: EventSheet,
    list: List,
    shows_subscription: bool,
    /// How many rows it has printed.
    rows: i64,
    /// The requested fields that none of them has had.
    missing_fields: BTreeSet<String>,
}

impl Printer {
    fn new(query: &ReportQuery, format: Format) -> Self {
        let fields = CommaList::values(query.fields.as_ref()).to_vec();
        let shows_subscription = query.subscription.is_none();

        // Titles live as long as the program.
        let titles = fields.iter().map(|name| &*printable(name).leak());
        let mut columns = vec![Column::left("Event").never_cut_below(32)];
        columns.extend(titles.map(Column::left));
        columns.extend(shows_subscription.then_some(Column::left("Subscription")));
        columns.extend([
            Column::left("Outcome").never_cut_below(14),
            Column::left("Received"),
            Column::right("Delay"),
            Column::right("Attempts"),
            Column::left("First failure"),
            Column::left("Type"),
            Column::left("Arrived"),
            Column::left("Provider's id"),
        ]);

        Self {
            format,
            list: List::new(format == Format::Json, &columns),
            shows_subscription,
            rows: 0,
            missing_fields: fields.iter().cloned().collect(),
            sheet: EventSheet {
                fields,
                zone: Zone::system(),
            },
        }
    }

    fn print(&mut self, events: &[ReportedEvent]) -> Result<()> {
        self.rows += events.len() as i64;
        let is_missing = |name: &String| !events.iter().any(|one| one.fields.contains_key(name));
        self.missing_fields.retain(is_missing);

        if self.format == Format::Csv {
            return raw(&self.sheet.lines(events));
        }
        let cells = |event: &_| cells(event, &self.sheet.fields, self.shows_subscription);
        self.list.print(events, cells)
    }

    /// Points out an empty list and empty columns, which may be due to a typing mistake.
    fn remark(&self) {
        if self.rows == 0 {
            note("No events match.");
            return;
        }
        for name in &self.missing_fields {
            note(&format!(
                "None of these events has a text, a number or a boolean at `{}`.",
                printable(name)
            ));
        }
    }
}

fn cells(event: &ReportedEvent, fields: &[String], shows_subscription: bool) -> Vec<String> {
    let values = fields.iter().map(|name| event.fields.get(name));
    let outcome = event.outcome.map(|outcome| outcome.title());
    let first_failure = event.first_failure.as_deref();

    let mut cells = vec![printable(&event.name())];
    cells.extend(values.map(|value| optional(value.map(String::as_str))));
    cells.extend(shows_subscription.then(|| optional(event.subscription.as_deref())));
    cells.extend([
        outcome.unwrap_or_default().to_owned(),
        time(event.received_at),
        delay(event.delay_seconds()),
        event.attempts.to_string(),
        optional(first_failure).replace('_', " "),
        optional(event.event_type.as_deref()),
        event.delivered_at.map(time).unwrap_or_default(),
        printable(&event.provider_id),
    ]);
    cells
}

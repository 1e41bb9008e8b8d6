//! `hooksctl admin check-bodies`: compares every stored body with the hash that ingest stored.

use crate::args::Global;
use crate::database;
use crate::database::store;
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::fields::json_line;
use crate::output::{Screen, line};
use anyhow::{Context, Result};
use hooks_postgres::{Connection, ConnectionOptions, FromRow, query};
use serde::Serialize;
use time::Date;

/// Compare every stored body with its hash
///
/// Exits with 1 if one differs.
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only this source
    #[arg(long, value_name = "SOURCE")]
    source: Option<String>,
    /// Number of events per query
    #[arg(long, default_value = "500", value_parser = clap::value_parser!(i64).range(1..=10_000))]
    page: i64,
}

/// The number of events that a source has stored on one day.
#[derive(FromRow)]
struct SourceDay {
    source: String,
    day: Date,
    events: i64,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    unless_interrupted(check(global, args)).await
}

async fn check(global: &Global, args: Args) -> Result<()> {
    let options = ConnectionOptions::without_limits("hooksctl admin check-bodies");
    let connection = database::connect_checked(options).await?;

    let days = stored_days(&connection, args.source.as_deref()).await?;
    let total: i64 = days.iter().map(|day| day.events).sum();
    let screen = Screen::with_progress(global.json, total.unsigned_abs());

    let mut totals = Totals::default();
    for day in &days {
        check_day(&connection, day, args.page, &screen, &mut totals).await?;
    }
    screen.clear();

    if global.json {
        json_line(&totals)?;
    } else {
        line(&format!(
            "{} bodies checked, {} differ from their hash",
            totals.checked, totals.mismatches
        ))?;
    }

    if totals.mismatches > 0 {
        let message =
            "stored bodies have changed: restore them from a backup, and look for a failing disk";
        return Err(CommandError::failed(message).into());
    }
    Ok(())
}

#[derive(Debug, Default, Serialize)]
struct Totals {
    checked: u64,
    mismatches: u64,
}

async fn stored_days(connection: &Connection, source: Option<&str>) -> Result<Vec<SourceDay>> {
    let mut days: Vec<SourceDay> = connection
        .list(query!(store::DAYS))
        .await
        .map_err(database::statement_error)?;

    if let Some(source) = source {
        days.retain(|day| day.source == source);
    }
    Ok(days)
}

async fn check_day(
    connection: &Connection,
    day: &SourceDay,
    page: i64,
    screen: &Screen,
    totals: &mut Totals,
) -> Result<()> {
    let next_day = day.day.next_day().context("the last day of the calendar")?;
    let day_start = day.day.midnight().assume_utc();
    let day_end = next_day.midnight().assume_utc();
    screen.status(format!("{} {}", day.source, day.day));

    let mut after = 0i64;
    loop {
        let rows = connection
            .rows(query!(store::HASHES {
                source: day.source,
                after,
                day_start,
                day_end,
                limit: page
            }))
            .await
            .map_err(database::statement_error)?;
        for row in &rows {
            after = row.get("sequence");
            totals.checked += 1;

            let stored: &str = row.get("stored");
            let recomputed: &str = row.get("found");
            if stored != recomputed {
                totals.mismatches += 1;
                let mismatch = Mismatch {
                    source: &day.source,
                    sequence: after,
                    stored,
                    recomputed,
                };
                print_mismatch(screen, &mismatch)?;
            }
        }

        screen.advance(rows.len() as u64);
        if (rows.len() as i64) < page {
            return Ok(());
        }
    }
}

/// An event whose body does not have its stored hash.
#[derive(Serialize)]
struct Mismatch<'a> {
    source: &'a str,
    sequence: i64,
    stored: &'a str,
    recomputed: &'a str,
}

fn print_mismatch(screen: &Screen, mismatch: &Mismatch<'_>) -> Result<()> {
    if screen.json {
        return screen.line(&serde_json::to_string(mismatch)?);
    }

    let Mismatch {
        source,
        sequence,
        stored,
        recomputed,
    } = mismatch;
    screen.line(&format!(
        "mismatch source={source} sequence={sequence} stored={stored} recomputed={recomputed}"
    ))
}

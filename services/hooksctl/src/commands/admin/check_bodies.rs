//! `hooksctl admin check-bodies`: compares every stored body with the hash that ingest stored.

use crate::args::Global;
use crate::database;
use crate::database::store;
use crate::error::CommandError;
use crate::interrupt::unless_interrupted;
use crate::output::fields::json_line;
use crate::output::{Screen, line};
use anyhow::{Context, Result};
use hooks_core::db::{Connection, ConnectionOptions, FromRow};
use serde::Serialize;
use time::{Date, OffsetDateTime, UtcOffset};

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

/// One day of a source.
#[derive(FromRow)]
struct Day {
    source: String,
    day: Date,
    events: i64,
}

pub async fn run(global: &Global, args: Args) -> Result<()> {
    unless_interrupted(check(global, args)).await
}

async fn check(global: &Global, args: Args) -> Result<()> {
    let connection =
        database::connect(ConnectionOptions::unhurried("hooksctl admin check-bodies")).await?;
    database::expect_schema(&connection).await?;
    let days = days(&connection, args.source.as_deref()).await?;
    let total: i64 = days.iter().map(|day| day.events).sum();
    let screen = Screen::with_progress(global.json, total.unsigned_abs());
    let mut count = Count::default();
    for day in &days {
        check_day(&connection, day, args.page, &screen, &mut count).await?;
    }
    screen.clear();
    if global.json {
        json_line(&count)?;
    } else {
        line(&format!(
            "{} bodies checked, {} differ from their hash",
            count.checked, count.mismatches
        ))?;
    }
    match count.mismatches {
        0 => Ok(()),
        _ => Err(CommandError::failed(
            "stored bodies have changed: restore them from a backup, and look for a failing disk",
        )
        .into()),
    }
}

#[derive(Debug, Default, Serialize)]
struct Count {
    checked: u64,
    mismatches: u64,
}

async fn days(connection: &Connection, source: Option<&str>) -> Result<Vec<Day>> {
    let days: Vec<Day> = connection
        .list(store::DAYS, &[])
        .await
        .map_err(database::failed)?;
    Ok(days
        .into_iter()
        .filter(|day| source.is_none_or(|source| day.source == source))
        .collect())
}

async fn check_day(
    connection: &Connection,
    day: &Day,
    page: i64,
    screen: &Screen,
    count: &mut Count,
) -> Result<()> {
    let (from, to) = bounds(day.day)?;
    screen.status(format!("{} {}", day.source, day.day));
    let mut after = 0i64;
    loop {
        let rows = connection
            .rows(store::HASHES, &[&day.source, &after, &from, &to, &page])
            .await
            .map_err(database::failed)?;
        for row in &rows {
            after = row.get("sequence");
            count.checked += 1;
            let (stored, recomputed): (&str, &str) = (row.get("stored"), row.get("found"));
            if stored != recomputed {
                count.mismatches += 1;
                report(
                    screen,
                    &Mismatch {
                        source: &day.source,
                        sequence: after,
                        stored,
                        recomputed,
                    },
                )?;
            }
        }
        screen.advance(rows.len() as u64);
        if (rows.len() as i64) < page {
            return Ok(());
        }
    }
}

fn bounds(day: Date) -> Result<(OffsetDateTime, OffsetDateTime)> {
    let next = day.next_day().context("the last day of the calendar")?;
    Ok((
        day.midnight().assume_offset(UtcOffset::UTC),
        next.midnight().assume_offset(UtcOffset::UTC),
    ))
}

/// An event whose body does not have its stored hash.
#[derive(Serialize)]
struct Mismatch<'a> {
    source: &'a str,
    sequence: i64,
    stored: &'a str,
    recomputed: &'a str,
}

fn report(screen: &Screen, mismatch: &Mismatch<'_>) -> Result<()> {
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

//! Measures the relay over time, and decides whether something grows.

use super::ledger::{Ledger, Run};
use super::machine;
use super::relay::Deployment;
use crate::cpu;
use crate::report::{percentile, short};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_postgres::{Client, Error};

/// The subject of [`Measure::Machine`].
const MACHINE: &str = "processor";
const MIB: f64 = 1024.0 * 1024.0;
/// Tables with rows for each event. The others are added up.
const LARGE_TABLES: [&str; 4] = ["events", "deliveries", "attempts", "duplicates"];
/// All tables but the search index and two whose retention is days: the audit log, and the
/// inspector's values per minute.
const TABLES: &str = "select relname::text from pg_class
    where relnamespace = 'hooks_relay'::regnamespace and relkind in ('r', 'p')
        and not relispartition and relname not in ('search_terms', 'search_words', 'audit', 'samples')";
/// The rows of the search index, those of them whose events are deleted, and the events that it
/// lacks.
const SEARCH_INDEX: &str = "with stored as materialized (
        select head.source, head.last_sequence as newest,
            (select min(sequence) from hooks_relay.events where source = head.source) as oldest
        from hooks_relay.source_heads head
    )
    select sum(terms.total)::float8 as total, sum(terms.outdated)::float8 as outdated,
        sum((select count(*) from hooks_relay.events
            where source = stored.source and sequence > terms.indexed))::float8 as missing
    from stored
    cross join lateral (
        select count(*) as total, coalesce(max(last_sequence), 0) as indexed,
            count(*) filter (where last_sequence < coalesce(oldest, newest)) as outdated
        from hooks_relay.search_terms where source = stored.source
    ) terms";
const SERVER: &str = "select pg_backend_pid(),
    (select count(*) from pg_stat_activity
        where backend_type = 'client backend' and usename <> current_user)::float8,
    pg_database_size(current_database())::float8,
    (select sum(size) from pg_ls_waldir())::float8";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    Memory,
    Connections,
    Descriptors,
    Rows,
    IndexRows,
    MedianLatency,
    TailLatency,
    Backlog,
    Disk,
    Machine,
}

impl Measure {
    pub fn title(self) -> &'static str {
        match self {
            Self::Memory => "Private memory (MiB)",
            Self::Connections => "Database connections",
            Self::Descriptors => "Sockets and files",
            Self::Rows => "Live rows",
            Self::IndexRows => "Rows of the search index",
            Self::MedianLatency => "Median latency (ms)",
            Self::TailLatency => "p99 latency (ms)",
            Self::Backlog => "Events not yet received",
            Self::Disk => "Disk (MiB)",
            Self::Machine => "Time of a fixed task (ms)",
        }
    }

    /// The rise that still counts as noise: a share of the earlier level, plus an amount. README.md
    /// has the same numbers. None for the disk, whose files grow until vacuum and checkpoints have
    /// run several times. None for the index too, which has fewer and larger rows after the indexer
    /// was behind, and for the machine, which is not ours to judge.
    fn tolerance(self) -> Option<(f64, f64)> {
        match self {
            Self::Memory => Some((0.05, 4.0)),
            Self::Connections => Some((0.1, 4.0)),
            Self::Descriptors => Some((0.2, 10.0)),
            Self::Rows | Self::Backlog => Some((0.1, 200.0)),
            Self::MedianLatency => Some((0.25, 2.0)),
            Self::TailLatency => Some((0.5, 10.0)),
            Self::Disk | Self::IndexRows | Self::Machine => None,
        }
    }
}

/// Seconds since the start, and a value.
pub type Point = (f64, f64);

/// The points of each measure and subject.
#[derive(Debug, Default)]
pub struct Samples(pub BTreeMap<(Measure, String), Vec<Point>>);

/// The values of one moment.
type Values = Vec<(Measure, String, f64)>;

impl Samples {
    /// Adds a point to every series. `measured` names the ledgers whose latency counts.
    pub async fn take(
        &mut self,
        run: &Run,
        relay: &Deployment,
        ledgers: &[&Ledger],
        measured: &[&str],
    ) {
        let seconds = run.elapsed().as_secs_f64();
        let mut values = Values::new();

        for ledger in ledgers.iter().copied().chain([&run.accepted]) {
            let latencies = ledger.take_latencies();
            if measured.contains(&&*ledger.name) && !latencies.is_empty() {
                values.push((
                    Measure::MedianLatency,
                    ledger.name.clone(),
                    percentile(&latencies, 0.5),
                ));
                values.push((
                    Measure::TailLatency,
                    ledger.name.clone(),
                    percentile(&latencies, 0.99),
                ));
            }
        }

        values.extend(
            ledgers
                .iter()
                .map(|one| (Measure::Backlog, one.name.clone(), one.behind(run) as f64)),
        );

        let task = tokio::task::spawn_blocking(machine::time_of_fixed_task).await;
        values.push((Measure::Machine, MACHINE.into(), task.expect("a time")));

        for (program, pid) in relay.pids() {
            let descriptors =
                std::fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count);
            values.push((
                Measure::Memory,
                program.name().into(),
                private_mib(pid).sum(),
            ));
            values.push((
                Measure::Descriptors,
                program.name().into(),
                descriptors as f64,
            ));
        }

        match async { database(&relay.connect().await?).await }.await {
            Ok(more) => values.extend(more),
            Err(error) => run.say(&format!("no sample of the database: {error}")),
        }

        for (measure, subject, value) in values {
            self.0
                .entry((measure, subject))
                .or_default()
                .push((seconds, value));
        }
    }

    /// The sum of the newest values of a measure, for one subject or for all.
    pub fn newest(&self, measure: Measure, subject: Option<&str>) -> f64 {
        let series = self
            .0
            .iter()
            .filter(|(key, _)| key.0 == measure && subject.is_none_or(|one| one == key.1));
        series
            .filter_map(|(_, points)| points.last())
            .map(|(_, value)| value)
            .sum()
    }

    /// Compares the last quarter of the run with the third. Fails a full run if something has
    /// grown.
    pub fn judge(&self, run: &Run) -> Vec<Value> {
        println!(
            "\n  {:<48}{:>12}{:>12}{:>12}",
            "", "3rd quarter", "4th quarter", "limit"
        );

        let mut results = Vec::new();
        for ((measure, subject), points) in &self.0 {
            let Some((share, amount)) = measure.tolerance() else {
                continue;
            };

            let [earlier, later] =
                [2, 3].map(|quarter| level(points, run.schedule.duration, quarter));
            let name = format!("{}: {subject}", measure.title());
            let limit = earlier * (1.0 + share) + amount;
            println!(
                "  {name:<48}{:>12}{:>12}{:>12}",
                short(earlier),
                short(later),
                short(limit)
            );

            // False also for a quarter without samples.
            let is_steady = later <= limit;
            if !is_steady && run.schedule.is_full() {
                run.fail(format!(
                    "{name} grew from {} to {}",
                    short(earlier),
                    short(later)
                ));
            }

            results.push(json!({
                "name": name, "third_quarter": earlier, "fourth_quarter": later, "limit": limit,
            }));
        }

        if let Some(points) = self.0.get(&(Measure::Machine, MACHINE.into())) {
            let [earlier, later] =
                [2, 3].map(|quarter| short(level(points, run.schedule.duration, quarter)));
            println!("  {:<48}{earlier:>12}{later:>12}", Measure::Machine.title());
        }
        results
    }

    pub fn to_json(&self) -> Value {
        let mut series = Vec::new();
        for ((measure, subject), points) in &self.0 {
            series.push(json!({"measure": measure.title(), "subject": subject, "points": points}));
        }
        Value::Array(series)
    }
}

/// The lower quartile of the values in a quarter of the run, counted from 0. A leak raises all
/// values, but bursts and other load on the machine raise only some.
fn level(points: &[Point], duration: Duration, quarter: u32) -> f64 {
    let period =
        (duration * quarter / 4).as_secs_f64()..(duration * (quarter + 1) / 4).as_secs_f64();
    let values = points
        .iter()
        .filter(|(seconds, _)| period.contains(seconds))
        .map(|(_, value)| *value);
    percentile(&values.collect::<Vec<_>>(), 0.25)
}

async fn database(client: &Client) -> Result<Values, Error> {
    let server = client.query_one(SERVER, &[]).await?;
    let mut values = vec![
        (Measure::Connections, "all services".into(), server.get(1)),
        (
            Measure::Disk,
            "database".into(),
            server.get::<_, f64>(2) / MIB,
        ),
        (Measure::Disk, "WAL".into(), server.get::<_, f64>(3) / MIB),
    ];

    let postmaster = cpu::parent(server.get::<_, i32>(0) as u32);
    // The sum would follow the number of connections.
    let largest = postmaster.and_then(|pid| private_mib(pid).reduce(f64::max));
    values.extend(largest.map(|mib| (Measure::Memory, "largest of PostgreSQL".into(), mib)));

    let mut rows = BTreeMap::<String, f64>::new();
    for table in client.query(TABLES, &[]).await? {
        let table: &str = table.get(0);
        let count = client
            .query_one(
                &format!("select count(*)::float8 from hooks_relay.{table}"),
                &[],
            )
            .await?;
        let subject = if LARGE_TABLES.contains(&table) {
            table
        } else {
            "other tables"
        };
        *rows.entry(subject.into()).or_default() += count.get::<_, f64>(0);
    }
    values.extend(
        rows.into_iter()
            .map(|(subject, count)| (Measure::Rows, subject, count)),
    );

    values.extend(search_index(client).await?);
    Ok(values)
}

async fn search_index(client: &Client) -> Result<Values, Error> {
    let row = client.query_one(SEARCH_INDEX, &[]).await?;

    let mut values = Values::new();
    for (measure, subject, column) in [
        (Measure::IndexRows, "search_terms", "total"),
        (Measure::Rows, "index of deleted events", "outdated"),
        (Measure::Backlog, "search index", "missing"),
    ] {
        let count: Option<f64> = row.get(column);
        values.push((measure, subject.into(), count.unwrap_or_default()));
    }
    Ok(values)
}

/// The resident memory of a process and of each of its children, without files and shared buffers.
fn private_mib(pid: u32) -> impl Iterator<Item = f64> {
    cpu::family(pid)
        .into_iter()
        .filter_map(private_kib)
        .map(|kib| kib / 1024.0)
}

fn private_kib(pid: u32) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let (_, rest) = status.split_once("RssAnon:")?;
    rest.split_whitespace().next()?.parse().ok()
}

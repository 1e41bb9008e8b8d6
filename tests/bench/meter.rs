//! Measures how fast some work is done, and what it costs.

use crate::distance::RoundTrips;
use crate::report::Values;
use crate::{cpu, statements};
use std::time::Instant;
use tokio_postgres::Client;

/// Transaction ids stand for commits: only a transaction that writes, locks a row or notifies gets
/// one. PostgreSQL's statistics would count every read too, and lag by a second.
const COUNTERS: &str = "
    select (pg_current_wal_insert_lsn() - '0/0')::float8 as wal_bytes,
        pg_snapshot_xmax(pg_current_snapshot())::text::float8 as commits";

/// The values of all counters at one moment.
#[derive(Debug, Default)]
struct Reading {
    /// One value for each program.
    cpu_seconds: Vec<f64>,
    wal_bytes: f64,
    commits: f64,
    round_trips: f64,
}

/// A measurement that is running.
#[derive(Debug)]
pub struct Meter<'a> {
    /// Names of programs, and their processes.
    programs: Vec<(&'static str, Vec<u32>)>,
    client: Option<&'a Client>,
    round_trips: Option<&'a RoundTrips>,
    before: Reading,
    began: Instant,
}

impl<'a> Meter<'a> {
    /// Begins to measure. The children of the processes count too. `client` reads how much WAL
    /// PostgreSQL writes, its commits, and the statements for `--statements`.
    pub async fn start(
        programs: Vec<(&'static str, Vec<u32>)>,
        client: Option<&'a Client>,
    ) -> Self {
        let mut meter = Self {
            programs,
            client,
            round_trips: None,
            before: Reading::default(),
            began: Instant::now(),
        };

        if let Some(client) = client
            && statements::is_profiling()
        {
            statements::reset(client).await;
        }

        meter.before = meter.read().await;
        meter.began = Instant::now();
        meter
    }

    /// Also counts these round trips, from now on.
    pub fn with_round_trips(mut self, round_trips: Option<&'a RoundTrips>) -> Self {
        self.round_trips = round_trips;
        self.before.round_trips = round_trips.map_or(0, RoundTrips::count) as f64;
        self
    }

    async fn read(&self) -> Reading {
        let family = |pids: &Vec<u32>| pids.iter().map(|pid| cpu::process_tree_seconds(*pid)).sum();
        let mut reading = Reading {
            cpu_seconds: self.programs.iter().map(|(_, pids)| family(pids)).collect(),
            round_trips: self.round_trips.map_or(0, RoundTrips::count) as f64,
            ..Reading::default()
        };

        if let Some(client) = self.client {
            let row = client.query_one(COUNTERS, &[]).await.expect("the counters");
            reading.wal_bytes = row.get("wal_bytes");
            reading.commits = row.get("commits");
        }
        reading
    }

    /// The number of `events` per second, and the cost of one.
    pub async fn end(self, events: f64) -> Values {
        let rate = events / self.began.elapsed().as_secs_f64();
        let before = &self.before;
        let after = self.read().await;

        if let Some(client) = self.client
            && statements::is_profiling()
        {
            println!("  statements for {events} events or deliveries");
            statements::print_slowest(client).await;
        }

        let cpu_seconds = after.cpu_seconds.iter().zip(&before.cpu_seconds);
        let cpu_micros: Vec<f64> = cpu_seconds
            .map(|(after, before)| (after - before) * 1e6)
            .collect();

        let mut totals: Values = Vec::new();
        if !self.programs.is_empty() {
            totals.push(("CPU µs".to_owned(), cpu_micros.iter().sum()));
        }
        if self.programs.len() > 1 {
            for ((name, _), micros) in self.programs.iter().zip(cpu_micros) {
                totals.push((format!("{name} µs"), micros));
            }
        }
        if self.client.is_some() {
            totals.push(("WAL bytes".to_owned(), after.wal_bytes - before.wal_bytes));
            totals.push(("commits".to_owned(), after.commits - before.commits));
        }
        if self.round_trips.is_some() {
            let round_trips = after.round_trips - before.round_trips;
            totals.push(("round trips".to_owned(), round_trips));
        }

        let mut values = vec![("per second".to_owned(), rate)];
        for (unit, total) in totals {
            values.push((format!("{unit} each"), total / events));
        }
        values
    }

    /// Returns only the costs of [`Self::end`], for loads whose schedule determines the rate.
    pub async fn end_without_rate(self, events: f64) -> Values {
        self.end(events).await.split_off(1)
    }
}

//! Measures how fast some work is done, and what it costs.

use crate::report::Values;
use crate::{cpu, statements};
use std::time::Instant;
use tokio_postgres::Client;

/// A measurement that is running.
#[derive(Debug)]
pub struct Meter<'a> {
    /// Names of programs, and their processes.
    programs: Vec<(&'static str, Vec<u32>)>,
    client: Option<&'a Client>,
    before: Vec<f64>,
    began: Instant,
}

impl<'a> Meter<'a> {
    /// Begins to measure. The children of the processes count too. `client` reads how much WAL
    /// PostgreSQL writes, and the statements for `--statements`.
    pub async fn start(
        programs: Vec<(&'static str, Vec<u32>)>,
        client: Option<&'a Client>,
    ) -> Self {
        let mut meter = Self {
            programs,
            client,
            before: Vec::new(),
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

    /// The CPU seconds of each program, and the position in the WAL.
    async fn read(&self) -> Vec<f64> {
        let family = |pids: &Vec<u32>| pids.iter().map(|pid| cpu::process_tree_seconds(*pid)).sum();
        let mut values: Vec<f64> = self.programs.iter().map(|(_, pids)| family(pids)).collect();

        if let Some(client) = self.client {
            let sql = "select (pg_current_wal_insert_lsn() - '0/0')::float8";
            values.push(
                client
                    .query_one(sql, &[])
                    .await
                    .expect("the WAL position")
                    .get(0),
            );
        }

        values
    }

    /// The number of `events` per second, and the cost of one.
    pub async fn end(self, events: f64) -> Values {
        let rate = events / self.began.elapsed().as_secs_f64();
        let used: Vec<f64> = self
            .read()
            .await
            .iter()
            .zip(&self.before)
            .map(|(now, before)| (now - before) / events)
            .collect();

        if let Some(client) = self.client
            && statements::is_profiling()
        {
            println!("  statements for {events} events or deliveries");
            statements::print_slowest(client).await;
        }

        let programs = used.iter().zip(&self.programs);
        let mut values = vec![("per second".to_owned(), rate)];
        if !self.programs.is_empty() {
            values.push((
                "CPU µs each".to_owned(),
                programs.clone().map(|(used, _)| used * 1e6).sum(),
            ));
        }
        if self.programs.len() > 1 {
            values
                .extend(programs.map(|(used, (name, _))| (format!("{name} µs each"), used * 1e6)));
        }
        if self.client.is_some() {
            values.extend(
                used.last()
                    .map(|bytes| ("WAL bytes each".to_owned(), *bytes)),
            );
        }

        values
    }

    /// Returns only the costs of [`Self::end`], for loads whose schedule determines the rate.
    pub async fn end_without_rate(self, events: f64) -> Values {
        self.end(events).await.split_off(1)
    }
}

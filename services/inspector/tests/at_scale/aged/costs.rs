//! Compares what each statement has cost in the two databases.

use super::names::{self, Statement};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use tokio_postgres::Client;

/// Buffers that each call in the small database allows in any case. A loop gets no more for its additional calls.
const CHEAP: i64 = 100;

#[derive(Debug, Clone, Copy, Default)]
struct Cost {
    calls: i64,
    buffers: i64,
}

impl Cost {
    fn per_call(self) -> i64 {
        self.buffers / self.calls.max(1)
    }
}

/// The total that a statement may use in the large database. `growth` is its entry in `fixture.growing`, or 0.
fn limit(small: Cost, large: Cost, is_timed: bool, growth: i64) -> i64 {
    let expected = small.calls.max(1);
    // Timing explains some more calls, but not the ten times as many of a loop.
    let calls = if is_timed { large.calls.min(3 * expected + 3) } else { expected };
    calls * (CHEAP.max(2 * small.per_call()) + growth)
}

pub struct Comparison {
    statements: Vec<Statement>,
    timed: Vec<Regex>,
    growing: Vec<(Regex, i64)>,
    ran: BTreeSet<String>,
    faults: Vec<String>,
}

impl Comparison {
    pub async fn new(large: &Client) -> Self {
        large.batch_execute(&super::read("exceptions.sql")).await.expect("exceptions.sql");
        let rows = async |sql: &str| large.query(sql, &[]).await.expect(sql);
        let timed = rows("select pattern || '$' from fixture.timed").await;
        let growing = rows("select pattern || '$', buffers::bigint from fixture.growing").await;
        Self {
            statements: names::statements(),
            timed: timed.iter().map(|row| names::pattern(row.get(0))).collect(),
            growing: growing.iter().map(|row| (names::pattern(row.get(0)), row.get(1))).collect(),
            ran: BTreeSet::new(),
            faults: Vec::new(),
        }
    }

    /// Checks the costs since the last comparison, and prints them.
    pub async fn compare(&mut self, part: &str, small: &Client, large: &Client) {
        let (small, large) = tokio::join!(self.take(small), self.take(large));
        println!("{:-^26} {:-^26}", " small ", " large ");
        println!("{0} {0}     limit", " calls  per call     total");
        let columns = |cost: Cost| format!("{:>6} {:>9} {:>9}", cost.calls, cost.per_call(), cost.buffers);
        for (name, large) in large {
            let small = small.get(&name).copied().unwrap_or_default();
            let is_timed = self.timed.iter().any(|pattern| pattern.is_match(&name));
            let growing = self.growing.iter().filter(|(pattern, _)| pattern.is_match(&name));
            let limit = limit(small, large, is_timed, growing.map(|(_, buffers)| buffers).sum());
            if large.buffers > 0 {
                println!("{} {} {limit:>9}  {name}", columns(small), columns(large));
            }
            if large.buffers > limit {
                self.faults
                    .push(format!("{part}: {name} grows from {small:?} to {large:?}; the limit is {limit}"));
            }
            self.ran.insert(name);
        }
    }

    /// Reads and resets the statistics. A statement's buffers include those of its functions and triggers.
    async fn take(&self, client: &Client) -> BTreeMap<String, Cost> {
        let sql = "select query, calls, shared_blks_hit + shared_blks_read from fixture.pg_stat_statements";
        let rows = client.query(sql, &[]).await.expect(sql);
        client.batch_execute("select fixture.pg_stat_statements_reset()").await.expect("a reset");
        let mut costs = BTreeMap::<_, Cost>::new();
        for row in rows {
            let cost = costs.entry(names::name(&self.statements, row.get(0))).or_default();
            cost.calls += row.get::<_, i64>(1);
            cost.buffers += row.get::<_, i64>(2);
        }
        costs
    }

    /// Prints the statements that never ran, and returns the faults.
    pub fn finish(mut self) -> Vec<String> {
        let all = self.statements.iter().map(|statement| statement.name.as_str());
        let missed: Vec<_> = all.filter(|name| !self.ran.contains(*name)).collect();
        println!(
            "\n{} of {} statements never ran:\n{}",
            missed.len(),
            self.statements.len(),
            missed.join(", ")
        );
        for pattern in self.timed.iter().chain(self.growing.iter().map(|(pattern, _)| pattern)) {
            if !self.ran.iter().any(|name| pattern.is_match(name)) {
                self.faults.push(format!(
                    "{pattern} never ran: remove it from exceptions.sql, or extend workload.txt"
                ));
            }
        }
        self.faults
    }
}

#[test]
fn loops_exceed_the_limit_and_timers_do_not() {
    let cost = |calls, each| Cost { calls, buffers: calls * each };
    let passes = |small, large: Cost, is_timed| large.buffers <= limit(small, large, is_timed, 0);
    assert!(passes(cost(1, 500), cost(3, 1000), true));
    assert!(!passes(cost(1, 500), cost(3, 500), false));
    for is_timed in [false, true] {
        assert!(!passes(cost(20, 500), cost(20, 1001), is_timed));
        assert!(!passes(cost(20, 40), cost(200, 40), is_timed));
    }
}

//! Compares what each statement has cost in the two databases.

use super::names::{self, Statement};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use tokio_postgres::Client;

/// A call may use this many buffers, however few it uses in the small database.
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

    fn exceeds(self, limit: Self) -> bool {
        self.calls > limit.calls || self.buffers > limit.buffers
    }

    /// The calls, buffers per call and total buffers, as columns of the printed table.
    fn columns(self) -> String {
        format!(
            "{:>6} {:>9} {:>9}",
            self.calls,
            self.per_call(),
            self.buffers
        )
    }
}

/// What `exceptions.sql` allows a statement.
#[derive(Debug, Clone, Copy, Default)]
struct Exception {
    is_timed: bool,
    more_calls: i64,
    more_per_call: i64,
}

/// What a statement may cost in the large database.
fn limit(small: Cost, large: Cost, exception: Exception) -> Cost {
    let expected = small.calls.max(1) + exception.more_calls;
    // Timing explains some more calls, but not the ten times as many of a loop.
    let explained = if exception.is_timed {
        3 * expected + 10
    } else {
        expected
    };
    let per_call = CHEAP.max(2 * small.per_call()) + exception.more_per_call;

    // The limit on calls finds loops of cheap statements.
    Cost {
        calls: explained + small.calls + 100,
        buffers: explained.min(large.calls.max(small.calls)) * per_call,
    }
}

/// Patterns of names, each with a number.
type Patterns = Vec<(Regex, i64)>;

async fn read_patterns(client: &Client, sql: &str) -> Patterns {
    let rows = client.query(sql, &[]).await.expect(sql);
    rows.iter()
        .map(|row| (names::pattern(row.get(0)), row.get(1)))
        .collect()
}

/// The sum of the numbers of all patterns that match a statement's name.
fn sum_matching(patterns: &Patterns, name: &str) -> i64 {
    patterns
        .iter()
        .filter(|(pattern, _)| pattern.is_match(name))
        .map(|(_, number)| number)
        .sum()
}

/// Describes each cost above its limit. The key names the part of the workload and the statement.
pub type Growth = BTreeMap<String, String>;

/// Collects the statements whose cost grows too much from the small to the large database.
pub struct Comparison {
    statements: Vec<Statement>,
    timed: Patterns,
    loops: Patterns,
    growing: Patterns,
    ran: BTreeSet<String>,
    pub growth: Growth,
}

impl Comparison {
    pub async fn new(large: &Client) -> Self {
        large
            .batch_execute(&super::read("exceptions.sql"))
            .await
            .expect("exceptions.sql");

        let timed = "select pattern || '$', 1::bigint from fixture.timed";
        let loops = "select pattern || '$', calls::bigint from fixture.loops";
        let growing = "select pattern || '$', buffers::bigint from fixture.growing";
        Self {
            statements: names::statements(),
            timed: read_patterns(large, timed).await,
            loops: read_patterns(large, loops).await,
            growing: read_patterns(large, growing).await,
            ran: BTreeSet::new(),
            growth: Growth::new(),
        }
    }

    /// Checks the costs since the last comparison, and prints them.
    pub async fn compare(&mut self, part: &str, small: &Client, large: &Client) {
        let (small, large) = tokio::join!(self.take(small), self.take(large));

        println!("{:-^26} {:-^26}", " small ", " large ");
        println!("{0} {0}     limit", " calls  per call     total");

        for (name, large) in large {
            let small = small.get(&name).copied().unwrap_or_default();
            let exception = Exception {
                is_timed: sum_matching(&self.timed, &name) > 0,
                more_calls: sum_matching(&self.loops, &name),
                more_per_call: sum_matching(&self.growing, &name),
            };
            let limit = limit(small, large, exception);

            if large.buffers > 0 {
                println!(
                    "{} {} {:>9}  {name}",
                    small.columns(),
                    large.columns(),
                    limit.buffers
                );
            }

            if large.exceeds(limit) {
                self.growth.insert(
                    format!("{part}: {name}"),
                    format!("grows from {small:?} to {large:?}, above {limit:?}"),
                );
            }
            self.ran.insert(name);
        }
    }

    /// Reads and resets the statistics. A statement's buffers include those of its functions and
    /// triggers.
    async fn take(&self, client: &Client) -> BTreeMap<String, Cost> {
        let sql = "select query, calls, shared_blks_hit + shared_blks_read
            from fixture.pg_stat_statements";
        let rows = client.query(sql, &[]).await.expect(sql);
        client
            .batch_execute("select fixture.pg_stat_statements_reset()")
            .await
            .expect("a reset");

        let mut costs = BTreeMap::<_, Cost>::new();
        for row in rows {
            let cost = costs
                .entry(names::name(&self.statements, row.get(0)))
                .or_default();
            cost.calls += row.get::<_, i64>(1);
            cost.buffers += row.get::<_, i64>(2);
        }
        costs
    }

    /// Prints the statements that never ran, and returns a fault for each unused exception.
    pub fn finish(&self) -> Vec<String> {
        let all = self
            .statements
            .iter()
            .map(|statement| statement.name.as_str());
        let missed: Vec<_> = all.filter(|name| !self.ran.contains(*name)).collect();
        println!(
            "\n{} of {} statements never ran:\n{}",
            missed.len(),
            self.statements.len(),
            missed.join(", ")
        );

        let mut faults = Vec::new();
        for (pattern, _) in self.timed.iter().chain(&self.loops).chain(&self.growing) {
            if !self.ran.iter().any(|name| pattern.is_match(name)) {
                faults.push(format!(
                    "{pattern} never ran: remove it from exceptions.sql, or extend workload.txt"
                ));
            }
        }
        faults
    }
}

#[test]
fn loops_exceed_the_limit_and_timers_do_not() {
    fn cost(calls: i64, per_call: i64) -> Cost {
        Cost {
            calls,
            buffers: calls * per_call,
        }
    }

    fn passes(small: Cost, large: Cost, is_timed: bool) -> bool {
        let exception = Exception {
            is_timed,
            ..Exception::default()
        };
        !large.exceeds(limit(small, large, exception))
    }

    assert!(passes(cost(1, 500), cost(3, 1000), true));
    assert!(!passes(cost(1, 500), cost(3, 500), false));
    for is_timed in [false, true] {
        assert!(!passes(cost(20, 500), cost(20, 1001), is_timed));
        assert!(!passes(cost(20, 1), cost(200, 1), is_timed));
    }
}

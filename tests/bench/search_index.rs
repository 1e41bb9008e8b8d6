//! `search-index`: compares ingest's throughput while an inspector fills the search index with its
//! throughput without an inspector. It should drop by at most a tenth. The benchmark also prints
//! how fast the index is filled during the load, and how fast it catches up afterwards.

use crate::cpu;
use crate::ingest::{FULL, accepted_per_second};
use crate::options::Options;
use crate::relay::{config, postmaster, start, stop};
use crate::report::ScenarioResults;
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{self, Cluster};
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub async fn run(options: &Options) {
    let rounds = options.rounds.max(1);
    let seconds = options.seconds;

    let cluster = Cluster::start(pg::ClusterOptions::durable()).await;
    let database = TestDb::on(&cluster).await;
    let config = config();
    let ingest = start("hooks-ingest", &database, &config).await;
    let address = ingest.address().await;
    let postmaster = postmaster(&database.client().await).await;
    accepted_per_second(&[address], FULL, seconds).await; // Warm-up.

    let mut with = Vec::new();
    let mut without = Vec::new();
    let mut indexed_per_second = Vec::new();
    for round in 1..=rounds {
        // Alternate the order, because the first measurement of a round has the smaller tables.
        for has_inspector in [round % 2 == 0, round % 2 == 1] {
            let before = cpu::process_tree_seconds(postmaster);
            if has_inspector {
                let (accepted, indexed) = with_inspector(&database, address, seconds).await;
                with.push(accepted);
                indexed_per_second.push(indexed);
            } else {
                without.push(accepted_per_second(&[address], FULL, seconds).await);
            }

            let used = (cpu::process_tree_seconds(postmaster) - before) / seconds.as_secs_f64();
            let last = if has_inspector {
                with.last()
            } else {
                without.last()
            };
            println!(
                "round {round}, {} inspector: {:.0} events/s, \
                 PostgreSQL {used:.2} CPU seconds per second",
                if has_inspector { "with   " } else { "without" },
                last.copied().unwrap_or_default(),
            );
        }
    }

    let mut report = ScenarioResults::new(options);
    for (side, rates) in [("with inspector", &with), ("without inspector", &without)] {
        for rate in rates {
            report.add("ingest", "per second", side, *rate);
        }
    }
    for rate in indexed_per_second {
        report.add("index, during the load", "per second", "inspector", rate);
    }

    // Without an inspector, this load leaves a backlog to index.
    accepted_per_second(&[address], FULL, seconds).await;
    catch_up(&mut report, &database, postmaster, seconds).await;
    report.finish();
}

/// Returns the accepted and the indexed events per second while an inspector runs.
async fn with_inspector(database: &TestDb, address: SocketAddr, seconds: Duration) -> (f64, f64) {
    let inspector = start("hooks-inspector", database, &config()).await;

    let before = indexed(database).await;
    let began = Instant::now();
    let accepted = accepted_per_second(&[address], FULL, seconds).await;
    let done = indexed(database).await - before;
    let rate = done as f64 / began.elapsed().as_secs_f64();

    stop(&inspector).await;
    (accepted, rate)
}

async fn indexed(database: &TestDb) -> i64 {
    let sql = "select coalesce(sum(newest), 0)::bigint
        from (select max(last_sequence) as newest from search_terms group by source) sources";
    database.query_one(sql, &[]).await.get(0)
}

/// Adds how fast the inspector indexes the backlog when no new events arrive, and what an event
/// then costs.
async fn catch_up(
    report: &mut ScenarioResults,
    database: &TestDb,
    postmaster: u32,
    seconds: Duration,
) {
    let inspector = start("hooks-inspector", database, &config()).await;
    let first = indexed(database).await;
    until(TIMEOUT, "the first block", async || {
        indexed(database).await > first
    })
    .await;

    let processes = [("PostgreSQL", postmaster), ("inspector", inspector.pid())];
    let used = processes.map(|(_, pid)| cpu::process_tree_seconds(pid));
    let before = indexed(database).await;
    let began = Instant::now();
    until(2 * seconds, "the measured time", async || {
        began.elapsed() >= seconds
    })
    .await;
    let events = (indexed(database).await - before) as f64;

    report.add(
        "index, after the load",
        "per second",
        "inspector",
        events / began.elapsed().as_secs_f64(),
    );
    for ((name, pid), used) in processes.into_iter().zip(used) {
        let spent = (cpu::process_tree_seconds(pid) - used) * 1e6 / events;
        report.add(
            &format!("index, {name}"),
            "µs per event",
            "inspector",
            spent,
        );
    }

    stop(&inspector).await;
}

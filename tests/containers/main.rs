//! The container suite starts the repository's compose stack in real containers and simulates
//! failures of machines and networks. `.ci/containers` builds the images and runs the suite.
//! Arguments select scenarios by parts of their names. The upgrade runs only if an argument starts
//! with `upgrade`, because it needs the images of the previous release.

mod engine;
mod ledger;
mod link;
mod load;
mod psql;
mod report;
mod scenarios;
mod stack;

use scenarios::Scenario;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// How many scenarios run concurrently. They mostly wait, for leases, outages, health checks and
/// containers.
const MAX_CONCURRENT: u32 = 3;
/// This scenario runs alone. Its debug programs must keep up with steady traffic, which takes most
/// of two cores.
const NEEDS_THE_MACHINE: &str = "upgrade_and_rollback_under_load_lose_nothing";

/// More threads than scenarios, because dropping a stack blocks a thread until its containers are
/// removed.
#[tokio::main(worker_threads = 8)]
async fn main() -> ExitCode {
    report::name_panics();
    let name_parts: Vec<String> = std::env::args().skip(1).collect();

    let permits = Arc::new(Semaphore::new(MAX_CONCURRENT as usize));
    let mut running = JoinSet::new();
    for (name, scenario) in scenarios::select(&name_parts) {
        let is_alone = name == NEEDS_THE_MACHINE;
        let permit = permits
            .clone()
            .acquire_many_owned(if is_alone { MAX_CONCURRENT } else { 1 })
            .await
            .expect("the semaphore is never closed");
        running.spawn(async move {
            let ok = run(name, scenario).await;
            drop(permit);
            (name, ok)
        });
    }

    let mut passed = 0;
    let mut failed = Vec::new();
    while let Some(ended) = running.join_next().await {
        let (name, ok) = ended.expect("`run` catches the scenario's panics");
        if ok {
            passed += 1;
        } else {
            failed.push(name);
        }
    }

    for name in &failed {
        println!("failed: {name}");
    }
    println!("containers: {passed} passed, {} failed", failed.len());
    if failed.is_empty() && passed > 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Runs one scenario and returns whether it passed. It runs in a separate task, so that a panic
/// ends only the scenario.
async fn run(name: &'static str, scenario: Scenario) -> bool {
    println!("{name} …");
    let began = Instant::now();
    let ok = tokio::spawn(report::named(name, scenario())).await.is_ok();
    println!(
        "{name} … {} ({:.0} s)",
        if ok { "ok" } else { "FAILED" },
        began.elapsed().as_secs_f64()
    );
    ok
}

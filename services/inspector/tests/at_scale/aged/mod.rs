//! Runs one workload on two databases, ten times apart in days, sources, subscriptions and
//! deliveries, and compares the buffers that each statement uses in total. `tests/README.md` has
//! the rule.
//!
//! Both relays run at the same time, and each step waits for both. So timers fire about equally
//! often in both, however slow the machine is. The files in this folder that are not Rust are read
//! at run time.

mod costs;
mod names;
mod workload;

use costs::{Comparison, Growth};
use std::time::Instant;
use workload::Workload;

fn read(file: &str) -> String {
    std::fs::read_to_string(format!(
        "{}/tests/at_scale/aged/{file}",
        env!("CARGO_MANIFEST_DIR")
    ))
    .expect(file)
}

#[tokio::test]
async fn statements_cost_at_most_twice_as_much_in_ten_times_the_database() {
    let suspects = measure().await;
    if suspects.is_empty() {
        return;
    }

    // A connection reads the catalog when it first runs a function or a trigger, and chance decides
    // which statement pays for that. Growth with the database shows in every run.
    println!("measuring again, because of {suspects:#?}");
    let mut growth = measure().await;
    growth.retain(|statement, _| suspects.contains_key(statement));
    assert!(growth.is_empty(), "in both runs: {growth:#?}");
}

/// Runs the workload on two new databases. Panics on any fault other than growth.
async fn measure() -> Growth {
    let days = std::env::var("HOOKS_TEST_AGED_DAYS")
        .map_or(40, |days| days.parse().expect("a number of days"));
    assert!(days >= 40, "HOOKS_TEST_AGED_DAYS must be at least 40");

    let began = Instant::now();
    let (mut small, mut large) = tokio::join!(Workload::load(days / 10), Workload::load(days));
    println!(
        "created databases of {} and {days} days in {:.0?}",
        days / 10,
        began.elapsed()
    );

    let mut comparison = Comparison::new(&large.observer).await;
    for line in read("workload.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        let step_began = Instant::now();
        if verb == "compare" {
            println!("\n{rest}");
            comparison
                .compare(rest, &small.observer, &large.observer)
                .await;
        } else {
            tokio::join!(small.step(verb, rest), large.step(verb, rest));
        }

        if step_began.elapsed().as_secs() > 0 {
            println!("{:.0?} for: {line}", step_began.elapsed());
        }
    }

    let faults = [comparison.finish(), small.finish(), large.finish()].concat();
    assert!(
        faults.is_empty(),
        "{} faults:\n{}",
        faults.len(),
        faults.join("\n")
    );
    comparison.growth
}

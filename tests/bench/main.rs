//! Benchmarks. Where a scenario has a baseline, the two are measured in turn, because other load on
//! the machine then affects both. Rely on the ratios, not on the absolute numbers.
//!
//! `cargo build --release --workspace && ./target/release/bench defaults`

mod backfill;
mod backlog;
mod books;
mod chart;
mod console;
mod cpu;
mod defaults;
mod distance;
mod fanout;
mod forward;
mod idle;
mod ingest;
mod listener;
mod load;
mod meter;
mod options;
mod ordering;
mod push;
mod push_filter;
mod receiver;
mod relay;
mod report;
mod search;
mod search_index;
mod selection;
mod soak;
mod statements;
mod sustained;
mod tail_latency;
mod verify;

use clap::ValueEnum;
use options::{Options, Scenario};
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::read();
    load::use_bodies(options.bodies.clone());
    statements::set_profiling(options.statements);

    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    runtime.expect("a runtime").block_on(async {
        match options.scenario {
            Scenario::Soak => return soak::run(&options).await,
            Scenario::Quick => {
                for scenario in Scenario::value_variants() {
                    compare(&options.quick(*scenario)).await;
                }
            }
            _ => compare(&options).await,
        }
        ExitCode::SUCCESS
    })
}

async fn compare(options: &Options) {
    match options.scenario {
        Scenario::Backfill => backfill::run(options).await,
        Scenario::Backlog => backlog::run(options).await,
        Scenario::Defaults => defaults::run(options).await,
        Scenario::Fanout => fanout::run(options).await,
        Scenario::Forward => forward::run(options).await,
        Scenario::Idle => idle::run(options).await,
        Scenario::Ingest => ingest::run(options).await,
        Scenario::Ordering => ordering::run(options).await,
        Scenario::Push => push::run(options).await,
        Scenario::PushFilter => push_filter::run(options).await,
        Scenario::Report => books::run(options).await,
        Scenario::Search => search::run(options).await,
        Scenario::SearchIndex => search_index::run(options).await,
        Scenario::Selection => selection::run(options).await,
        Scenario::Sustained => sustained::run(options).await,
        Scenario::TailLatency => tail_latency::run(options).await,
        Scenario::Verify => verify::run(options),
        Scenario::Quick | Scenario::Soak => {}
    }
}

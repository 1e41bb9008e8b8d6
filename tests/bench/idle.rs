//! `idle`: what a relay costs that has nothing to do.

use crate::options::Options;
use crate::relay::{Testbed, postmaster};
use crate::report::{ScenarioResults, Values};
use crate::{cpu, load, receiver, statements};
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::Service;
use std::time::{Duration, Instant};

const SERVICES: [&str; 4] = [
    "hooks-ingest",
    "hooks-subscribe",
    "hooks-push-worker",
    "hooks-inspector",
];
/// PostgreSQL plans the first five executions of a prepared statement anew, and most polls run
/// once a second.
const SETTLING_TIME: Duration = Duration::from_secs(8);

pub async fn run(options: &Options) {
    let mut sides = Vec::new();
    for (name, folder) in options.builds() {
        sides.push((name, IdleRelay::start(&folder).await));
    }
    if options.rounds > 0 {
        tokio::time::sleep(SETTLING_TIME).await;
    }

    let mut report = ScenarioResults::new(options);
    let measure = async |relay: &IdleRelay| relay.measure(options.seconds).await;
    report.compare("an idle relay", &sides, measure).await;
    report.finish();
}

/// All four services, with a plain and a filtered subscription that have had one event.
///
/// It keeps running between rounds, so it needs its own PostgreSQL to tell its CPU time apart.
struct IdleRelay {
    services: Vec<Service>,
    testbed: Testbed,
}

impl IdleRelay {
    async fn start(folder: &str) -> Self {
        let cluster = Cluster::start(statements::tracking_cluster()).await;
        let testbed = Testbed::on(&cluster, folder).await;
        statements::install(&testbed.client).await;

        let sink = receiver::start(|_| Duration::ZERO).await;
        let filter = ["--where", "type=deploy_ended"];
        testbed.subscribe("plain", "s0", sink, &[]).await;
        testbed.subscribe("filtered", "s0", sink, &filter).await;

        let mut services = Vec::new();
        for name in SERVICES {
            services.push(testbed.start(name).await);
        }
        let ingest = services[0].address().await;
        load::burst(ingest, 1).await;

        Self { services, testbed }
    }

    async fn measure(&self, time: Duration) -> Values {
        let client = &self.testbed.client;
        let postmaster = postmaster(client).await;
        statements::reset(client).await;

        let began = Instant::now();
        let before = cpu::process_tree_seconds(postmaster);
        let services_before = self.service_seconds();
        tokio::time::sleep(time).await;
        let database_seconds = cpu::process_tree_seconds(postmaster) - before;
        let service_seconds = self.service_seconds() - services_before;
        let elapsed = began.elapsed();

        let mut values = statements::rates(client, elapsed).await;
        values.extend(core_shares(service_seconds, database_seconds, elapsed));
        if statements::is_profiling() {
            statements::print_slowest(client).await;
        }
        values
    }

    fn service_seconds(&self) -> f64 {
        self.services.iter().map(Service::cpu_seconds).sum()
    }
}

/// Converts the CPU seconds that were used during `time` to percent of a core.
fn core_shares(service_seconds: f64, database_seconds: f64, time: Duration) -> Values {
    let percent = |used: f64| used / time.as_secs_f64() * 100.0;
    vec![
        ("% of a core".to_owned(), percent(service_seconds)),
        (
            "% of a core in PostgreSQL".to_owned(),
            percent(database_seconds),
        ),
    ]
}

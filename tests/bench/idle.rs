//! `idle`: what services cost that have nothing to do, alone and as a whole relay, and what a
//! push-worker without subscriptions costs while ingest stores events.

use crate::ingest::{FULL, accepted};
use crate::options::Options;
use crate::relay::{Testbed, postmaster, start_each, stop};
use crate::report::{ScenarioResults, Values};
use crate::{cpu, load, receiver, statements};
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::Service;
use hooks_testkit::until;
use std::slice;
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
    let mut report = ScenarioResults::new(options);
    each_service(&mut report, options).await;
    whole_relay(&mut report, options).await;
    beside_ingest(&mut report, options).await;
    report.finish();
}

async fn each_service(report: &mut ScenarioResults, options: &Options) {
    let relay = Testbed::new().await;
    let postmaster = postmaster(&relay.client).await;

    for name in SERVICES {
        let case = format!("{name}, idle");
        if !report.is_selected(&case) {
            continue;
        }

        let service = relay.start(name).await;
        // A service is not idle right after its start.
        wait(options.seconds).await;

        let service_before = service.cpu_seconds();
        let database_before = cpu::process_tree_seconds(postmaster);
        let time = 4 * options.seconds;
        wait(time).await;
        let service_seconds = service.cpu_seconds() - service_before;
        let database_seconds = cpu::process_tree_seconds(postmaster) - database_before;

        for (unit, share) in core_shares(service_seconds, database_seconds, time) {
            report.add(&case, &unit, "this build", share);
        }

        stop(&service).await;
    }
}

async fn whole_relay(report: &mut ScenarioResults, options: &Options) {
    const CASE: &str = "an idle relay";
    if !report.is_selected(CASE) {
        return;
    }

    let mut sides = Vec::new();
    for (name, folder) in options.builds() {
        sides.push((name, IdleRelay::start(&folder).await));
    }
    if options.rounds > 0 {
        wait(SETTLING_TIME).await;
    }

    let measure = async |relay: &IdleRelay| relay.measure(options.seconds).await;
    report.compare(CASE, &sides, measure).await;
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

async fn beside_ingest(report: &mut ScenarioResults, options: &Options) {
    const CASE: &str = "ingest beside a worker without subscriptions";
    if !report.is_selected(CASE) {
        return;
    }

    let relays = Testbed::per_build(options).await;
    let ingests = start_each(&relays, "hooks-ingest").await;
    let builds = options
        .builds()
        .into_iter()
        .map(|(name, build)| (name, Some(build)));
    let sides: Vec<_> = builds.chain([("no worker".to_owned(), None)]).collect();

    let measure = async |build: &Option<String>| {
        let mut workers = Vec::new();
        let folder = build.as_deref().unwrap_or_default();
        let relay = &relays[folder];
        let ingest = &ingests[folder];
        let address = ingest.address().await;
        if build.is_some() {
            workers.push(relay.start("hooks-push-worker").await);
        }

        let services = [("ingest", slice::from_ref(ingest)), ("worker", &workers)];
        let meter = relay.meter(&services).await;
        let values = meter
            .end(accepted(&[address], FULL, &None, options.seconds).await)
            .await;

        for worker in &workers {
            stop(worker).await;
        }
        values
    };

    report.compare(CASE, &sides, measure).await;
}

async fn wait(time: Duration) {
    let started = Instant::now();
    until(2 * time, "the measured time", async || {
        started.elapsed() >= time
    })
    .await;
}

//! `sustained`: ingest runs at 16 connections for minutes, and subscriptions send every event.
//! Unlike in a short round, checkpoints and the search indexer take their share of the machine.

use crate::ingest::{self, SIXTEEN_CONNECTIONS};
use crate::options::Options;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values};
use crate::tail_latency::percentiles;
use crate::{console, load, receiver, statements};
use hooks_testkit::pg::Cluster;
use hooks_testkit::process::Service;
use hooks_testkit::{TIMEOUT, until};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The longest period with a rate of its own. An average over the whole run would hide a stall.
const PERIOD: Duration = Duration::from_secs(10);

pub async fn run(options: &Options) {
    // These are PostgreSQL's defaults. The other scenarios avoid checkpoints.
    let cluster_options = || {
        statements::cluster_options()
            .with("max_wal_size", "1GB")
            .with("checkpoint_timeout", "5min")
    };

    // With a cluster for each measurement, none pays for the checkpoint of another.
    let measure = async |build: &String| {
        let cluster = Cluster::start(cluster_options()).await;
        let relay = Testbed::on(&cluster, build).await;
        relay.store_past_days(options).await;
        let inspector = [relay.start("hooks-inspector").await];

        let measurement = store_and_deliver(&relay, &inspector, options);
        let values = console::open_during(&relay, &inspector[0], options, measurement).await;
        stop(&inspector[0]).await;
        values
    };

    let title = match options.subscriptions {
        1 => "one subscription".to_owned(),
        count => format!("{count} subscriptions"),
    };
    let mut report = ScenarioResults::new(options);
    report.compare(&title, &options.builds(), measure).await;
    report.finish();
}

/// The times are from sending a webhook to its request at the receiver. The costs are per delivery,
/// and include storing and indexing the events.
async fn store_and_deliver(relay: &Testbed, inspector: &[Service], options: &Options) -> Values {
    let time = options.seconds;
    let arrived: Arc<Mutex<Vec<f64>>> = Arc::default();
    let record = arrived.clone();
    let sink = receiver::start(move |head| {
        record.lock().push(load::milliseconds_since_sent(head));
        Duration::ZERO
    });
    let sink = sink.await;
    let take_arrived = || std::mem::take(&mut *arrived.lock());

    for number in 0..options.subscriptions {
        relay
            .subscribe(&format!("sink-{number}"), "s0", sink, &[])
            .await;
    }

    let ingest = [relay.start("hooks-ingest").await];
    let worker = [relay.start("hooks-push-worker").await];
    let address = ingest[0].address().await;

    load::burst(address, 1).await;
    until(TIMEOUT, "the first delivery", async || {
        !take_arrived().is_empty()
    })
    .await;

    let meter = relay
        .meter(&[
            ("ingest", &ingest),
            ("worker", &worker),
            ("inspector", inspector),
        ])
        .await;
    let began = Instant::now();
    let periods = time.div_duration_f64(PERIOD).ceil() as u32;

    let mut accepted = 0.0;
    let mut times = Vec::new();
    let mut slowest_rate = f64::INFINITY;
    for _ in 0..periods {
        let period_began = Instant::now();
        accepted += ingest::accepted(&[address], SIXTEEN_CONNECTIONS, &None, time / periods).await;

        let deliveries = take_arrived();
        let rate = deliveries.len() as f64 / period_began.elapsed().as_secs_f64();
        slowest_rate = slowest_rate.min(rate);
        times.extend(deliveries);
    }
    let delivered = times.len() as f64;
    let seconds = began.elapsed().as_secs_f64();

    let mut values = vec![
        ("accepted per second".to_owned(), accepted / seconds),
        ("delivered per second".to_owned(), delivered / seconds),
        ("the same in the slowest period".to_owned(), slowest_rate),
        (
            "waiting at the end".to_owned(),
            accepted * options.subscriptions as f64 - delivered,
        ),
    ];
    let costs = meter.end_without_rate(delivered).await;
    values.extend(percentiles(&times));
    values.extend(costs);

    tokio::join!(stop(&ingest[0]), stop(&worker[0]));
    values
}

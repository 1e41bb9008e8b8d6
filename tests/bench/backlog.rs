//! `backlog`: one worker delivers a backlog to a receiver that responds at once, for each kind of
//! subscription. Other settings have their defaults, and every measurement has a new database.

use crate::distance::DATABASE_DELAY;
use crate::options::Options;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values};
use crate::{console, load, receiver};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::Service;
use hooks_testkit::{TIMEOUT, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The time after the first delivery in which the window grows and connections open.
const WARM_UP: Duration = Duration::from_millis(500);
/// Short enough to notice the end of a backlog before the worker is idle.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Events per second of the busy source.
const BUSY_RATE: u32 = 1_000;
/// Parses the whole body and builds a new one, as a script for a chat service does.
const SCRIPT: &str = "function handler(webhook) {
  webhook.payload = {text: `${webhook.payload.type}: ${webhook.payload.data?.id}`};
  return webhook;
}";
const ORDERED: Kind<'static> = Kind::new("ordered", &["--ordered"], 1_200);
const ONE_KEY: Kind<'static> = Kind::new("one key", &["--ordering-key", "data.id"], 800);

/// A kind of subscription.
#[derive(Debug, Clone, Copy)]
struct Kind<'a> {
    name: &'a str,
    /// The options of `subscriptions add`.
    settings: &'a [&'a str],
    /// Events to store per second of the run: somewhat more than two cores deliver.
    events_per_second: u32,
}

impl<'a> Kind<'a> {
    const fn new(name: &'a str, settings: &'a [&'a str], events_per_second: u32) -> Self {
        Self {
            name,
            settings,
            events_per_second,
        }
    }
}

pub async fn run(options: &Options) {
    let folder = ConfigFile::write("");
    let script = folder.add_file("script.js", SCRIPT);
    let transform = ["--transform", script.to_str().expect("a path")];
    let kinds = [
        Kind::new("plain", &[], 8_000),
        Kind::new("filter", &["--where", "customer>=0"], 6_000),
        Kind::new("1,000 keys", &["--ordering-key", "customer"], 4_000),
        Kind::new("script", &transform, 4_000),
        ORDERED,
        ONE_KEY,
    ];

    let mut report = ScenarioResults::new(options);
    let builds = options.builds();
    for kind in kinds {
        let name = format!("{}, local", kind.name);
        let nearby = async |build: &String| {
            let relay = Testbed::from_build(build).await;
            console::beside(&relay, options, alone(&relay, kind, options)).await
        };
        report.compare(&name, &builds, nearby).await;

        // In `bench quick`, `defaults` shows that the distance works.
        if options.rounds == 0 {
            continue;
        }

        let name = format!("{}, 2 ms away", kind.name);
        let distant = async |build: &String| {
            let relay = Testbed::from_build(build).await.at_distance(DATABASE_DELAY);
            console::beside(&relay, options, alone(&relay, kind, options)).await
        };
        report.compare(&name, &builds, distant).await;
    }

    for kind in [ORDERED, ONE_KEY] {
        let name = format!("{}, beside a busy source", kind.name);
        let measure = async |build: &String| {
            let relay = Testbed::from_build(build).await;
            console::beside(&relay, options, beside_busy_source(&relay, kind, options)).await
        };
        report.compare(&name, &builds, measure).await;
    }

    report.finish();
}

async fn alone(relay: &Testbed, kind: Kind<'_>, options: &Options) -> Values {
    let backlog = Backlog::start(relay, kind, options).await;
    backlog.warm_up().await;

    let meter = relay.meter(&[("worker", &backlog.worker)]).await;
    let delivered = backlog.count_during(options.seconds).await;
    let values = meter.end(delivered as f64).await;

    stop(&backlog.worker[0]).await;
    values
}

/// Measures a backlog while the same worker delivers what ingest accepts for another source.
///
/// The costs are per delivery of either source, and PostgreSQL's include storing the new events.
async fn beside_busy_source(relay: &Testbed, kind: Kind<'_>, options: &Options) -> Values {
    let (address, others) = receiver::counting(Duration::ZERO).await;
    relay.subscribe("busy", "s0", address, &[]).await;
    let ingest = relay.start("hooks-ingest").await;

    let backlog = Backlog::start(relay, kind, options).await;
    let load_time = backlog.warm_up_time + options.seconds;
    let mut responses = load::open_loop(ingest.address().await, BUSY_RATE, load_time).await;
    backlog.warm_up().await;

    let meter = relay.meter(&[("worker", &backlog.worker)]).await;
    let began = Instant::now();
    others.store(0, Ordering::Relaxed);
    let ordered = backlog.count_during(options.seconds).await as f64;
    let unordered = others.load(Ordering::Relaxed) as f64;
    let seconds = began.elapsed().as_secs_f64();

    let mut values = vec![
        ("per second".to_owned(), ordered / seconds),
        (
            "per second of the busy source".to_owned(),
            unordered / seconds,
        ),
    ];
    values.extend(meter.end_without_rate(ordered + unordered).await);

    // The load panics if ingest stops before its last response.
    while responses.recv().await.is_some() {}
    tokio::join!(stop(&ingest), stop(&backlog.worker[0]));
    values
}

/// Events of the source `s1` that a worker is delivering.
struct Backlog {
    worker: [Service; 1],
    events: usize,
    received: Arc<AtomicUsize>,
    warm_up_time: Duration,
}

impl Backlog {
    /// Subscribes, stores the events, and waits until a new worker has delivered the first.
    async fn start(relay: &Testbed, kind: Kind<'_>, options: &Options) -> Self {
        let (address, received) = receiver::counting(Duration::ZERO).await;
        relay.subscribe("sink", "s1", address, kind.settings).await;

        let warm_up_time = WARM_UP.min(options.seconds);
        let seconds = (warm_up_time + options.seconds).as_secs_f64();
        let enough = seconds * f64::from(kind.events_per_second);
        let events = options.events.unwrap_or(enough as usize);
        relay.store_for_customers("s1", events).await;

        let worker = [relay.start("hooks-push-worker").await];
        until(TIMEOUT, "the first delivery", async || {
            received.load(Ordering::Relaxed) > 0
        })
        .await;

        Self {
            worker,
            events,
            received,
            warm_up_time,
        }
    }

    /// Waits for the steady state, but leaves most of the events for the measurement.
    async fn warm_up(&self) {
        self.wait(self.warm_up_time, self.events / 4).await;
    }

    /// Counts the deliveries of this time. Returns earlier if the backlog is nearly used up, so
    /// that its size never limits the rate.
    async fn count_during(&self, time: Duration) -> usize {
        let before = self.delivered();
        self.wait(time, self.events * 19 / 20).await;
        self.delivered() - before
    }

    /// Waits until the time has passed, or the receiver has this many events in all.
    async fn wait(&self, time: Duration, events: usize) {
        let began = Instant::now();
        while began.elapsed() < time && self.delivered() < events {
            sleep(POLL_INTERVAL).await;
        }
    }

    fn delivered(&self) -> usize {
        self.received.load(Ordering::Relaxed)
    }
}

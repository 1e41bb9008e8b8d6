//! `defaults`: the conditions of production, with default settings. Every measurement has a new database.

mod receivers;
mod subscriptions;

use crate::ingest::{self, SIXTEEN_CONNECTIONS};
use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{Report, Values, counted};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The round trip to a database in another availability zone.
const DATABASE_DELAY: Duration = Duration::from_millis(2);

/// How much the cases measure.
#[derive(Debug, Clone, Copy)]
struct Size {
    seconds: Duration,
    /// `bench quick` divides numbers and waiting times by this.
    divisor: u32,
}

impl Size {
    fn count(self, full: usize) -> usize {
        full / self.divisor as usize
    }

    fn time(self, seconds: f64) -> Duration {
        Duration::from_secs_f64(seconds) / self.divisor
    }
}

pub async fn run(options: &Options) {
    let size = Size {
        seconds: options.seconds,
        divisor: if options.rounds == 0 { 20 } else { 1 },
    };
    let (mut report, builds) = (Report::new(options), options.builds());
    let new = async |folder: &String| Testbed::from_build(folder).await;
    let far = async |folder: &String| new(folder).await.at_distance(DATABASE_DELAY);
    for (name, behaviour) in receivers::STEADY {
        report
            .compare(name, &builds, async |build| {
                receivers::steady(&new(build).await, behaviour(), size).await
            })
            .await;
    }
    for (name, burst) in receivers::BURSTS {
        report
            .compare(name, &builds, async |build| {
                receivers::burst(&new(build).await, burst, size).await
            })
            .await;
    }
    report
        .compare("during ingest", &builds, async |build| {
            live(&new(build).await, size).await
        })
        .await;
    report
        .compare(
            "during ingest, database 2 ms away",
            &builds,
            async |build| live(&far(build).await, size).await,
        )
        .await;
    let measure =
        async |build: &String| subscriptions::latency(&far(build).await, 0, false, size).await;
    report
        .compare("latency, database 2 ms away", &builds, measure)
        .await;
    for (others, waiting) in [(0, false), (1_000, false), (10_000, false), (10_000, true)] {
        let others = size.count(others);
        let name = format!(
            "latency, {} {}",
            counted(others, "other"),
            if waiting { "retrying" } else { "idle" }
        );
        let measure = async |build: &String| {
            subscriptions::latency(&new(build).await, others, waiting, size).await
        };
        report.compare(&name, &builds, measure).await;
    }
    let wide = size.count(1_000);
    let measure = async |build: &String| subscriptions::fan_out(&new(build).await, wide).await;
    report
        .compare(
            &format!("one event to {}", counted(wide, "subscription")),
            &builds,
            measure,
        )
        .await;
    let measure = async |build: &String| {
        ingest::with_ingest(&new(build).await, SIXTEEN_CONNECTIONS, size.seconds).await
    };
    report
        .compare("ingest alone, 16 connections", &builds, measure)
        .await;
    report.finish();
}

/// Ingest runs at 16 connections, and the receiver responds at once. Measures from the third second on.
async fn live(relay: &Testbed, size: Size) -> Values {
    let received = Arc::new(AtomicUsize::new(0));
    let count = received.clone();
    let receiver = receiver::start(move |_| {
        count.fetch_add(1, Ordering::Relaxed);
        Duration::ZERO
    });
    relay.subscribe("sink", "s0", receiver.await, &[]).await;
    let (ingest, worker) = (
        relay.start("hooks-ingest").await,
        relay.start("hooks-push-worker").await,
    );
    let address = [ingest.address().await];
    let load = async |time| {
        let before = received.load(Ordering::Relaxed);
        let accepted = ingest::accepted(&address, SIXTEEN_CONNECTIONS, &None, time).await;
        (accepted, (received.load(Ordering::Relaxed) - before) as f64)
    };
    let early = load(size.time(2.0)).await;
    let (accepted, delivered) = load(size.seconds).await;
    tokio::join!(stop(&ingest), stop(&worker));
    vec![
        (
            "accepted per second".to_owned(),
            accepted / size.seconds.as_secs_f64(),
        ),
        (
            "delivered per second".to_owned(),
            delivered / size.seconds.as_secs_f64(),
        ),
        (
            "waiting at the end".to_owned(),
            early.0 + accepted - early.1 - delivered,
        ),
    ]
}

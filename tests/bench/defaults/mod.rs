//! `defaults`: the conditions of production, with default settings. Every measurement has a new
//! database.

mod receivers;
mod subscriptions;

use crate::distance::DATABASE_DELAY;
use crate::ingest::{self, SIXTEEN_CONNECTIONS};
use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values, counted};
use std::sync::atomic::Ordering;
use std::time::Duration;
use subscriptions::OtherState;

/// How much the cases measure.
#[derive(Debug, Clone, Copy)]
struct RunSize {
    seconds: Duration,
    /// `bench quick` divides numbers and waiting times by this.
    divisor: u32,
}

impl RunSize {
    fn count(self, full: usize) -> usize {
        full / self.divisor as usize
    }

    fn time(self, seconds: f64) -> Duration {
        Duration::from_secs_f64(seconds) / self.divisor
    }
}

pub async fn run(options: &Options) {
    let size = RunSize {
        seconds: options.seconds,
        divisor: if options.rounds == 0 { 20 } else { 1 },
    };
    let mut report = ScenarioResults::new(options);
    let builds = options.builds();
    let nearby_relay = async |folder: &String| Testbed::from_build(folder).await;
    let distant_relay =
        async |folder: &String| nearby_relay(folder).await.at_distance(DATABASE_DELAY);

    for (name, behaviour) in receivers::STEADY {
        report
            .compare(name, &builds, async |build| {
                receivers::steady(&nearby_relay(build).await, behaviour(), size).await
            })
            .await;
    }

    for (name, burst) in receivers::BURSTS {
        report
            .compare(name, &builds, async |build| {
                receivers::burst(&nearby_relay(build).await, burst, size).await
            })
            .await;
    }

    report
        .compare("during ingest", &builds, async |build| {
            live(&nearby_relay(build).await, size).await
        })
        .await;
    report
        .compare(
            "during ingest, database 2 ms away",
            &builds,
            async |build| live(&distant_relay(build).await, size).await,
        )
        .await;

    let measure = async |build: &String| {
        subscriptions::latency(&distant_relay(build).await, 0, OtherState::Idle, size).await
    };
    report
        .compare("latency, database 2 ms away", &builds, measure)
        .await;

    let measure = async |build: &String| {
        subscriptions::latency_beside_notifications(&nearby_relay(build).await, size).await
    };
    report
        .compare("latency, beside other notifications", &builds, measure)
        .await;

    for (others, state) in [
        (0, OtherState::Idle),
        (1_000, OtherState::Idle),
        (10_000, OtherState::Idle),
        (10_000, OtherState::Retrying),
    ] {
        let others = size.count(others);
        let name = format!("latency, {} {}", counted(others, "other"), state.label());
        let measure = async |build: &String| {
            subscriptions::latency(&nearby_relay(build).await, others, state, size).await
        };
        report.compare(&name, &builds, measure).await;
    }

    let fan_out = size.count(1_000);
    let measure = async |build: &String| {
        subscriptions::fan_out(&nearby_relay(build).await, fan_out, size).await
    };
    report
        .compare(
            &format!("one event to {}", counted(fan_out, "subscription")),
            &builds,
            measure,
        )
        .await;

    let measure = async |build: &String| {
        ingest::with_ingest(
            &nearby_relay(build).await,
            SIXTEEN_CONNECTIONS,
            size.seconds,
        )
        .await
    };
    report
        .compare("ingest alone, 16 connections", &builds, measure)
        .await;

    report.finish();
}

/// Ingest runs at 16 connections, and the receiver responds at once. Measures from the third second
/// on.
async fn live(relay: &Testbed, size: RunSize) -> Values {
    let (sink, received) = receiver::counting(Duration::ZERO).await;
    relay.subscribe("sink", "s0", sink, &[]).await;

    let ingest = relay.start("hooks-ingest").await;
    let worker = relay.start("hooks-push-worker").await;
    let address = [ingest.address().await];
    let load = async |time| {
        let before = received.load(Ordering::Relaxed);
        let accepted = ingest::accepted(&address, SIXTEEN_CONNECTIONS, &None, time).await;
        (accepted, (received.load(Ordering::Relaxed) - before) as f64)
    };

    let (warm_up_accepted, warm_up_delivered) = load(size.time(2.0)).await;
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
            warm_up_accepted + accepted - warm_up_delivered - delivered,
        ),
    ]
}

//! `fanout`: stores a burst of events for one, a thousand and ten thousand listeners of a source,
//! and measures until all of them have every event. Then sends ten events per second, and measures
//! from each request to each listener.

use crate::listener::Listeners;
use crate::load;
use crate::meter::Meter;
use crate::options::{Options, Side};
use crate::relay::{Testbed, start_each, stop};
use crate::report::{ScenarioResults, Values, counted};
use crate::tail_latency::percentiles;
use hooks_server::raise_descriptors;
use std::net::SocketAddr;
use std::slice;
use std::time::{Duration, Instant};

const MESSAGES: usize = 400_000;
const PAUSE: Duration = Duration::from_millis(100);

/// How to send how many events.
#[derive(Clone, Copy)]
enum Traffic {
    Burst(usize),
    Paced(usize),
}

pub async fn run(options: &Options) {
    let relays = Testbed::per_build(options).await;
    let ingests = start_each(&relays, "hooks-ingest").await;
    let messages = options.events.unwrap_or(MESSAGES);

    // Each listener takes two file descriptors of hooks-subscribe. It keeps an eighth of its
    // connections for new ones, and about 600 for other requests and tokens.
    let max_listeners = usize::try_from(raise_descriptors() / 2)
        .map_or(usize::MAX, |half| (half - half / 8).saturating_sub(650));

    let mut report = ScenarioResults::new(options);
    let bursts = [1, 1_000, 10_000]
        .into_iter()
        .filter(|listeners| *listeners <= messages);
    let bursts = bursts.map(|listeners| {
        (
            listeners,
            Traffic::Burst((messages / listeners).clamp(1, 2_000)),
            "a burst",
        )
    });
    let paced = (
        1_000,
        Traffic::Paced(options.seconds.div_duration_f64(PAUSE) as usize),
        "10 events per second",
    );

    for (listeners, events, load) in bursts.chain([paced]) {
        let listeners = listeners.min(max_listeners);
        let measure = async |side: &Side| match side {
            Side::Build(folder) => {
                let relay = &relays[folder];
                let ingest = &ingests[folder];
                let subscribe = relay.start("hooks-subscribe").await;
                let services = [
                    ("ingest", slice::from_ref(ingest)),
                    ("subscribe", slice::from_ref(&subscribe)),
                ];
                let to = ingest.address().await;
                let from = subscribe.address().await;
                let values = stream(to, from, listeners, events, relay.meter(&services)).await;
                stop(&subscribe).await;
                values
            }
            Side::Peer(address) => {
                stream(*address, *address, listeners, events, options.peer_meter()).await
            }
        };

        let name = format!("{}, {load}", counted(listeners, "listener"));
        report.compare(&name, &options.sides(), measure).await;
    }

    report.finish();
}

/// Connects the listeners, and measures how they get the events. `meter` starts when it is first
/// awaited.
async fn stream(
    to: SocketAddr,
    from: SocketAddr,
    listeners: usize,
    events: Traffic,
    meter: impl Future<Output = Meter<'_>>,
) -> Values {
    let connected = Listeners::connect(from, listeners, "latest").await;
    let meter = meter.await;

    match events {
        Traffic::Burst(events) => {
            load::burst(to, events).await;
            connected.wait(events * listeners).await;
            meter.end((events * listeners) as f64).await
        }
        Traffic::Paced(events) => {
            let mut pace = tokio::time::interval(PAUSE);
            let mut milliseconds = Vec::new();
            for number in 1..=events {
                pace.tick().await;
                let sent = Instant::now();
                load::burst(to, 1).await;

                let arrivals = connected.wait(number * listeners).await;
                milliseconds.extend(
                    arrivals
                        .iter()
                        .map(|at| (*at - sent).as_secs_f64() * 1000.0),
                );
            }

            let costs = meter.end_without_rate((events * listeners) as f64).await;
            [percentiles(&milliseconds), costs].concat()
        }
    }
}

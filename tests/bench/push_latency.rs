//! `push-latency`: measures the time from the provider's 2xx to the request at a push receiver, while a million events
//! wait for another subscription whose receiver takes a second per request. The baseline is the same load while that
//! subscription is paused.

use crate::options::Options;
use crate::receiver::{self, header};
use crate::relay::{Relay, stop};
use crate::report::Report;
use crate::tail_latency::latencies;
use std::slice;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::unbounded_channel;

const BACKLOG: usize = 1_000_000;

pub async fn run(options: &Options) {
    let relay = Relay::new().await;
    let slow = receiver::start(|_| Duration::from_secs(1)).await;
    let (arrived, mut arrivals) = unbounded_channel();
    let fast = receiver::start(move |head| {
        let id = header(head, "x-hooks-delivery-id").unwrap_or_default();
        let _ = arrived.send((id.to_owned(), Instant::now()));
        Duration::ZERO
    });
    relay.subscribe("fast", "s0", fast.await, &["--max-in-flight", "100"]).await;
    relay.subscribe("slow", "s1", slow, &[]).await;
    relay.store("s1", options.events.unwrap_or(BACKLOG), b"{}").await;
    relay.client.batch_execute("vacuum analyze events").await.expect("vacuum");
    let ingest = relay.start("hooks-ingest").await;
    let address = ingest.address().await;

    let mut report = Report::new(options);
    let builds =
        options.builds("hooks-push-worker").into_iter().map(|(name, build)| (name, (build, "active")));
    let without = ("no backlog".to_owned(), ("hooks-push-worker".to_owned(), "paused"));
    let sides: Vec<_> = builds.chain([without]).collect();
    // Both rates are too low for the pause between claims, which adds up to 20 ms.
    for rate in [100, 1_000] {
        let measure = async |(build, state): &(String, &str)| {
            let sql = "update subscription_cursors set state = $1 where source = 's1'";
            relay.database.execute(sql, &[state]).await;
            let worker = relay.start(build).await;
            let services = [("ingest", slice::from_ref(&ingest)), ("worker", slice::from_ref(&worker))];
            let meter = relay.meter(&services);
            let values = latencies(address, rate, options.seconds, &mut arrivals, meter).await;
            stop(&worker).await;
            values
        };
        report.compare(&format!("from the 2xx to the receiver, {rate} events/s"), &sides, measure).await;
    }
    report.finish();
}

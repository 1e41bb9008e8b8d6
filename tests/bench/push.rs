//! `push`: delivers a backlog of 1.5 KB events to a local receiver that responds at once, with one,
//! two and four workers. Then delivers events while ingest accepts them.

use crate::load;
use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values, counted};
use hooks_testkit::until;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const BACKLOG: usize = 50_000;
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(300);

pub async fn run(options: &Options) {
    let mut sides = Vec::new();
    for (name, folder) in options.builds() {
        let relay = Testbed::from_build(&folder).await;
        sides.push((name, (subscribe(&relay).await, relay)));
    }

    let backlog = options.events.unwrap_or(BACKLOG);
    let mut report = ScenarioResults::new(options);
    for workers in [1, 2, 4] {
        report
            .compare(
                &counted(workers, "worker"),
                &sides,
                async |(received, relay)| {
                    drain(relay, "hooks-push-worker", workers, backlog, received).await
                },
            )
            .await;
    }

    report
        .compare(
            "accepted and delivered, 16 connections",
            &sides,
            async |(received, relay)| live(relay, backlog.div_ceil(2), received).await,
        )
        .await;

    report.finish();
}

/// Measures from the first webhook until the receiver has the last one.
async fn live(relay: &Testbed, events: usize, received: &AtomicUsize) -> Values {
    let ingest = [relay.start("hooks-ingest").await];
    let worker = [relay.start("hooks-push-worker").await];
    relay
        .client
        .batch_execute("vacuum analyze deliveries")
        .await
        .expect("vacuum");

    let expected = received.load(Ordering::Relaxed) + events;
    let meter = relay
        .meter(&[("ingest", &ingest), ("worker", &worker)])
        .await;
    load::burst(ingest[0].address().await, events).await;
    until(BACKLOG_TIMEOUT, "the events to arrive", async || {
        received.load(Ordering::Relaxed) >= expected
    })
    .await;
    let values = meter.end(events as f64).await;

    tokio::join!(stop(&ingest[0]), stop(&worker[0]));
    values
}

/// Subscribes a receiver that responds at once to the source `s0`. Returns the number of its
/// requests.
pub async fn subscribe(relay: &Testbed) -> Arc<AtomicUsize> {
    let (address, received) = receiver::counting(Duration::ZERO).await;
    relay
        .subscribe("sink", "s0", address, &["--max-in-flight", "200"])
        .await;
    received
}

/// Stores events, and measures until they are delivered and recorded.
pub async fn drain(
    relay: &Testbed,
    build: &str,
    workers: usize,
    backlog: usize,
    received: &AtomicUsize,
) -> Values {
    let run = async |sql: &str| relay.client.batch_execute(sql).await.expect("a statement");

    // The workers wait until the measurement begins, and do not deliver earlier events.
    run(
        "update subscription_cursors c set state = 'paused', cursor = h.last_sequence
        from source_heads h where h.source = c.source",
    )
    .await;
    let mut running = Vec::new();
    for _ in 0..workers {
        running.push(relay.start(build).await);
    }

    relay.store("s0", backlog, &load::body(1)).await;
    run("vacuum analyze deliveries").await;
    run("vacuum analyze attempts").await;

    let before = received.load(Ordering::Relaxed);
    let meter = relay.meter(&[("workers", &running)]).await;
    run("update subscription_cursors set state = 'active'; notify hooks, '*'").await;
    let all = async || received.load(Ordering::Relaxed) - before >= backlog;
    until(BACKLOG_TIMEOUT, "the backlog to arrive", all).await;

    let done =
        "select not exists (select from deliveries where state in ('pending', 'processing'))";
    let recorded = async || {
        relay
            .client
            .query_one(done, &[])
            .await
            .expect("a state")
            .get::<_, bool>(0)
    };
    until(BACKLOG_TIMEOUT, "the results to be recorded", recorded).await;
    let values = meter.end(backlog as f64).await;

    for service in &running {
        stop(service).await;
    }
    values
}

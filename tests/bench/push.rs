//! `push`: delivers a backlog of 1.5 KB events to a local receiver that responds at once.

use crate::load;
use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values};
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
    report
        .compare("1 worker", &sides, async |(received, relay)| {
            drain(relay, backlog, received).await
        })
        .await;
    report.finish();
}

/// Subscribes a receiver that responds at once to the source `s0`. Returns the number of its
/// requests.
async fn subscribe(relay: &Testbed) -> Arc<AtomicUsize> {
    let (address, received) = receiver::counting(Duration::ZERO).await;
    relay
        .subscribe("sink", "s0", address, &["--max-in-flight", "200"])
        .await;
    received
}

/// Stores events, and measures until they are delivered and recorded.
async fn drain(relay: &Testbed, backlog: usize, received: &AtomicUsize) -> Values {
    let run = async |sql: &str| relay.client.batch_execute(sql).await.expect("a statement");

    // The worker waits until the measurement begins, and does not deliver earlier events.
    run(
        "update subscription_cursors c set state = 'paused', cursor = h.last_sequence
        from source_heads h where h.source = c.source",
    )
    .await;
    let worker = [relay.start("hooks-push-worker").await];

    relay.store("s0", backlog, &load::body(1)).await;
    run("vacuum analyze deliveries").await;
    run("vacuum analyze attempts").await;

    let before = received.load(Ordering::Relaxed);
    let meter = relay.meter(&[("worker", &worker)]).await;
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

    stop(&worker[0]).await;
    values
}

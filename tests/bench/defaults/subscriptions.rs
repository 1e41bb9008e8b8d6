//! Single events, and many subscriptions.

use super::RunSize;
use crate::relay::{Testbed, stop};
use crate::report::{Values, median};
use crate::tail_latency::percentiles;
use crate::{load, receiver};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::Service;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

/// Subscriptions that never send, so their secrets do not matter. With $2, each has a delivery that
/// is due in an hour.
const OTHERS: &str = "
    with subscriptions as (
        insert into subscriptions (id, source, name, url, secret, created_by)
        select 'other_' || n, 's1', 'other' || n, url, secret, created_by
        from subscriptions, generate_series(1, $1::bigint) n
        returning id
    ),
    cursors as (
        insert into subscription_cursors (subscription_id, source, cursor)
        select id, 's1', 1 from subscriptions
    )
    insert into deliveries (id, subscription_id, source, sequence, received_at, state, attempts,
        cycle_attempts, next_attempt_at)
    select 'dlv_' || id, id, 's1', 1, now(), 'pending', 1, 1, now() + interval '1 hour'
    from subscriptions
    where $2";

/// The pause between the commits of another application: it makes about 300 a second.
const APPLICATION_PAUSE: Duration = Duration::from_millis(2);

/// What the other subscriptions do while [`latency`] measures one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OtherState {
    Idle,
    Retrying,
}

impl OtherState {
    pub fn label(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Retrying => "retrying",
        }
    }
}

/// The time from sending a webhook to its request at the receiver, beside `others` subscriptions of
/// another source.
pub async fn latency(relay: &Testbed, others: usize, state: OtherState, size: RunSize) -> Values {
    let (address, mut arrivals) = timing_receiver().await;
    relay.subscribe("sink", "s0", address, &[]).await;

    let are_waiting = state == OtherState::Retrying;
    relay.store("s1", 1, b"{}").await;
    relay
        .database
        .execute(OTHERS, &[&(others as i64), &are_waiting])
        .await;
    relay
        .client
        .batch_execute("vacuum analyze")
        .await
        .expect("vacuum");

    let ingest = [relay.start("hooks-ingest").await];
    let worker = [relay.start("hooks-push-worker").await];
    // Its search index competes with the delivery.
    let inspector = relay.start("hooks-inspector").await;
    one_event(&ingest[0], &mut arrivals, 1).await;

    let meter = relay
        .meter(&[("ingest", &ingest), ("worker", &worker)])
        .await;
    let began = Instant::now();
    let mut times = Vec::new();
    while began.elapsed() < size.seconds {
        times.push(one_event(&ingest[0], &mut arrivals, 1).await);
    }

    let mut values = percentiles(&times);
    values.extend(meter.end_without_rate(times.len() as f64).await);

    tokio::join!(stop(&ingest[0]), stop(&worker[0]), stop(&inspector));
    values
}

/// As [`latency`], while another application on the server writes and notifies. Each of its commits
/// holds the lock of all notifications until it is flushed (docs/design/storage.md#notifications).
/// The costs include its own.
pub async fn latency_beside_notifications(relay: &Testbed, size: RunSize) -> Values {
    let client = relay.database.client().await;
    let create = "create table public.orders (id int)";
    client.batch_execute(create).await.expect("a table");

    let application = tokio::spawn(async move {
        loop {
            let order = "insert into public.orders values (1); notify orders";
            client.batch_execute(order).await.expect("an order");
            tokio::time::sleep(APPLICATION_PAUSE).await;
        }
    });

    let values = latency(relay, 0, OtherState::Idle, size).await;
    application.abort();
    values
}

/// The time from sending a webhook until all subscriptions have sent it. They have the same host.
pub async fn fan_out(relay: &Testbed, subscriptions: usize, size: RunSize) -> Values {
    let (address, mut arrivals) = timing_receiver().await;
    let all: String = (0..subscriptions)
        .map(|n| format!("    f{n}: {{source: s0, url: 'http://{address}/{n}'}}\n"))
        .collect();
    let file = ConfigFile::write(&format!(
        "sources:\n  s0: {{verifier: github, secret: benchmark}}\npush:\n  subscriptions:\n{all}"
    ));

    relay.store("s0", 0, b"").await;
    relay
        .operate(&[
            "subscriptions",
            "apply",
            "--yes",
            "--json",
            file.path().to_str().expect("a path"),
        ])
        .await;
    relay
        .client
        .batch_execute("vacuum analyze")
        .await
        .expect("vacuum");

    let ingest = relay.start("hooks-ingest").await;
    let worker = [relay.start("hooks-push-worker").await];
    let first = one_event(&ingest, &mut arrivals, subscriptions).await;

    let meter = relay.meter(&[("worker", &worker)]).await;
    let mut times = Vec::new();
    let began = Instant::now();
    while began.elapsed() < size.seconds {
        times.push(one_event(&ingest, &mut arrivals, subscriptions).await);
    }

    let mut values = vec![
        ("first event, ms".to_owned(), first),
        ("later events, ms".to_owned(), median(&times)),
    ];
    let deliveries = times.len() * subscriptions;
    values.extend(meter.end_without_rate(deliveries as f64).await);

    tokio::join!(stop(&ingest), stop(&worker[0]));
    values
}

async fn timing_receiver() -> (SocketAddr, UnboundedReceiver<Instant>) {
    let (arrived, arrivals) = unbounded_channel();
    let address = receiver::start(move |_| {
        let _ = arrived.send(Instant::now());
        Duration::ZERO
    });
    (address.await, arrivals)
}

/// Sends a webhook when the relay is at rest. Returns the milliseconds until this many requests
/// have arrived.
async fn one_event(
    ingest: &Service,
    arrivals: &mut UnboundedReceiver<Instant>,
    requests: usize,
) -> f64 {
    tokio::time::sleep(Duration::from_micros(30_000 + 300 * requests as u64)).await;
    let address = ingest.address().await;

    let began = Instant::now();
    load::burst(address, 1).await;

    let mut last = began;
    for _ in 0..requests {
        let next = tokio::time::timeout(Duration::from_secs(60), arrivals.recv()).await;
        last = next.ok().flatten().expect("a request within a minute");
    }

    (last - began).as_secs_f64() * 1000.0
}

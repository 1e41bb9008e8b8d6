//! The memory per idle listener, measured on the real process.

use crate::support::{Writer, fresh_event, mint};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::Launch;
use hooks_testkit::sse::Stream;
use hooks_testkit::{TIMEOUT, http, until};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const LISTENERS: usize = 2_000;
/// Maximum memory per idle listener, in KiB.
const MAX_KIB_EACH: f64 = 32.0;

const YAML: &str = "
sources:
  idle: {verifier: github, secret: unused}
  busy: {verifier: github, secret: unused}
";

async fn metric(admin: SocketAddr, name: &str) -> f64 {
    let text = http::get(admin, "/metrics", &[]).await.text();
    let line = text.lines().find(|line| {
        line.strip_prefix(name)
            .is_some_and(|rest| rest.starts_with(' '))
    });
    line.and_then(|line| line.rsplit(' ').next()?.parse().ok())
        .unwrap_or(0.0)
}

/// Opens many streams, fifty at a time.
async fn open_many(
    address: SocketAddr,
    token: &str,
    path: &'static str,
    count: usize,
) -> Vec<Stream> {
    let mut streams = Vec::with_capacity(count);
    while streams.len() < count {
        let openings: Vec<_> = (0..50.min(count - streams.len()))
            .map(|_| {
                let token = token.to_owned();
                tokio::spawn(async move { Stream::open(address, path, &token).await })
            })
            .collect();
        for opening in openings {
            streams.push(opening.await.expect("open a stream"));
        }
    }
    streams
}

/// Slowest and median time from append to arrival on the busy source.
async fn latencies(writer: &Writer, stream: &mut Stream) -> (Duration, Duration) {
    let mut all = Vec::new();
    for _ in 0..100 {
        let began = Instant::now();
        writer
            .append(&NewEvent {
                source: "busy",
                ..fresh_event()
            })
            .await;
        stream.next_message(TIMEOUT).await;
        all.push(began.elapsed());
    }

    all.sort_unstable();
    (all[all.len() - 1], all[all.len() / 2])
}

#[tokio::test(flavor = "multi_thread")]
async fn two_thousand_idle_listeners_use_little_memory() {
    let db = TestDb::create().await;
    let token = mint(&db, "listener", &["idle", "busy"]).await;
    let writer = Writer::new(&db).await;
    let config = ConfigFile::write(YAML);
    let (variable, url) = db.env_for("subscribe");
    let service = Launch::service("hooks-subscribe")
        .config(config.path())
        .env(variable, url);
    let service = service.start_ready(TIMEOUT).await;
    let address = service.address().await;
    let admin = service.admin().await;

    // Open some streams first, so that shared memory is allocated before the first measurement.
    let mut busy = Stream::open(address, "/subscribe/busy", &token).await;
    let warm = open_many(address, &token, "/subscribe/idle", 50).await;
    let alone = latencies(&writer, &mut busy).await;
    let before = service.rss_kib();

    let streams = open_many(address, &token, "/subscribe/idle", LISTENERS).await;
    until(TIMEOUT, "the listeners", async || {
        metric(admin, "hooks_subscribe_listeners{source=\"idle\"}").await
            == (LISTENERS + warm.len()) as f64
    })
    .await;

    let after = service.rss_kib();
    let each = (after.saturating_sub(before)) as f64 / LISTENERS as f64;
    let with_idle = latencies(&writer, &mut busy).await;

    println!(
        "{LISTENERS} idle listeners: {before} KiB before, {after} KiB after, {each:.1} KiB each"
    );
    println!(
        "append to arrival, slowest and median: alone {alone:?}, with idle listeners {with_idle:?}"
    );
    assert!(each <= MAX_KIB_EACH, "{each:.1} KiB each");

    // Send one event to all of them.
    let cpu = service.cpu_seconds();
    let began = Instant::now();
    writer
        .append(&NewEvent {
            source: "idle",
            ..fresh_event()
        })
        .await;
    for mut stream in streams {
        stream.next_message(TIMEOUT).await;
    }

    println!(
        "one event to {LISTENERS}: {:?}, {:.3} CPU seconds",
        began.elapsed(),
        service.cpu_seconds() - cpu
    );
}

//! `ingest`: sends signed 1.5 KB webhooks. Ingest verifies and commits each one before it responds.
//! Measures one connection, 64 connections, and what a second process adds.

use crate::options::{Options, Side};
use crate::relay::{SOURCES, Testbed, stop};
use crate::report::{ScenarioResults, Values, counted};
use crate::{console, load};
use hooks_testkit::until;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How the load is spread.
#[derive(Debug, Clone, Copy)]
pub struct LoadProfile {
    pub connections: usize,
    pub sources: usize,
    processes: usize,
}

const fn profile(connections: usize, sources: usize, processes: usize) -> LoadProfile {
    LoadProfile {
        connections,
        sources,
        processes,
    }
}

const PROFILES: [LoadProfile; 3] = [profile(1, 1, 1), ONE_SOURCE, profile(64, 1, 2)];
/// For benchmarks that only need a full load.
pub const FULL: LoadProfile = profile(64, SOURCES, 1);
/// As much as one source can take.
pub const ONE_SOURCE: LoadProfile = profile(64, 1, 1);
/// A few providers at once.
pub const SIXTEEN_CONNECTIONS: LoadProfile = profile(16, 1, 1);

impl fmt::Display for LoadProfile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}, {}",
            counted(self.connections, "connection"),
            counted(self.sources, "source")
        )?;
        if self.processes == 1 {
            Ok(())
        } else {
            write!(f, ", {} processes", self.processes)
        }
    }
}

pub async fn run(options: &Options) {
    let relays = Testbed::per_build(options).await;
    for relay in relays.values() {
        relay.store_past_days(options).await;
    }

    let seconds = options.seconds;
    let mut report = ScenarioResults::new(options);

    for profile in PROFILES {
        let measure = async |side: &Side| match side {
            Side::Build(folder) => {
                let relay = &relays[folder];
                console::beside(relay, options, with_ingest(relay, profile, seconds)).await
            }
            Side::Peer(address) => {
                let meter = options.peer_meter().await;
                meter
                    .end(accepted(&[*address], profile, &options.beside_request, seconds).await)
                    .await
            }
        };
        report
            .compare(&profile.to_string(), &options.sides(), measure)
            .await;
    }

    assert_no_gaps(&relays[""]).await;
    report.finish();
}

pub async fn with_ingest(relay: &Testbed, profile: LoadProfile, seconds: Duration) -> Values {
    let mut services = Vec::new();
    let mut addresses = Vec::new();
    for _ in 0..profile.processes {
        let service = relay.start("hooks-ingest").await;
        addresses.push(service.address().await);
        services.push(service);
    }

    let meter = relay.meter(&[("ingest", &services)]).await;
    let values = meter
        .end(accepted(&addresses, profile, &None, seconds).await)
        .await;

    for service in &services {
        stop(service).await;
    }
    values
}

/// Sends as many events as the servers accept. Returns their number.
pub async fn accepted(
    addresses: &[SocketAddr],
    profile: LoadProfile,
    template: &Option<Arc<str>>,
    seconds: Duration,
) -> f64 {
    let ended = Arc::new(AtomicBool::new(false));
    let began = Instant::now();

    let share = LoadProfile {
        connections: profile.connections / addresses.len(),
        ..profile
    };
    let senders: Vec<_> = addresses
        .iter()
        .map(|address| load::closed_loop(*address, share, template.clone(), ended.clone()))
        .map(tokio::spawn)
        .collect();

    until(2 * seconds, "the measured time", async || {
        began.elapsed() >= seconds
    })
    .await;
    ended.store(true, Ordering::Relaxed);

    let mut accepted = 0;
    for sender in senders {
        accepted += sender.await.expect("the load");
    }
    accepted as f64
}

/// Like [`accepted`], but returns the events per second.
pub async fn accepted_per_second(
    addresses: &[SocketAddr],
    profile: LoadProfile,
    seconds: Duration,
) -> f64 {
    let began = Instant::now();
    accepted(addresses, profile, &None, seconds).await / began.elapsed().as_secs_f64()
}

/// Checks that the sequence numbers of every source have no gaps.
async fn assert_no_gaps(relay: &Testbed) {
    let sql = "select count(*) as stored, count(distinct (source, sequence)) as numbers, \
        (select coalesce(sum(last_sequence), 0)::bigint from source_heads) as heads \
        from events";
    let row = relay.database.query_one(sql, &[]).await;
    let stored: i64 = row.get("stored");
    let numbers: i64 = row.get("numbers");
    let heads: i64 = row.get("heads");

    assert!(
        stored == numbers && stored == heads,
        "{stored} stored, {numbers} numbers, heads at {heads}"
    );
    println!("\n{stored} events stored, no gaps in their sequence numbers");
}

//! `ingest`: sends signed 1.5 KB webhooks. Ingest verifies and commits each one before it responds. Measures several
//! numbers of connections, sources and processes.
//!
//! The limit inserts the same rows with `unnest`, in batches of 100 over one connection. This is what PostgreSQL can
//! store without verification and without clients that wait for a response.

use crate::load;
use crate::options::{Options, Side};
use crate::relay::{Relay, SOURCES, stop};
use crate::report::{Report, Values, counted};
use hooks_testkit::until;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How the load is spread.
#[derive(Debug, Clone, Copy)]
pub struct Shape {
    connections: usize,
    sources: usize,
    processes: usize,
}

const fn shape(connections: usize, sources: usize, processes: usize) -> Shape {
    Shape { connections, sources, processes }
}

const SHAPES: [Shape; 8] = [
    shape(1, 1, 1),
    shape(32, 1, 1),
    shape(64, 1, 1),
    shape(1, SOURCES, 1),
    shape(32, SOURCES, 1),
    shape(64, SOURCES, 1),
    shape(64, SOURCES, 2),
    shape(64, 1, 2),
];
/// For benchmarks that only need a full load.
pub const FULL: Shape = shape(64, SOURCES, 1);
/// As much as one source can take.
pub const ONE_SOURCE: Shape = shape(64, 1, 1);
const BATCH: i64 = 100;

const INSERT: &str = "insert into events (source, sequence, received_at, event_id, dedupe_key, delivery_id, \
    event_type, provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256) \
    select 'baseline', sequence, now(), event_id, dedupe_key, delivery_id, 'deploy_ended', now(), 'POST', \
    '/ingest/baseline', headers, true, '127.0.0.1', body, sha \
    from unnest($1::bigint[], $2::text[], $3::bytea[], $4::text[], $5::bytea[], $6::bytea[], $7::bytea[]) \
    as rows(sequence, event_id, dedupe_key, delivery_id, headers, body, sha)";

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", counted(self.connections, "connection"), counted(self.sources, "source"))?;
        if self.processes == 1 { Ok(()) } else { write!(f, ", {} processes", self.processes) }
    }
}

pub async fn run(options: &Options) {
    let relay = Relay::new().await;
    let mut report = Report::new(options);
    for shape in SHAPES {
        let measure = async |side: &Side| match side {
            Side::Build(build) => of_build(&relay, build, shape, options.seconds).await,
            Side::Peer(address) => {
                let meter = options.peer_meter().await;
                meter.end(accepted(&[*address], shape, &options.beside_request, options.seconds).await).await
            }
        };
        report.compare(&shape.to_string(), &options.sides("hooks-ingest"), measure).await;
    }
    let sides = [("8 sources", FULL), ("1 source", ONE_SOURCE)].map(|(name, shape)| (name.to_owned(), shape));
    let measure = async |shape: &Shape| of_build(&relay, "hooks-ingest", *shape, options.seconds).await;
    report.compare("64 connections, 8 sources against 1", &sides, measure).await;
    let mut sequence = 0;
    let limit = [("PostgreSQL".to_owned(), ())];
    report
        .compare("limit: batches of 100", &limit, async |()| {
            without(&relay, &mut sequence, options.seconds).await
        })
        .await;
    check(&relay).await;
    report.finish();
}

async fn of_build(relay: &Relay, build: &str, shape: Shape, seconds: Duration) -> Values {
    let (mut services, mut addresses) = (Vec::new(), Vec::new());
    for _ in 0..shape.processes {
        let service = relay.start(build).await;
        addresses.push(service.address().await);
        services.push(service);
    }
    let meter = relay.meter(&[("ingest", &services)]).await;
    let values = meter.end(accepted(&addresses, shape, &None, seconds).await).await;
    for service in &services {
        stop(service).await;
    }
    values
}

/// Sends as many events as the servers accept. Returns their number.
pub async fn accepted(
    addresses: &[SocketAddr],
    shape: Shape,
    template: &Option<Arc<str>>,
    seconds: Duration,
) -> f64 {
    let ended = Arc::new(AtomicBool::new(false));
    let began = Instant::now();
    let share = shape.connections / addresses.len();
    let running: Vec<_> = addresses
        .iter()
        .map(|address| load::closed_loop(*address, shape.sources, share, template.clone(), ended.clone()))
        .map(tokio::spawn)
        .collect();
    until(2 * seconds, "the measured time", async || began.elapsed() >= seconds).await;
    ended.store(true, Ordering::Relaxed);
    let mut accepted = 0;
    for running in running {
        accepted += running.await.expect("the load");
    }
    accepted as f64
}

/// Like [`accepted`], but returns the events per second.
pub async fn offered(addresses: &[SocketAddr], shape: Shape, seconds: Duration) -> f64 {
    let began = Instant::now();
    accepted(addresses, shape, &None, seconds).await / began.elapsed().as_secs_f64()
}

/// Inserts batches without ingest.
async fn without(relay: &Relay, sequence: &mut i64, seconds: Duration) -> Values {
    let statement = relay.client.prepare(INSERT).await.expect("the baseline statement");
    let headers = vec![b'h'; 330];
    let meter = relay.meter(&[]).await;
    let (began, mut stored) = (Instant::now(), 0);
    while began.elapsed() < seconds {
        let numbers: Vec<i64> = (*sequence + 1..=*sequence + BATCH).collect();
        *sequence += BATCH;
        let ids: Vec<String> = numbers.iter().map(|n| format!("evt_{n:026}")).collect();
        let keys: Vec<Vec<u8>> = numbers.iter().map(|n| [&n.to_be_bytes()[..]; 4].concat()).collect();
        let bodies: Vec<Vec<u8>> = numbers.iter().map(|n| load::body(*n as u64)).collect();
        let heads: Vec<&[u8]> = numbers.iter().map(|_| headers.as_slice()).collect();
        let values: [&(dyn tokio_postgres::types::ToSql + Sync); 7] =
            [&numbers, &ids, &keys, &ids, &heads, &bodies, &keys];
        relay.client.execute(&statement, &values).await.expect("the baseline insert");
        stored += BATCH;
    }
    meter.end(stored as f64).await
}

/// Checks that the sequence numbers of every source have no gaps.
async fn check(relay: &Relay) {
    let sql = "select count(*) as stored, count(distinct (source, sequence)) as numbers, \
        (select sum(last_sequence)::bigint from source_heads) as heads from events where source <> 'baseline'";
    let row = relay.database.query_one(sql, &[]).await;
    let (stored, numbers, heads): (i64, i64, i64) = (row.get("stored"), row.get("numbers"), row.get("heads"));
    assert!(stored == numbers && stored == heads, "{stored} stored, {numbers} numbers, heads at {heads}");
    println!("\n{stored} events stored, no gaps in their sequence numbers");
}

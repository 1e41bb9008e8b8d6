//! Conformance: complete records although workers are killed, isolation of receivers, and limits.

use crate::support::rig::{Rig, SOURCE, backlog_size};
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, small_or_full, until_done};
use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_request_is_accounted_for_when_workers_are_killed() {
    const SUBSCRIPTIONS: i32 = 10;
    let events: i32 = small_or_full(100, 1_000);
    let kills: i64 = small_or_full(4, 16);
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere(Script::status(200).delay(Duration::from_millis(30)));
    for n in 0..SUBSCRIPTIONS {
        rig.subscribe(&n.to_string(), &receiver.url(&format!("/{n}")))
            .await;
    }
    rig.many_events(events).await;

    let push = "lease: 6s, attempt_timeout: 1s, connect_timeout: 1s, margin: 2s, drain: 3s, \
        concurrency: 64";
    let file = ConfigFile::write(&rig.yaml(push));
    let launch = || Program::PushWorker.launch(&file).start();
    let mut workers: VecDeque<Service> = (0..4).map(|_| launch()).collect();

    let total = i64::from(events * SUBSCRIPTIONS);
    let wait_for_delivered = async |goal: i64| {
        until_done(TIMEOUT, "more deliveries", async || {
            let delivered = rig.count("delivered").await;
            if delivered >= goal {
                Ok(())
            } else {
                Err(delivered)
            }
        })
        .await;
    };

    // The kills fall into the first half, so that every worker is still busy.
    let mut held = 0;
    for number in 1..=kills {
        wait_for_delivered(total / 2 * number / kills).await;
        let oldest = workers.pop_front().expect("a worker");
        held += kill(&rig, oldest).await;
        workers.push_back(launch());
    }
    wait_for_delivered(total).await;

    for worker in workers {
        worker.signal(Signal::Term);
        worker.wait_exit(TIMEOUT).await;
    }

    let ledger = Ledger::read(&rig, &receiver).await;
    println!(
        "ledger: events {events}, kills {kills}, deliveries held at the kills {held}, {ledger:?}"
    );
    assert_eq!(ledger.deliveries, total);
    assert_eq!(ledger.delivered, total);
    assert_eq!(ledger.gaps, 0, "attempt numbers have no gaps");
    assert!(held > 0, "no worker was killed while it held a delivery");
    let allowed = held + ledger.late + ledger.unsuccessful;
    assert!(
        ledger.duplicates <= allowed,
        "{} duplicates, {allowed} allowed",
        ledger.duplicates
    );
    let unaccounted = ledger.requests - ledger.attempts;
    let possible = -ledger.unsuccessful..=held;
    assert!(
        possible.contains(&unaccounted),
        "{unaccounted} requests without an attempt, {held} held at the kills"
    );
}

/// Kills a worker and returns how many deliveries it held. Nobody has taken them over yet, because
/// their leases last a few more seconds.
async fn kill(rig: &Rig, worker: Service) -> i64 {
    let name = worker
        .wait_log("claiming deliveries under this name", TIMEOUT)
        .await;
    let name = name
        .split("worker=")
        .nth(1)
        .and_then(|rest| rest.split_whitespace().next())
        .expect("a name")
        .to_owned();

    worker.signal(Signal::Kill);
    worker.wait_exit(TIMEOUT).await;
    let held = "select count(*) from deliveries where state = 'processing' and claimed_by = $1";
    rig.db.query_one(held, &[&name]).await.get(0)
}

#[derive(Debug)]
struct Ledger {
    deliveries: i64,
    delivered: i64,
    requests: i64,
    attempts: i64,
    late: i64,
    /// Failed attempts, for example because of timeouts on a slow machine.
    unsuccessful: i64,
    duplicates: i64,
    gaps: i64,
}

impl Ledger {
    async fn read(rig: &Rig, receiver: &Receiver) -> Self {
        let row = rig
            .db
            .query_one(
                "select count(*) as deliveries,
                 count(*) filter (where state = 'delivered') as delivered,
                     (select count(*) from attempts) as attempts,
                     (select count(*) from attempts where late) as late,
                     (select count(*) from attempts where outcome <> 'succeeded') as unsuccessful,
                     (select count(*) from (
                         select d.id from deliveries d left join attempts a on a.delivery_id = d.id
                         group by d.id, d.attempts
                         having count(a.number) <> d.attempts or max(a.number) <> d.attempts) g) as
                             gaps
                 from deliveries",
                &[],
            )
            .await;

        let mut seen: HashMap<(String, String), i64> = HashMap::new();
        let requests = receiver.requests();
        for request in &requests {
            let event = request
                .header("X-Hooks-Event-Id")
                .unwrap_or_default()
                .to_owned();
            *seen.entry((request.path().to_owned(), event)).or_default() += 1;
        }

        Self {
            deliveries: row.get("deliveries"),
            delivered: row.get("delivered"),
            requests: requests.len() as i64,
            attempts: row.get("attempts"),
            late: row.get("late"),
            unsuccessful: row.get("unsuccessful"),
            duplicates: seen.values().map(|times| times - 1).sum(),
            gaps: row.get("gaps"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failing_receivers_do_not_delay_others() {
    let rig = Rig::new().await;
    let fast = Receiver::start().await;
    let slow = Receiver::start().await;
    slow.respond_elsewhere(Script::hang());
    let refusing = format!("http://127.0.0.1:{}/", hooks_testkit::port::free());
    for n in 0..20 {
        rig.subscribe(&format!("hanging {n}"), &slow.url(&format!("/{n}")))
            .await;
        rig.subscribe(&format!("refusing {n}"), &refusing).await;
    }
    let good = rig.subscribe("fast", &fast.url("/")).await;
    let events = small_or_full(60, 1_250);
    rig.many_events(events).await;
    rig.db
        .execute(
            "update subscription_cursors set cursor = (select last_sequence from source_heads
             where source = $1)
             where subscription_id = $2",
            &[&SOURCE, &good],
        )
        .await;

    let worker = rig
        .worker("concurrency: 64, attempt_timeout: 300s, lease: 400s")
        .await;

    // When all refusing receivers have been paused, the hanging ones hold as many slots as they can
    // get. That takes about 20 attempts for each, in the few slots that are left.
    let progress = "select (select count(*) from attempts), count(*)
        from subscription_cursors where backoff_seconds > 0";
    until_done(
        TIMEOUT,
        "the failing receivers to hold all slots that they can get",
        async || {
            let row = rig.db.query_one(progress, &[]).await;
            let attempts: i64 = row.get(0);
            let paused: i64 = row.get(1);
            let hanging = slow.in_flight();

            if paused == 20 && hanging >= 20 {
                return Ok(());
            }
            Err(format!(
                "{attempts} attempts, {paused} paused, {hanging} hanging"
            ))
        },
    )
    .await;

    let mut delays = Vec::new();
    for n in 1..=20 {
        let began = Instant::now();
        rig.events(1).await;
        fast.wait_for(n, TIMEOUT).await;
        delays.push(began.elapsed());
    }

    delays.sort();
    println!(
        "with {events} events pending for each of 40 failing receivers,
         another one got its events after {:?} (median), {:?} (max)",
        delays[10], delays[19]
    );
    assert_eq!(slow.hang_ups(), 0, "no hanging attempt has ended");
    worker.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn backlog_takes_limited_memory_and_connections_at_any_size() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_elsewhere(Script::endless(
        vec![b'x'; 64 << 10],
        Duration::from_millis(1),
    ));
    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.max_in_flight = 100;
    rig.subscribe_with(new).await;
    rig.many_events(backlog_size()).await;

    let file = ConfigFile::write(&rig.yaml("concurrency: 100"));
    let worker = Program::PushWorker.launch(&file).start_ready(TIMEOUT).await;
    let before = worker.rss_kib();
    let most_connections = Cell::new(0);
    // Both are more than the 1,000 deliveries that are created at first.
    let goal = small_or_full(1_100, 3_000);
    until_done(TIMEOUT, "enough deliveries", async || {
        let row = rig
            .db
            .query_one(
                "select count(*) from pg_stat_activity
                where usename = 'hooks_push_worker' and datname = current_database()",
                &[],
            )
            .await;
        most_connections.set(most_connections.get().max(row.get::<_, i64>(0)));
        let delivered = rig.count("delivered").await;
        if delivered >= goal {
            Ok(())
        } else {
            Err(delivered)
        }
    })
    .await;

    let after = worker.rss_kib();
    let rows: i64 = rig
        .db
        .query_one(
            "select count(*) from deliveries where completed_at is null",
            &[],
        )
        .await
        .get(0);
    println!(
        "memory {before} KiB -> {after} KiB, {} database connections, {rows} open rows",
        most_connections.get()
    );
    assert!(after < before + 128 * 1024, "{before} KiB -> {after} KiB");
    assert!(
        most_connections.get() <= 8 && rows <= 1_000,
        "the backlog stays in the log"
    );
    worker.signal(Signal::Term);
    assert!(worker.wait_exit(TIMEOUT).await.success());
}

//! `report`: times `hooksctl report` on a day of events with ten subscriptions, and on a tenth of
//! that day. The times should differ by ten, and the memory should not.

use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::ScenarioResults;
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::{Service, binary};
use hooks_testkit::relay::ADMIN;
use std::process::Stdio;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

const EVENTS: usize = 1_000_000;
/// The events arrive in this many bursts, which are spread evenly over the day.
const BURSTS: usize = 1_000;
const DAY: Duration = Duration::from_hours(24);

const QUESTIONS: [(&str, &str); 7] = [
    ("totals of ten subscriptions", ""),
    ("the same by hour and type", "--by hour,type"),
    ("totals of one subscription", "-s sub_1"),
    ("the same for one type", "-s sub_1 --type order.1"),
    ("CSV of one subscription", "-s sub_1 --events --csv"),
    ("the same with a field", "-s sub_1 --field customer --csv"),
    (
        "CSV of what ten have recovered",
        "--outcome recovered --field customer --csv",
    ),
];

/// Keeps the indexer from competing for the cores.
const LOCK_INDEXER: &str = "select pg_advisory_lock(7523094288207667817)";
const SUBSCRIPTIONS: &str = "
    insert into subscriptions (id, name, source, url, secret, created_by)
    select 'sub_' || n, 'sub_' || n, 's0', 'https://receiver.example/', '', ''
    from generate_series(0, 9) n;
    insert into subscription_cursors (subscription_id, source, cursor)
    select id, source, last_sequence from subscriptions join source_heads using (source)
    where source = 's0'";
/// The subscriptions' deliveries share their pages, as they do when workers keep up. One event in a
/// hundred has failed once for each.
const DELIVERIES: &str = "
    set session_replication_role = replica;
    insert into deliveries (id, subscription_id, source, sequence, received_at, state, attempts,
        cycle_attempts, next_attempt_at, completed_at, claimed_by)
    select 'dlv_' || lpad((10 * sequence + n)::text, 26, '0'), 'sub_' || n, source, sequence,
        received_at, 'delivered', 1 + (sequence % 100 = 0)::int, 1, received_at,
        received_at + (5 + sequence * (n + 7) % 300) * interval '1 millisecond', 'push-worker-1'
    from (select source, sequence, received_at from events where source = 's0' order by 2) event
    cross join lateral (select generate_series(0, 9) as n where sequence > 0 offset 0) subscription;
    insert into attempts (delivery_id, number, claim_token, started_at, duration_ms, outcome,
        status, url, worker, late)
    select id, number, gen_random_uuid(), received_at + (number - 1) * interval '5 seconds', 4,
        (array['http_error', 'succeeded'])[number], (array[500, 200])[number],
        'https://receiver.example/', claimed_by, false
    from deliveries, generate_series(1, 2) number
    where attempts = 2;
    reset session_replication_role";

pub async fn run(options: &Options) {
    let mut results = ScenarioResults::new(options);
    let relay = Testbed::new().await;
    store(&relay, options.events.unwrap_or(EVENTS)).await;

    let periods = [("a day", "25h"), ("a tenth", "144m")].map(|(side, age)| (side.to_owned(), age));
    for (name, arguments) in QUESTIONS {
        let measure = async |age: &&str| {
            // A new process has its own peak of memory.
            let inspector = relay.start("hooks-inspector").await;
            let began = Instant::now();
            let lines = count_lines(&inspector, &format!("report --since {age} {arguments}")).await;
            let values = [
                ("ms", began.elapsed().as_secs_f64() * 1e3),
                ("lines", lines as f64),
                ("MiB of the inspector", inspector.peak_kib() as f64 / 1024.0),
            ];
            stop(&inspector).await;
            Vec::from(values.map(|(unit, value)| (unit.to_owned(), value)))
        };
        results.compare(name, &periods, measure).await;
    }
    results.finish();
}

/// Stores orders of about 1 KB, of eight types, and their deliveries.
async fn store(relay: &Testbed, events: usize) {
    let bursts = BURSTS.min(events / 20).max(1);
    let start = OffsetDateTime::now_utc() - DAY;
    let note = "Leave the parcel at the door. ".repeat(30);

    for burst in 0..bursts {
        let event_type = format!("order.{}", burst % 8);
        let event = NewEvent {
            received_at: Some(start + DAY.mul_f64((burst + 1) as f64 / bursts as f64)),
            event_type: Some(&event_type),
            body: format!(r#"{{"customer": "cus_{burst}", "note": "{note}"}}"#).into(),
            ..NewEvent::of("s0")
        };
        let copies = (events / bursts) as i64;
        relay.database.append_copies(&event, copies).await;
    }

    // The inspector is ready only if it can decrypt some subscription's secret.
    let (receiver, _) = receiver::counting(Duration::ZERO).await;
    relay.subscribe("idle", "s1", receiver, &[]).await;

    for sql in [
        SUBSCRIPTIONS,
        DELIVERIES,
        "vacuum analyze",
        "checkpoint",
        LOCK_INDEXER,
    ] {
        relay.client.batch_execute(sql).await.expect(sql);
    }
}

/// Runs hooksctl, and counts the lines that it prints without keeping them.
async fn count_lines(inspector: &Service, command: &str) -> usize {
    let mut hooksctl = Command::new(binary("hooksctl"))
        .args(command.split_whitespace())
        .env("HOOKS_INSPECTOR", inspector.url("").await)
        .env("HOOKS_TOKEN", ADMIN)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .expect("hooksctl");

    let mut output = hooksctl.stdout.take().expect("a pipe");
    let mut buffer = vec![0; 1 << 16];
    let mut lines = 0;
    while let length @ 1.. = output.read(&mut buffer).await.expect("output") {
        lines += buffer[..length].iter().filter(|b| **b == b'\n').count();
    }

    assert!(
        hooksctl.wait().await.expect("an end").success(),
        "{command}"
    );
    lines
}

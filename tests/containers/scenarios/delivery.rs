//! Push workers are scaled and killed.

use crate::ledger;
use crate::link;
use crate::load;
use crate::report::say;
use crate::stack::Stack;
use hooks_testkit::until;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);
const EVENTS: usize = 5_000;
/// The events are sent in this many parts. A worker is killed when half of a part is delivered.
const KILLS: usize = 8;
const PART: usize = EVENTS / KILLS;
/// `max_in_flight` of the subscription, and so the maximum number of requests that one kill leaves unrecorded.
const IN_FLIGHT: u32 = 50;

/// Four workers deliver 5,000 events while one of them is killed every few seconds. Then the number of workers goes
/// down to one and up to four again. Every event must be delivered.
pub async fn everything_is_delivered_while_push_workers_are_killed() {
    let stack = Stack::new(&[]);
    stack
        .up(&["ingest", "push-worker", "inspector", "receiver"])
        .await;
    scale(&stack, 4).await;
    ledger::push_to_receiver(&stack, IN_FLIGHT).await;
    // Respond slowly, so that workers are killed during requests and each part takes a few seconds.
    ledger::set_receiver_response(&stack, Duration::from_millis(300), 200).await;
    let (began, mut outcome) = (Instant::now(), load::Outcome::default());
    for part in 0..KILLS {
        let prefix = format!("many-{part}");
        let ingest = stack.ingest();
        let sending = tokio::spawn(async move { load::send(ingest, &prefix, PART, 16).await });
        until_delivered_at_least(&stack, part * PART + PART / 2).await;
        let workers = stack.containers("push-worker").await;
        link::kill(&workers[part % workers.len()]).await;
        scale(&stack, 4).await;
        outcome.add(sending.await.expect("the provider"));
    }
    ledger::until_delivered(&stack, EVENTS, 120 * SECOND).await;
    say(format_args!(
        "{EVENTS} delivered in {:.0} s over {KILLS} kills",
        began.elapsed().as_secs_f64()
    ));
    ledger::holds_every_accepted(&stack, "many", &outcome).await;
    ledger::is_gapless(&stack).await;
    ledger::push_balances(&stack, EVENTS, KILLS * IN_FLIGHT as usize).await;

    // Stopped workers release their deliveries, so no delivery waits longer than a lease.
    load::send(stack.ingest(), "fewer", 300, 8).await;
    let fewer = Instant::now();
    scale(&stack, 1).await;
    ledger::until_delivered(&stack, EVENTS + 300, 60 * SECOND).await;
    say(format_args!(
        "300 more delivered in {:.0} s while three workers stopped",
        fewer.elapsed().as_secs_f64()
    ));
    scale(&stack, 4).await;
    load::send(stack.ingest(), "more", 300, 8).await;
    ledger::until_delivered(&stack, EVENTS + 600, 60 * SECOND).await;
    let waited = "select coalesce(max(extract(epoch from a.started_at - d.created_at)), 0) < 6 + 3 from attempts a \
                  join deliveries d on d.id = a.delivery_id join events e using (source, sequence) \
                  where a.number = 1 and e.provider_id like 'fewer-%'";
    assert_eq!(
        stack.psql(waited).await,
        "t",
        "a delivery waited longer than a lease"
    );
    ledger::push_balances(&stack, EVENTS + 600, KILLS * IN_FLIGHT as usize).await;
}

async fn until_delivered_at_least(stack: &Stack, count: usize) {
    let sql = "select count(*) from deliveries where state = 'delivered'";
    until(60 * SECOND, &format!("{count} deliveries"), async || {
        let delivered: usize = stack.psql(sql).await.parse().expect("a number");
        if delivered >= count {
            Ok(())
        } else {
            Err(format!("{delivered}"))
        }
    })
    .await;
}

async fn scale(stack: &Stack, workers: usize) {
    let scale = format!("push-worker={workers}");
    stack
        .compose(&[
            "up",
            "-d",
            "--no-build",
            "--no-recreate",
            "--no-deps",
            "--scale",
            &scale,
            "push-worker",
        ])
        .await;
}

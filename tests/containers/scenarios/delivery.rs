//! Push workers are scaled with Compose. The worker's `tests/slow/ledger.rs` kills them under
//! a larger load.

use crate::ledger;
use crate::link;
use crate::load;
use crate::report::say;
use crate::stack::Stack;
use hooks_testkit::TIMEOUT;
use std::time::{Duration, Instant};

/// The number of events in each of the three phases. Delivering them takes a few seconds.
const EVENTS: usize = 300;
/// `max_in_flight` of the subscription, and so the maximum number of requests that one kill leaves
/// unrecorded.
const IN_FLIGHT: u32 = 50;

/// One of four workers is killed and started again. Then the number of workers goes down to one and
/// up to four again. Every event must be delivered.
pub async fn everything_is_delivered_while_push_workers_are_scaled() {
    let stack = Stack::new(&[]);
    stack
        .up(&["ingest", "push-worker", "inspector", "receiver"])
        .await;
    stack.scale_workers(4).await;
    ledger::push_to_receiver(&stack, IN_FLIGHT).await;
    // Respond slowly, so that workers are killed and stopped during requests.
    ledger::set_receiver_response(&stack, Duration::from_millis(300), 200).await;

    let workers = stack.containers("push-worker").await;
    let kill = async {
        let has_begun = "select count(*) > 0 from deliveries where state = 'delivered'";
        stack.until_psql(TIMEOUT, has_begun, "t").await;
        link::kill(&workers[0]).await;
        stack.scale_workers(4).await;
    };
    let (outcome, ()) = tokio::join!(load::send(stack.ingest(), "killed", EVENTS, 16), kill);

    ledger::until_delivered(&stack, EVENTS, TIMEOUT).await;
    ledger::assert_stored_once(&stack, "killed", &outcome).await;
    ledger::assert_gapless(&stack).await;
    ledger::assert_deliveries_match(&stack, EVENTS, IN_FLIGHT as usize).await;

    // Stopped workers release their deliveries, so no delivery waits longer than a lease.
    load::send(stack.ingest(), "fewer", EVENTS, 8).await;
    let fewer = Instant::now();
    stack.scale_workers(1).await;
    ledger::until_delivered(&stack, 2 * EVENTS, TIMEOUT).await;
    say(format_args!(
        "{EVENTS} more delivered in {:.0} s while three workers stopped",
        fewer.elapsed().as_secs_f64()
    ));

    stack.scale_workers(4).await;
    load::send(stack.ingest(), "more", EVENTS, 8).await;
    ledger::until_delivered(&stack, 3 * EVENTS, TIMEOUT).await;

    let waited = "select coalesce(max(extract(epoch from a.started_at - d.created_at)), 0) < 6 + 3 \
        from attempts a \
        join deliveries d on d.id = a.delivery_id join events e using (source, sequence) \
        where a.number = 1 and e.provider_id like 'fewer-%'";
    assert_eq!(
        stack.psql(waited).await,
        "t",
        "a delivery waited longer than a lease"
    );
    ledger::assert_deliveries_match(&stack, 3 * EVENTS, IN_FLIGHT as usize).await;
}

//! Conformance: claiming (services/push-worker/README.md, "Conformance").

use crate::support::claims::claim_concurrently;
use crate::support::rig::{
    Rig, SOURCE, claim, claim_request, claim_up_to, count_claims_of, only_claim, record,
    record_all, release, success,
};
use hooks_core::config::{Service, parse};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::DeliveryId;
use hooks_push_api::settings::NewSubscription;
use hooks_push_worker::claim::plan::Revisit;
use hooks_push_worker::store::STATEMENTS;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;
use std::time::Duration;

#[tokio::test]
async fn every_statement_prepares_for_its_role() {
    let rig = Rig::new().await;
    let worker = rig.connection().await;
    let operator = rig.operator().await;

    for sql in STATEMENTS {
        worker
            .statement(*sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }
    for sql in hooks_inspector_domain::push::STATEMENTS {
        operator
            .statement(*sql)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    }

    rig.db
        .assert_new_columns_are_ignored(STATEMENTS.iter().map(|sql| sql.text))
        .await;
}

#[tokio::test]
async fn locked_delivery_is_skipped() {
    let rig = Rig::new().await;
    let due = rig.due(2).await;

    for locked in &due {
        let holder = rig.db.client().await;
        holder.batch_execute("begin").await.expect("begin");
        holder
            .query(
                "select from deliveries where id = $1 for update",
                &[&locked.id],
            )
            .await
            .expect("lock");
        let connection = rig.connection().await;

        // If the claim waited for the lock, it would fail because of the lock timeout.
        let claims = claim_up_to(&connection, 1).await;
        let other = due.iter().find(|claim| claim.id != locked.id).expect("two");
        assert_eq!(
            claims.iter().map(|c| &c.id).collect::<Vec<_>>(),
            [&other.id]
        );

        release(&connection, &claims).await;
        holder.batch_execute("rollback").await.expect("rollback");
    }
}

#[tokio::test]
async fn claims_do_not_wait_for_locks() {
    let rig = Rig::new().await;
    let due = rig.due(1).await;

    for lock in [
        "select from deliveries for update",
        "select from subscription_cursors for update",
    ] {
        let holder = rig.db.client().await;
        holder
            .batch_execute(&format!("begin; {lock}"))
            .await
            .expect("lock");
        assert_eq!(claim_up_to(&rig.connection().await, 10).await, []);
    }
    assert_eq!(rig.delivery(&due[0].id).await.state, "pending");
}

#[tokio::test]
async fn concurrent_claims_do_not_overlap() {
    let rig = Rig::new().await;
    let due: BTreeSet<DeliveryId> = rig.due(24).await.into_iter().map(|c| c.id).collect();

    let claims = claim_concurrently(&rig, 6, 24).await.concat();

    assert_eq!(claims.len(), 24);
    assert_eq!(claims.iter().cloned().collect::<BTreeSet<_>>(), due);

    for id in &due {
        let row = rig.delivery(id).await;
        let left = row.lease_left.expect("a lease");
        assert!(
            row.state == "processing" && left > 50.0 && left <= 60.0,
            "{row:?}"
        );
    }
}

#[tokio::test]
async fn claim_is_committed() {
    let rig = Rig::new().await;
    let claimed = rig.one_claimed(&rig.connection().await).await;
    let row = rig.delivery(&claimed.id).await;
    assert_eq!(row.counts(), ("processing", 0, 0));
    assert_eq!(row.token, Some(claimed.token));
}

#[tokio::test]
async fn delivery_is_not_claimed_during_its_lease() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.one_claimed(&connection).await;
    rig.advance(30.0).await;

    assert_eq!(claim_up_to(&connection, 10).await, []);
}

#[tokio::test]
async fn delivery_is_claimed_with_a_new_token_after_its_lease() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let first = rig.one_claimed(&connection).await;
    rig.advance(61.0).await;

    let again = only_claim(
        claim(&connection, &claim_request(10))
            .await
            .expect("a claim"),
    );

    assert_eq!(again.id, first.id);
    assert_ne!(again.token, first.token);
    assert_eq!(again.lost_claims, 1);
    assert!(!again.is_alone());
}

#[tokio::test]
async fn lease_ends_at_exactly_its_time() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    rig.one_claimed(&connection).await;

    // The claim compares this with the start time of its own statement, which is later.
    rig.db
        .execute(
            "update deliveries set claim_expires_at = clock_timestamp()",
            &[],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await.len(), 1);
}

#[tokio::test]
async fn only_one_worker_takes_over_a_lost_claim() {
    let rig = Rig::new().await;
    rig.one_claimed(&rig.connection().await).await;
    rig.advance(61.0).await;

    let mut claim_counts: Vec<usize> = claim_concurrently(&rig, 2, 10)
        .await
        .iter()
        .map(Vec::len)
        .collect();
    claim_counts.sort_unstable();
    assert_eq!(claim_counts, [0, 1]);
}

#[tokio::test]
async fn lost_claims_are_taken_over_within_the_usual_limits() {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", SOURCE, "http://127.0.0.1:9/");
    new.settings.max_in_flight = 20;
    let id = rig.subscribe_with(new).await;
    rig.many_events(20).await;
    rig.db
        .execute("update subscription_cursors set window_size = 20", &[])
        .await;
    let connection = rig.connection().await;
    assert_eq!(claim_up_to(&connection, 20).await.len(), 20);

    rig.advance(61.0).await;
    rig.db
        .execute(
            "update subscriptions set max_in_flight = 5 where id = $1",
            &[&id],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 20).await.len(), 5);
    assert_eq!(claim_up_to(&connection, 20).await, []);
}

#[tokio::test]
async fn delivered_delivery_is_never_claimed() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    record(&connection, success(&claimed)).await;
    rig.db
        .execute(
            "update deliveries set next_attempt_at = next_attempt_at - interval '1 day',
                 completed_at = completed_at - interval '1 day'",
            &[],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await, []);
}

#[tokio::test]
async fn max_in_flight_is_exact_with_concurrent_claims() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(200).await;

    let claimed: usize = claim_concurrently(&rig, 8, 50)
        .await
        .iter()
        .map(Vec::len)
        .sum();
    assert_eq!(claimed, 10);
    assert_eq!(claim_up_to(&rig.connection().await, 50).await, []);
}

#[tokio::test]
async fn worker_with_older_protocol_neither_claims_nor_records() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    rig.events(1).await;
    rig.advance(61.0).await;
    rig.db
        .execute(
            "update claim_protocol set version = $1 + 1",
            &[&PROTOCOL_VERSION],
        )
        .await;

    assert_eq!(claim_up_to(&connection, 10).await, []);

    let recorded = record_all(&connection, 1, &[success(&claimed)]).await;
    assert_eq!(recorded, []);
    assert_eq!(
        rig.delivery(&claimed.id).await.counts(),
        ("processing", 0, 0)
    );
}

#[tokio::test]
async fn constraints_enforce_the_invariants() {
    let rig = Rig::new().await;
    rig.one_claimed(&rig.connection().await).await;
    let client = rig.db.client().await;

    for broken in [
        "state = 'pending'",
        "claim_token = null",
        "claim_expires_at = null",
        "state = 'delivered', claim_token = null, claim_expires_at = null",
        "completed_at = now()",
        "state = 'lost'",
        "cycle_attempts = 1",
        "failure = 'why'",
    ] {
        let rejected = client
            .execute(&format!("update deliveries set {broken}"), &[])
            .await;
        assert!(
            rejected.is_err_and(|error| error.code().is_some_and(|c| c.code() == "23514")),
            "{broken}"
        );
    }
}

#[tokio::test]
async fn unproven_subscriptions_get_one_delivery_and_a_share_of_the_rest() {
    let rig = Rig::new().await;
    let held = rig.subscribe("held", "http://127.0.0.1:9/").await;
    let other = rig.subscribe("other", "http://127.0.0.1:9/").await;
    let proven = rig.subscribe("proven", "http://127.0.0.1:9/").await;
    rig.many_events(20).await;
    rig.db
        .execute(
            "update subscription_cursors set last_attempt_succeeded = subscription_id = $1",
            &[&proven],
        )
        .await;
    let connection = rig.connection().await;

    // The budget of 18 is six for each subscription.
    for (more, expected) in [
        (0, [0, 1, 6]),
        (1, [0, 1, 6]),
        (4, [2, 3, 6]),
        (usize::MAX, [6, 6, 6]),
    ] {
        let mut request = claim_request(18);
        request.capacity.slots_in_use = [(held.clone(), 1)].into();
        request.capacity.more_for_unproven = more;

        let batch = claim(&connection, &request).await.expect("a claim");

        let counts = [&held, &other, &proven].map(|id| count_claims_of(&batch.claims, id));
        assert_eq!(counts, expected, "{more}");
        release(&connection, &batch.claims).await;
    }
}

#[tokio::test]
async fn events_and_retries_of_a_paused_source_wait() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("held", &receiver.url("/")).await;
    rig.events(1).await;

    // One delivery is due, and one event has no delivery yet.
    let connection = rig.connection().await;
    release(&connection, &claim_up_to(&connection, 1).await).await;
    rig.events(1).await;

    let mut paused = claim_request(10);
    paused.paused_sources = vec![SOURCE.to_owned()];
    let held = claim(&connection, &paused).await.expect("a claim");
    assert!(held.claims.is_empty(), "{:?}", held.claims);

    // The same with a whole worker, whose configuration pauses the source.
    let yaml = rig
        .yaml("")
        .replace("verifier: github", "verifier: github, paused: true");
    let config = parse(
        "hooks.yaml",
        &yaml,
        ".".as_ref(),
        Service::PushWorker,
        &|_| None,
    )
    .expect("valid");
    let worker = rig.start(config, |dependencies| dependencies).await;
    worker.stop().await;
    assert_eq!(receiver.requests().len(), 0);
    assert_eq!(rig.count("delivered").await, 0);

    let worker = rig.worker("").await;
    assert_eq!(receiver.wait_for(2, TIMEOUT).await.len(), 2);

    until(TIMEOUT, "both to be delivered", async || {
        match rig.count("delivered").await {
            2 => Ok(()),
            count => Err(count),
        }
    })
    .await;
    worker.stop().await;
}

#[tokio::test]
async fn worker_pauses_between_claims_neither_for_a_few_events_nor_for_a_backlog() {
    for (events, claimed, pauses) in [(32, 32, false), (33, 33, true), (101, 100, false)] {
        let rig = Rig::new().await;
        rig.subscribe("one", "http://127.0.0.1:9/").await;
        rig.db
            .execute("update subscription_cursors set window_size = 200", &[])
            .await;
        rig.many_events(events).await;

        let batch = claim(&rig.connection().await, &claim_request(200))
            .await
            .expect("a claim");

        assert_eq!(batch.claims.len(), claimed, "{events} events");
        assert_eq!(batch.keeps_up_with_load(), pauses, "{events} events");
    }
}

#[tokio::test]
async fn subscription_at_its_limit_continues_while_another_always_has_work() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond("/limited", Script::status(200).after(gate.clone()));
    rig.subscribe("limited", &receiver.url("/limited")).await;
    let busy = rig.subscribe("busy", &receiver.url("/busy")).await;

    // Every claim for `busy` stores its next event, so the worker never waits.
    let endless = format!(
        "update subscriptions set max_in_flight = case name when 'busy' then 200 else 1 end;
        create function one_more() returns trigger language plpgsql security definer
             set search_path from current as $$ begin
            update source_heads set last_sequence = new.sequence + 1 where source = new.source;
            insert into events select copy.* from events e,
                jsonb_populate_record(e, jsonb_build_object('sequence', new.sequence + 1)) copy
            where e.source = new.source and e.sequence = 1;
            perform pg_notify('hooks', new.source);
            return null;
        end $$;
        create trigger one_more after insert on deliveries for each row
            when (new.subscription_id = '{busy}')
        execute function one_more()"
    );
    rig.db
        .client()
        .await
        .batch_execute(&endless)
        .await
        .expect("a trigger");
    rig.events(1).await;

    let worker = rig.worker("").await;
    until(TIMEOUT, "requests for busy", async || {
        receiver.requests_to("/busy").len() >= 10
    })
    .await;

    gate.open();
    until(TIMEOUT, "requests for limited", async || {
        receiver.requests_to("/limited").len() >= 5
    })
    .await;
    worker.stop().await;
}

#[tokio::test]
async fn retries_that_left_room_for_a_new_event_are_looked_at_again_at_once() {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    let connection = rig.connection().await;
    rig.events(9).await;
    release(&connection, &claim_up_to(&connection, 9).await).await;
    rig.db
        .execute(
            "update deliveries set attempts = 1, cycle_attempts = 1",
            &[],
        )
        .await;
    rig.events(1).await;

    let batch = claim(&connection, &claim_request(10))
        .await
        .expect("a claim");

    assert_eq!(
        batch.claims.len(),
        6,
        "half of the window, and the new event"
    );
    assert!(
        batch
            .unfinished
            .contains(&(id, Revisit::After(Duration::ZERO)))
    );
}

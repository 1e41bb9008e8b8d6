//! Conformance: claiming (services/push-worker/README.md, "Conformance").

use crate::support::claims::claim_concurrently;
use crate::support::rig::{
    Rig, SOURCE, claim, claim_request, claim_up_to, count_claims_of, record, release, success,
};
use hooks_core::config::{Service, parse};
use hooks_core::event::delivery::DeliveryId;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;

#[tokio::test]
async fn concurrent_claims_get_as_many_as_they_request() {
    let rig = Rig::new().await;
    rig.due(40).await;

    let claims = claim_concurrently(&rig, 4, 5).await;

    assert_eq!(
        claims.iter().map(Vec::len).collect::<Vec<_>>(),
        [5, 5, 5, 5]
    );
    assert_eq!(
        claims.concat().into_iter().collect::<BTreeSet<_>>().len(),
        20
    );
}

/// A worker's statement can begin before another worker commits, and get the cursor's lock after.
#[tokio::test]
async fn measuring_sees_a_claim_that_is_newer_than_its_statement() {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(1).await;
    let holder = rig.db.client().await;
    let hold = "begin; select pg_advisory_xact_lock(1)";
    holder.batch_execute(hold).await.expect("a lock");

    let measure = "select in_flight
        from measure_subscriptions((select array[$1::text] from pg_advisory_xact_lock(1)), 1, 1, 1)";
    let claim_meanwhile = async {
        let waiting = "select count(*) from pg_stat_activity
            where wait_event = 'advisory' and datname = current_database()";
        rig.db.wait_for(waiting, "1").await;
        claim_up_to(&rig.connection().await, 1).await;
        holder.batch_execute("commit").await.expect("commit");
    };
    let measuring = rig.db.client().await;
    let (row, ()) = tokio::join!(
        async { measuring.query_one(measure, &[&id]).await },
        claim_meanwhile
    );

    assert_eq!(row.expect("the facts").get::<_, i32>(0), 1);
}

/// After a second loss, one of the deliveries may be the reason why the workers die.
#[tokio::test]
async fn lost_claims_are_taken_over_together_once_and_then_one_at_a_time() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let all: BTreeSet<DeliveryId> = rig
        .due(30)
        .await
        .into_iter()
        .map(|claim| claim.id)
        .collect();
    assert_eq!(claim_up_to(&connection, 30).await.len(), 30);

    rig.advance(61.0).await;
    let first = claim_up_to(&connection, 30).await;
    assert_eq!(
        first
            .iter()
            .map(|claim| claim.id.clone())
            .collect::<BTreeSet<_>>(),
        all
    );
    assert!(
        first
            .iter()
            .all(|claim| claim.lost_claims == 1 && !claim.is_alone()),
        "{first:?}"
    );

    rig.advance(61.0).await;
    let second = claim_up_to(&connection, 30).await;
    assert!(second.len() == 1 && second[0].is_alone(), "{second:?}");

    let mut busy = claim_request(30);
    busy.capacity.may_reclaim = false;
    let batch = claim(&connection, &busy).await.expect("a claim");
    assert!(
        batch.claims.is_empty(),
        "a worker holds only one at a time: {:?}",
        batch.claims
    );

    record(&connection, success(&second[0])).await;
    release(&connection, &claim_up_to(&connection, 30).await).await;
    let healed = rig
        .db
        .query_one("select count(*) from deliveries where lost_claims = 0", &[])
        .await;
    assert_eq!(
        healed.get::<_, i64>(0),
        2,
        "a result and a returned claim both reset the count"
    );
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

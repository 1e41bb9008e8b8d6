//! The request that tells an outside service that alerts can still arrive.

use crate::support::heartbeat::{SET_UP_ALERTS, beats, expect_beats, expect_log, start};
use crate::support::incidents::run;
use crate::support::problem_steps::Step::*;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{Program, Relay};

/// Waits until the inspector logs this reason, and checks that no heartbeat follows.
async fn expect_silence(relay: &Relay, reason: &str) {
    expect_log(relay, reason).await;
    relay.db.evaluate_alerts(1).await;

    let before = beats(relay);
    relay.db.evaluate_alerts(2).await;
    assert_eq!(beats(relay), before, "{reason}");
}

#[tokio::test]
async fn heartbeat_stops_only_if_no_alert_would_arrive_or_nothing_is_stored() {
    let mut relay = start().await;
    expect_silence(&relay, "no subscription to hooks.system works").await;

    let other_problems = [
        SET_UP_ALERTS,
        Run("subscriptions add hooks.system URL/other --name other"),
        Run("subscriptions pause other"),
        Respond(400),
        Subscribe("--retry none"),
        Store(1, "cus_1"),
        Await("select count(*) = 1 from deliveries where state = 'failed'"),
    ];
    run(&mut relay, &other_problems).await;
    expect_beats(&relay).await;

    run(&mut relay, &[Stop(Program::PushWorker)]).await;
    expect_silence(&relay, "no push-worker is running").await;

    run(
        &mut relay,
        &[Start(Program::PushWorker), Stop(Program::Ingest)],
    )
    .await;
    expect_silence(&relay, "no ingest can store events").await;

    run(&mut relay, &[Start(Program::Ingest)]).await;
    expect_beats(&relay).await;
}

#[tokio::test]
async fn heartbeat_stops_while_the_chat_rejects_alerts_or_the_disk_is_full() {
    let mut relay = start().await;
    run(&mut relay, &[SET_UP_ALERTS]).await;
    expect_beats(&relay).await;

    let full_disk = [
        Sql(
            "create function public.no_room() returns trigger language plpgsql
            as $$ begin raise disk_full; end $$;
            create trigger no_room before insert on events
            for each row when (new.source = 'NAME') execute function public.no_room()",
        ),
        FailToStore,
    ];
    run(&mut relay, &full_disk).await;
    expect_silence(&relay, "no ingest can store events").await;

    // The report about that outage is an alert.
    relay.receiver.respond("/shop/chat", Script::status(404));
    let steps = [
        FixDatabase("drop trigger no_room on events"),
        Await("select count(failing_since) = 1 from subscription_cursors"),
        Await("select count(*) = 0 from store_problems"),
    ];
    run(&mut relay, &steps).await;
    expect_silence(&relay, "no subscription to hooks.system works").await;
}

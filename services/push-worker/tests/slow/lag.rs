//! When a subscription is lagging, and what limits it. The suite's `slow_receiver.rs` checks what
//! users see of that.

use crate::support::lag::{behind, lag, run};
use crate::support::rig::{Rig, SOURCE, claim_up_to};
use hooks_push_api::LagCause;
use hooks_push_worker::store;

#[tokio::test]
async fn incident_ends_only_below_five_minutes() {
    let (rig, id) = behind().await;
    assert_eq!(rig.troubles(&id).await, "lagging");
    let announce = "insert into incidents (kind, subject, subject_kind, severity, since, opened_at)
        select 'lagging', id, 'subscription', 'error', now(), now() from subscriptions";
    run(&rig, announce).await;

    // The events become six minutes old.
    rig.db.age_events(SOURCE, "-14 minutes").await;
    run(&rig, "update subscription_cursors set state_at = now()").await;
    assert_eq!(rig.troubles(&id).await, "lagging");

    // The events become three minutes old.
    rig.db.age_events(SOURCE, "-3 minutes").await;
    assert_eq!(rig.troubles(&id).await, "");
}

#[tokio::test]
async fn cause_is_named_and_only_work_for_more_workers_is_claimable() {
    for (settings, slots, cause, claimable) in [
        ("max_in_flight = 256", 50, LagCause::Receiver, 0),
        ("max_in_flight = 256", 3, LagCause::Workers, 7),
        ("rate = 0.001", 50, LagCause::Rate, 0),
        ("ordered = true", 50, LagCause::Order, 0),
        (
            "encrypted_names = '{transform}', encrypted_settings = ''",
            50,
            LagCause::Script,
            9,
        ),
    ] {
        let (rig, _) = behind().await;
        run(&rig, &format!("update subscriptions set {settings}")).await;

        let connection = rig.connection().await;
        claim_up_to(&connection, slots).await;
        let lag = store::lag(&connection).await.expect("the lag").remove(0);

        assert_eq!(lag.events, 100, "{settings}");
        assert_eq!(lag.limited_by, Some(cause), "{settings}");
        assert_eq!(lag.all_claimable, claimable, "{settings}");
    }
}

#[tokio::test]
async fn count_is_an_upper_bound_with_a_filter_or_very_many_deliveries() {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(12_000).await;
    let replay = "insert into deliveries
         (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
        select sequence, subscription_id, source, sequence, received_at, 'pending', now()
        from events join subscription_cursors using (source)";

    for (change, expected) in [
        (format!("{replay} where sequence = 501"), (12_000, false)),
        (
            r#"update subscriptions set filter = '"n=1"'"#.to_owned(),
            (12_000, true),
        ),
        (
            "update subscription_cursors set cursor = 12000".to_owned(),
            (1, false),
        ),
        (format!("{replay} where sequence > 501"), (11_500, true)),
    ] {
        run(&rig, &change).await;
        let lag = lag(&rig, &id).await;
        assert_eq!((lag.events, lag.is_upper_bound), expected, "{change}");
    }
}

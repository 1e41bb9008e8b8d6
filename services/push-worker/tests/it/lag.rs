//! When a subscription is lagging, and what limits it. The suite's `slow_receiver.rs` checks what
//! users see of that.

use crate::support::lag::{behind, lag, run};

#[tokio::test]
async fn wait_counts_from_the_last_resume_or_recovery() {
    let (rig, id) = behind().await;

    for (change, is_lagging) in [
        ("subscription_cursors set state = 'paused'", false),
        (
            "subscription_cursors set state = 'active', state_at = now() - interval '10 minutes'",
            false,
        ),
        (
            "subscription_cursors set state_at = now() - interval '16 minutes'",
            true,
        ),
        (
            "subscription_cursors set failing_since = now(), recovered_at = now()",
            true,
        ),
        (
            "subscription_cursors set failing_since = now() - interval '6 minutes'",
            false,
        ),
        (
            "subscription_cursors set failing_since = null, outage_ended_at = now()",
            false,
        ),
        (
            "subscription_cursors set outage_ended_at = now() - interval '16 minutes'",
            true,
        ),
        ("sources set paused = true", false),
        ("sources set paused = false", false),
        (
            "sources set resumed_at = resumed_at - interval '16 minutes'",
            true,
        ),
    ] {
        run(&rig, &format!("update {change}")).await;
        let lag = lag(&rig, &id).await;
        assert_eq!(lag.events, 100, "{change}");
        assert_eq!(lag.limited_by.is_some(), is_lagging, "{change}");
        assert!(lag.oldest_seconds >= Some(1200.0), "{change}: {lag:?}");
    }
}

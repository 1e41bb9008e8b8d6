//! Listeners that catch up read from a standby (`read_database_url`). They get the same events as
//! from the primary.

use crate::support::standby::{IN_USE, StandbyApp};
use crate::support::{now, sequences, sequences_until, signed_event};
use serde_json::Value;

#[tokio::test]
async fn initial_backfill_is_complete_while_the_standby_lags() {
    let app = StandbyApp::start().await;
    app.append(20).await;
    app.until_used(20).await;

    let replay = app.standby.superuser_client("postgres").await;
    replay
        .batch_execute("select pg_wal_replay_pause()")
        .await
        .expect("pause the replay");

    // If the initial backfill ended where the standby ends, the stale events would follow as live ones.
    let stale = signed_event(Some(now() - time::Duration::HOUR));
    for _ in 0..10 {
        app.relay.writer.append(&stale).await;
    }
    app.append(5).await;

    let mut stream = app.relay.listen("/subscribe/render?since=0").await;
    let seen = sequences_until(&mut stream, "skipped 10 stale events 21..30").await;
    assert_eq!(seen, (1..=20).chain(31..=35).collect::<Vec<_>>());

    let listed = app
        .relay
        .get("/subscribe/render/events?limit=1")
        .await
        .text();
    let listed: Value = serde_json::from_str(&listed).expect("a list");
    assert_eq!(
        listed["items"][0]["sequence"], 35,
        "lists are complete, too"
    );
    app.until_unused("the standby is behind the primary").await;

    replay
        .batch_execute("select pg_wal_replay_resume()")
        .await
        .expect("resume the replay");
    app.relay.wait_metric(IN_USE, |value| value == 1.0).await;
    app.append(1).await;
    assert_eq!(
        sequences(&mut stream, 1).await,
        [36],
        "the open stream repeats nothing"
    );
}

//! Reasons for which the service cuts streams, and how the other streams continue.

use crate::support::cutting::overfill_buffers;
use crate::support::{Setup, fresh_event, sequences};
use hooks_testkit::events::NewEvent;

#[tokio::test(flavor = "multi_thread")]
async fn stalled_reader_does_not_block_others() {
    let setup = Setup {
        settings: "subscribe: {keepalive: 5m, stall_timeout: 10m}\n",
        ..Setup::default()
    };
    let relay = setup.start().await;
    let mut stuck = relay.listen("/subscribe/render").await;
    let mut quick = relay.listen("/subscribe/render").await;

    overfill_buffers(&relay, &mut quick).await;

    // The stuck reader is still connected, so the other one did not wait for it to be cut.
    assert_eq!(sequences(&mut stuck, 60).await, Vec::from_iter(1..=60));
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_reader_gets_every_event() {
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 60s, ring_bytes: 1MiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let mut slow = relay.listen("/subscribe/render").await;
    let event = NewEvent {
        body: vec![b'x'; 100_000],
        ..fresh_event()
    };

    for _ in 0..100 {
        relay.writer.append(&event).await;
    }

    // The ring holds only the last seven events; the others come from the database.
    let all: Vec<i64> = (1..=100).collect();
    assert_eq!(sequences(&mut slow, 100).await, all);
    assert!(relay.metric("hooks_subscribe_backfill_reads_total").await > 0.0);
    assert_eq!(
        relay
            .metric("hooks_subscribe_cuts_total{reason=\"stalled\"}")
            .await,
        0.0
    );
}

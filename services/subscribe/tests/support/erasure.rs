//! Erases events as the inspector does.

use super::{TestApp, signed_event};
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::Stream;
use std::ops::RangeInclusive;

pub async fn erase(relay: &TestApp, sequences: RangeInclusive<i64>) {
    let sql = "select erase_events(array_agg('render'::text), array_agg(n))
        from generate_series($1::bigint, $2::bigint) n";
    relay
        .db
        .execute(sql, &[sequences.start(), sequences.end()])
        .await;
}

pub const RING_BYTES: &str = "hooks_subscribe_ring_bytes{source=\"render\"}";

pub const LARGE_RING: &str =
    "listen_database_url: \"off\"\nsubscribe: {ring_bytes: 32MiB, stall_timeout: 5m}\n";

/// A listener that reads nothing while 60 events arrive. Its socket buffers hold far fewer than 30
/// of them.
pub async fn slow_listener(relay: &TestApp) -> Stream {
    let stream = relay.listen("/subscribe/render").await;
    for _ in 0..60 {
        relay
            .writer
            .append_quietly(&NewEvent {
                body: vec![b'x'; 100_000],
                ..signed_event(None)
            })
            .await;
    }
    relay.wait_metric(RING_BYTES, |bytes| bytes > 8e6).await;
    stream
}

//! Fills the buffers of a client that does not read.

use super::{TestApp, fresh_event, sequences};
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::Stream;

/// Appends 60 events, and reads each from `quick`. They are far more than fits into the buffers of
/// a stuck reader: its kernel's, the server's, and one message.
pub async fn overfill_buffers(relay: &TestApp, quick: &mut Stream) {
    let event = NewEvent {
        body: vec![b'x'; 200_000],
        ..fresh_event()
    };

    for expected in 1..=60 {
        relay.writer.append(&event).await;
        assert_eq!(sequences(quick, 1).await, [expected]);
    }
}

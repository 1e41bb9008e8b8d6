//! What `write-dump` and the tests of the stored dumps agree on. The dumps can't change, so neither
//! can these values.

use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, sign, until};
use std::ops::RangeInclusive;

/// The secret of the sources. For `shop` and its subscription, it is the one before a rotation.
pub const SECRET: &str = "whsec_c2VjcmV0LW9mLXRoZS1zdG9yZWQtZHVtcHM=";
/// The secret of `shop` and its subscription after that rotation.
pub const ROTATED_SECRET: &str = "whsec_cm90YXRlZC1zZWNyZXQtb2YtdGhlLWR1bXBz";
/// The secret that Asana has handed over in its handshake.
pub const HANDSHAKE_SECRET: &str = "from-the-handshake";

/// The events of `archive`. They end the first block of the search index, and begin the next.
pub const ARCHIVED: RangeInclusive<i64> = 961..=1_050;

// The events of `demo`, in the order of the log.

/// `down` has given these up.
pub const GIVEN_UP: [&str; 2] = ["early-1", "early-2"];
/// `down` waits to retry these.
pub const RETRYING: [&str; 3] = ["early-3", "early-4", "early-5"];
/// `debounced` has replaced these by the last one, which waits.
pub const BURST: [&str; 3] = ["burst-1", "burst-2", "burst-3"];
/// `keyed` waits to retry the first of these, which holds back the others.
pub const STUCK: [&str; 3] = ["stuck-1", "stuck-2", "stuck-3"];
/// `keyed` has delivered these in the meantime.
pub const FREE: [&str; 2] = ["free-1", "free-2"];
/// These arrived after the push-worker had stopped.
pub const UNCLAIMED: [&str; 4] = ["stuck-4", "free-3", "stuck-5", "free-4"];

/// An event's body. Its `sender` is the first part of its `id`.
pub fn body_of(id: &str) -> String {
    let (sender, _) = id.split_once('-').expect("an id such as early-1");
    format!(r#"{{"type":"order","id":"{id}","sender":"{sender}"}}"#)
}

/// Sends an event with [`SECRET`], until a source that may be new accepts it. Returns its sequence.
///
/// GitHub's signatures contain no time, so a stream never skips these events as stale.
pub async fn send(relay: &Relay, source: &str, id: &str) -> i64 {
    let body = body_of(id);
    let headers = sign::github(SECRET, id, "push", body.as_bytes());

    until(TIMEOUT, "an accepted event", async || {
        let response = relay.post_signed(source, &headers, body.as_bytes()).await;
        if response.status != 200 {
            return Err(response.text());
        }
        Ok(response.sequence())
    })
    .await
}

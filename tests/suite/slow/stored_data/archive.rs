//! The source `archive`, whose events the release has indexed, and has not delivered.

use super::upgrade::ids_at;
use crate::support::stored_data::{ARCHIVED, body_of};
use hooks_testkit::relay::{ADMIN, Relay};
use tokio_postgres::Client;

/// Keeps the inspector from indexing words, until the connection is dropped.
pub async fn freeze_index(relay: &Relay) -> Client {
    let client = relay.db.client().await;
    let lock = "begin; lock table search_words in share mode";
    client.batch_execute(lock).await.expect("a lock");
    client
}

/// Searches with the index as the release has left it, and again once it has the words, which
/// releases before 2.1.0 did not index.
pub async fn assert_searchable(relay: &Relay, frozen_index: Client) {
    assert_searches_find_events(relay).await;

    drop(frozen_index);
    let words = "select count(*) from search_words where source = 'archive' and slice >= 0";
    relay.db.wait_for(words, "64").await;
    assert_searches_find_events(relay).await;
}

/// Searches for a field, a bare value and a word in another case, in and behind the complete block.
async fn assert_searches_find_events(relay: &Relay) {
    for sequence in [1_000, *ARCHIVED.end()] {
        for prefix in ["id=archive-event", "archive-event", "ARCHIVE-EVENT"] {
            let search = format!("--search={prefix}{sequence}");
            let list = ["events", "list", "archive", &search];
            let events = relay.hooksctl(ADMIN).json(&list).await;

            let found: Vec<_> = events.iter().map(|event| &event["sequence"]).collect();
            assert_eq!(found, [sequence], "{search}");
        }
    }
}

/// Resumes the subscription, which must get its whole backlog, each event once and unchanged.
pub async fn resume(relay: &Relay) {
    let received = || relay.receiver.requests_to("/archive");
    assert!(received().is_empty(), "it is no longer paused");

    relay.ctl(&["subscriptions", "resume", "archive"]).await;
    ids_at(relay, "/archive", ARCHIVED.count()).await;

    let mut bodies: Vec<_> = received().into_iter().map(|request| request.body).collect();
    let mut expected: Vec<_> = ARCHIVED
        .map(|sequence| body_of(&format!("archive-event{sequence}")).into_bytes())
        .collect();
    bodies.sort_unstable();
    expected.sort_unstable();
    assert_eq!(bodies, expected);
}

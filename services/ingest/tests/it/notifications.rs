//! Readers hear of every stored event, and no event waits for a notification
//! (docs/design/storage.md#notifications).

use crate::support::{SOURCES, ingest_on, start_ingest, store_plain, wait_for_metric};
use hooks_core::Secret;
use hooks_core::db::ChangeHint;
use hooks_postgres::DatabaseTarget;
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::relay::Relay;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use tokio::time::{sleep, timeout};

/// After this time without events, a writer sends the next NOTIFY itself.
const QUIET: Duration = Duration::from_millis(30);

async fn listen(relay: &Relay) -> Receiver<ChangeHint> {
    let target = DatabaseTarget::parse(&Secret::from(relay.db.url())).expect("a URL");
    let (mut hints, _) = hooks_postgres::listen(target, "test");
    assert_eq!(hints.recv().await, Some(ChangeHint::Everything));
    hints
}

/// Waits for a notification after which a reader finds this sequence.
async fn hear_of(relay: &Relay, hints: &mut Receiver<ChangeHint>, sequence: i64) {
    let head = "select coalesce(max(last_sequence), 0) from source_heads where source = 'plain'";
    loop {
        let hint = timeout(TIMEOUT, hints.recv()).await.expect("a hint");
        let stored: i64 = relay.db.query_one(head, &[]).await.get(0);
        if hint == Some(ChangeHint::Sources(vec!["plain".into()])) && stored >= sequence {
            return;
        }
    }
}

async fn behind_a_proxy() -> (Relay, Proxy) {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    (ingest_on(db, &proxy.url(&url), SOURCES).await, proxy)
}

/// A source's first event needs another statement than later ones.
#[tokio::test]
async fn notification_follows_the_commit_of_each_single_event() {
    let relay = start_ingest().await;
    let mut hints = listen(&relay).await;

    for sequence in 1..=5 {
        sleep(QUIET).await;
        let id = sequence.to_string();
        let (stored, ()) = tokio::join!(
            store_plain(&relay, &id),
            hear_of(&relay, &mut hints, sequence)
        );
        assert_eq!(stored, sequence);
    }
}

#[tokio::test]
async fn failed_notification_of_a_writer_is_sent_again() {
    let (relay, proxy) = behind_a_proxy().await;
    let mut hints = listen(&relay).await;
    hear_of(&relay, &mut hints, store_plain(&relay, "first").await).await;
    sleep(QUIET).await;

    let gate = Gate::closed();
    let paused = proxy.pause_when(At::statement("notify::NOTIFY"), gate.clone());
    let cut = proxy.cut_when(At::statement("notify::NOTIFY"), Cut::Before);
    let sequence = store_plain(&relay, "second").await;
    paused.wait(TIMEOUT).await;
    gate.open();

    hear_of(&relay, &mut hints, sequence).await;
    assert_eq!(cut.fired(), 1);
}

/// A NOTIFY waits for a lock that all applications on the server share.
#[tokio::test]
async fn events_are_stored_while_every_notification_waits() {
    let (relay, proxy) = behind_a_proxy().await;
    store_plain(&relay, "first").await;
    let gate = Gate::closed();
    let waiting = proxy.pause_when(At::statement("notify::NOTIFY").always(), gate.clone());

    // More events than there are writers.
    for sequence in 2..=8 {
        sleep(QUIET).await;
        assert_eq!(store_plain(&relay, &sequence.to_string()).await, sequence);
    }

    waiting.wait(TIMEOUT).await;
    wait_for_metric(&relay, "hooks_ingest_batches_retried_total", 0.0).await;
    gate.open();
}

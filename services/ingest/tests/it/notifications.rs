//! An idle lane sends a NOTIFY directly behind its batch. No batch depends on that (ADR 2).

use crate::support::{SOURCES, ingest_on, store_plain, wait_for_metric};
use hooks_core::db::{
    Connection, ConnectionOptions, Target, connect_and_listen, number_parameters,
};
use hooks_ingest::store::NOTIFY_BEHIND;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::gate::Gate;
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::proxy::{At, Direction, Proxy};
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{sleep, timeout};
use tokio_postgres::error::SqlState;

/// After this time without a batch, a lane is idle. Nothing shows that from outside.
const IDLE_AFTER: Duration = Duration::from_millis(10);

/// Starts ingest with one lane. `plain` has an event already, so one statement stores its next.
async fn behind_a_proxy(db: TestDb) -> (Relay, Proxy) {
    db.append(&NewEvent::of("plain")).await;

    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let yaml = format!("ingest: {{lanes: 1, commit_deadline: 60s}}{SOURCES}");
    let relay = ingest_on(db, &proxy.url(&url), &yaml).await;
    (relay, proxy)
}

async fn store_when_idle(relay: &Relay, id: &str) -> i64 {
    sleep(IDLE_AFTER).await;
    store_plain(relay, id).await
}

/// Listens for notifications, without the proxy.
struct Reader {
    _connection: Connection,
    payloads: UnboundedReceiver<String>,
}

impl Reader {
    async fn start(db: &TestDb) -> Self {
        let target = Target::parse(&db.url().into()).expect("a target");
        let (connection, payloads) =
            connect_and_listen(&target, &ConnectionOptions::service("test"))
                .await
                .expect("a connection");

        Self {
            _connection: connection,
            payloads,
        }
    }

    async fn wait_for_plain(&mut self) {
        let notified =
            async { while self.payloads.recv().await.expect("a connection") != "plain" {} };
        timeout(TIMEOUT, notified).await.expect("a notification");
    }
}

/// On a shared server, the notifications of other tests could make the lane give up.
#[tokio::test]
async fn neither_readers_nor_the_provider_wait_for_the_others_response() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let (relay, proxy) = behind_a_proxy(TestDb::on(&cluster).await).await;
    let mut reader = Reader::start(&relay.db).await;

    // The provider gets its response while the NOTIFY is held back.
    let gate = Gate::closed();
    let held = proxy.pause_when(At::statement("store::NOTIFY_BEHIND"), gate.clone());
    assert_eq!(store_when_idle(&relay, "a").await, 2);
    held.wait(TIMEOUT).await;
    gate.open();
    reader.wait_for_plain().await;

    // The reader is notified while ingest gets no response at all.
    proxy.delay(|direction| match direction {
        Direction::ToServer => Duration::ZERO,
        Direction::ToClient => 2 * TIMEOUT,
    });
    let read = async {
        reader.wait_for_plain().await;
        let stored = "select from events where provider_id = 'b'";
        assert_eq!(relay.db.query(stored, &[]).await.len(), 1);

        proxy.no_delay();
        proxy.cut().await;
    };
    let (sequence, ()) = tokio::join!(store_when_idle(&relay, "b"), read);
    assert_eq!(sequence, 3);
}

#[tokio::test]
async fn failed_notify_fails_no_batch_and_is_sent_again_on_another_connection() {
    let db = TestDb::create().await;
    let fail_in_lanes = "
        alter function pg_notify rename to real_notify;
        create function pg_catalog.pg_notify(channel text, payload text) returns void
            language plpgsql as $$
        begin
            if current_setting('application_name') = 'hooks-ingest lane' then
                raise 'too many notifications in the NOTIFY queue';
            end if;
            perform real_notify(channel, payload);
        end $$";
    let client = db.client().await;
    client.batch_execute(fail_in_lanes).await.expect("a fault");

    let (relay, proxy) = behind_a_proxy(db).await;
    let mut reader = Reader::start(&relay.db).await;
    let behind = proxy.count(At::statement("store::NOTIFY_BEHIND"));

    for (id, sequence) in [("a", 2), ("b", 3)] {
        assert_eq!(store_when_idle(&relay, id).await, sequence);
        reader.wait_for_plain().await;
    }

    assert_eq!(behind.fired(), 1, "the lane pauses after a failure");
    wait_for_metric(&relay, "hooks_ingest_batches_retried_total", 0.0).await;
}

/// Another application notifies, and its commit waits for a standby. It then keeps the lock that
/// every NOTIFY on the server needs.
#[tokio::test]
async fn blocked_notify_holds_up_neither_its_batch_nor_the_next() {
    let options = ClusterOptions::default()
        .with("synchronous_standby_names", "absent")
        .with("synchronous_commit", "local");
    let cluster = Cluster::start(options).await;
    let (relay, proxy) = behind_a_proxy(TestDb::on(&cluster).await).await;

    let application = relay.db.client().await;
    let order = "set synchronous_commit = on; create table public.orders (); notify orders";
    let commit = tokio::spawn(async move { application.batch_execute(order).await });
    let waiting = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'";
    relay.db.wait_for(waiting, "1").await;

    let behind = proxy.count(At::statement("store::NOTIFY_BEHIND"));
    assert_eq!(store_when_idle(&relay, "a").await, 2);
    assert_eq!(store_plain(&relay, "b").await, 3);
    assert!(behind.fired() > 0);
    wait_for_metric(&relay, "hooks_ingest_batches_retried_total", 0.0).await;

    // A new session of a transaction pooler has no time limits. The statement brings its own, and
    // does not leave it to the session's next client.
    let session = relay.db.client_for("ingest").await;
    let sql = number_parameters(NOTIFY_BEHIND.text);
    let result = timeout(TIMEOUT, session.execute(&sql, &[&"hooks", &"plain"])).await;
    let error = result.expect("no endless wait").expect_err("a lock");
    assert_eq!(error.code(), Some(&SqlState::LOCK_NOT_AVAILABLE));
    assert!(!commit.is_finished());

    let end_wait =
        "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'";
    relay.db.execute(end_wait, &[]).await;
    until(TIMEOUT, "a NOTIFY to succeed", async || {
        session.execute(&sql, &[&"hooks", &"plain"]).await
    })
    .await;
    let limit = session.query_one("show lock_timeout", &[]).await;
    assert_eq!(limit.expect("a setting").get::<_, &str>(0), "0");
}

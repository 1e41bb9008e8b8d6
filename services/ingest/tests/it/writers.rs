//! Sources share a transaction, but one source cannot hold up the others.

use crate::support::{
    SOURCES, event_count, hub, ingest_on, plain, start_ingest, store_plain, wait_for_body_bytes,
};
use futures_util::future::{join, join_all};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::RawResponse;
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::relay::Relay;

/// Both sources have one event. The deadline is so long that a test fails before an event expires.
async fn behind_a_proxy(writers: usize) -> (Relay, Proxy) {
    let db = TestDb::create().await;
    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let yaml = format!("ingest: {{writers: {writers}, commit_deadline: 10m}}{SOURCES}");
    let relay = ingest_on(db, &proxy.url(&url), &yaml).await;

    assert_eq!(store_plain(&relay, "0").await, 1);
    assert_eq!(to_hub(&relay, "0").await.sequence(), 1);

    (relay, proxy)
}

async fn to_hub(relay: &Relay, id: &str) -> RawResponse {
    relay
        .post_signed("hub", &hub(id, id.as_bytes()), id.as_bytes())
        .await
}

/// Keeps the only writer busy with the second event of `plain`, until `requests` has sent bodies of
/// this total size.
async fn in_one_batch<T>(
    relay: &Relay,
    proxy: &Proxy,
    bytes: usize,
    requests: impl Future<Output = T>,
) -> T {
    let gate = Gate::closed();
    let trip = proxy.pause_when(At::commit(), gate.clone());

    let others = async {
        trip.wait(TIMEOUT).await;
        let release = async {
            wait_for_body_bytes(relay, bytes + 2).await;
            gate.open();
        };
        join(requests, release).await.0
    };

    join(others, store_plain(relay, "busy")).await.0
}

#[tokio::test]
async fn one_source_needs_only_one_connected_writer() {
    let relay = start_ingest().await;
    store_plain(&relay, "first").await;

    let writers = "select count(*) from pg_stat_activity
        where datname = current_database() and application_name = 'hooks-ingest writer'";
    let connected: i64 = relay.db.query_one(writers, &[]).await.get(0);
    assert_eq!(connected, 1);
}

#[tokio::test]
async fn shared_batch_acknowledges_each_event_with_its_own_number() {
    let (relay, proxy) = behind_a_proxy(1).await;
    let ids: Vec<String> = (100..400).map(|id| id.to_string()).collect();

    let requests = join_all(ids.iter().enumerate().map(async |(position, id)| {
        match position % 3 {
            0 => to_hub(&relay, id).await,
            _ => {
                relay
                    .post_signed("plain", &plain(id, id.as_bytes()), id.as_bytes())
                    .await
            }
        }
    }));
    let responses = in_one_batch(&relay, &proxy, 900, requests).await;

    for (id, response) in ids.iter().zip(&responses) {
        let row = relay
            .db
            .query_one(
                "select sequence, body from events where provider_id = $1",
                &[id],
            )
            .await;
        assert_eq!(row.get::<_, i64>("sequence"), response.sequence());
        assert_eq!(row.get::<_, &[u8]>("body"), id.as_bytes());
    }

    let shared = "select count(*) from events group by xmin::text
        having count(distinct source) = 2 order by 1 desc";
    assert_eq!(
        relay.db.query(shared, &[]).await[0].get::<_, i64>(0),
        256,
        "a full batch"
    );
}

#[tokio::test]
async fn one_statement_stores_the_new_events_of_a_batch_with_duplicates() {
    for cut in [None, Some(Cut::Before), Some(Cut::AfterResponse)] {
        let (relay, proxy) = behind_a_proxy(1).await;
        let to_plain = async |id| relay.post_signed("plain", &plain(id, b"{}"), b"{}").await;

        let requests = async {
            let transactions = proxy.count(At::statement("store::APPEND"));
            let trip = cut.map(|cut| proxy.cut_when(At::commit(), cut));
            let responses = join(
                join_all(["a", "0", "b", "busy"].map(to_plain)),
                to_hub(&relay, "0"),
            )
            .await;
            assert_eq!(transactions.fired(), 0);
            assert_eq!(trip.map(|trip| trip.fired()), cut.map(|_| 1));
            responses
        };
        let (from_plain, from_hub) = in_one_batch(&relay, &proxy, 9, requests).await;

        let [a, first, b, second] =
            [0, 1, 2, 3].map(|n| (from_plain[n].status, from_plain[n].sequence()));
        assert_eq!(
            [first, second, a.min(b), a.max(b)],
            [(200, 1), (200, 2), (202, 3), (202, 4)],
            "{cut:?}"
        );
        assert_eq!(from_hub.sequence(), 1);
        assert_eq!(event_count(&relay, "hub").await, 1);
        assert_eq!(event_count(&relay, "plain").await, 4);

        let matching = "select from source_heads h join events e using (source)
            where e.sequence = h.last_sequence and e.received_at = h.last_received_at";
        assert_eq!(
            relay.db.query(matching, &[]).await.len(),
            2,
            "duplicates do not move a head"
        );
    }
}

#[tokio::test]
async fn slow_batch_does_not_hold_up_other_sources() {
    let (relay, proxy) = behind_a_proxy(2).await;
    let gate = Gate::closed();
    let trip = proxy.pause_when(At::commit(), gate.clone());

    let others = async {
        trip.wait(TIMEOUT).await;
        let other_source = async {
            wait_for_body_bytes(&relay, 2).await;
            assert_eq!(store_plain(&relay, "1").await, 2);
            assert_eq!(
                event_count(&relay, "hub").await,
                1,
                "the free writer must not overtake the slow one"
            );
            gate.open();
        };
        join(to_hub(&relay, "2"), other_source).await.0
    };
    let (slow, later) = join(to_hub(&relay, "1"), others).await;

    assert_eq!(slow.sequence(), 2);
    assert_eq!(later.sequence(), 3);
}

#[tokio::test]
async fn locked_head_does_not_hold_up_the_other_sources_of_its_batch() {
    let (relay, proxy) = behind_a_proxy(1).await;
    let other = relay.db.client().await;
    other
        .batch_execute("begin; select from source_heads where source = 'hub' for update")
        .await
        .expect("lock");

    let free = async {
        assert_eq!(store_plain(&relay, "1").await, 3);
        other.batch_execute("commit").await.expect("unlock");
    };
    let (locked, ()) = in_one_batch(&relay, &proxy, 3, join(to_hub(&relay, "1"), free)).await;

    assert_eq!(locked.sequence(), 2);
}

#[tokio::test]
async fn rejected_value_does_not_fail_the_other_sources_of_its_batch() {
    let (relay, proxy) = behind_a_proxy(1).await;
    relay
        .db
        .execute(
            "alter table events add check (source <> 'hub' or provider_id::int >= 0)",
            &[],
        )
        .await;

    let requests = async {
        futures_util::join!(
            to_hub(&relay, "x"),
            to_hub(&relay, "1"),
            store_plain(&relay, "1")
        )
    };
    let (bad, good, other) = in_one_batch(&relay, &proxy, 4, requests).await;

    assert_eq!(bad.status, 500);
    assert_eq!(good.sequence(), 2);
    assert_eq!(other, 3);
}

#[tokio::test]
async fn transaction_and_single_statement_wait_only_briefly_for_locks() {
    let relay = start_ingest().await;
    relay
        .db
        .execute(
            "alter table events add check (current_setting('lock_timeout') = '100ms')",
            &[],
        )
        .await;

    assert_eq!(store_plain(&relay, "transaction").await, 1);
    assert_eq!(store_plain(&relay, "single").await, 2);
}

#[tokio::test]
async fn shared_batch_whose_commit_is_cut_is_stored_once() {
    for cut in [Cut::Before, Cut::AfterForwarding, Cut::AfterResponse] {
        let (relay, proxy) = behind_a_proxy(1).await;

        let requests = async {
            let trip = proxy.cut_when(At::commit(), cut);
            let responses = join(to_hub(&relay, "1"), store_plain(&relay, "1")).await;
            (responses, trip.fired())
        };
        let ((from_hub, from_plain), cuts) = in_one_batch(&relay, &proxy, 3, requests).await;

        assert_eq!(from_hub.sequence(), 2, "{cut:?}");
        assert_eq!(from_plain, 3, "{cut:?}");
        assert_eq!(cuts, 1, "{cut:?}");
        assert_eq!(event_count(&relay, "hub").await, 2, "{cut:?}");
        assert_eq!(event_count(&relay, "plain").await, 3, "{cut:?}");
    }
}

#[tokio::test]
async fn connected_writer_takes_over_from_one_that_cannot_reconnect() {
    let (relay, proxy) = behind_a_proxy(2).await;

    // Use both writers, so that both are connected.
    let gate = Gate::closed();
    let held = proxy.pause_when(At::commit(), gate.clone());
    join(to_hub(&relay, "1"), async {
        held.wait(TIMEOUT).await;
        store_plain(&relay, "beside").await;
        gate.open();
    })
    .await;

    relay
        .db
        .execute(
            &format!("alter database {} connection limit 0", relay.db.name()),
            &[],
        )
        .await;
    let trip = proxy.cut_when(At::commit(), Cut::AfterResponse);

    assert_eq!(store_plain(&relay, "1").await, 3);
    assert_eq!(store_plain(&relay, "2").await, 4);
    assert_eq!(trip.fired(), 1);
}

/// Replaces PostgreSQL's clock functions in this database, so that the clock can be moved for
/// ingest.
#[tokio::test]
async fn writer_prepares_its_statement_again_on_the_next_day() {
    let db = TestDb::create().await;
    let mut sql =
        "create table shift as select interval '0' as amount; grant select on shift to public;"
            .to_owned();
    for clock in ["now", "statement_timestamp", "clock_timestamp"] {
        sql += &format!(
            "alter function {clock} rename to real_{clock};
             create function pg_catalog.{clock}() returns timestamptz
                return real_{clock}() + case when current_user = 'hooks_ingest'
                    then (table shift) else '0' end;"
        );
    }
    db.client()
        .await
        .batch_execute(&sql)
        .await
        .expect("a clock");

    let url = db.url_for("ingest");
    let proxy = Proxy::to_database(&url).await;
    let relay = ingest_on(
        db,
        &proxy.url(&url),
        &format!("dedupe_window: 36h{SOURCES}"),
    )
    .await;
    assert_eq!(store_plain(&relay, "a").await, 1);
    assert_eq!(store_plain(&relay, "b").await, 2);

    relay
        .db
        .execute("update shift set amount = '1 day'", &[])
        .await;
    let open = Gate::closed();
    open.open();
    let transactions = proxy.pause_when(At::statement("store::APPEND").always(), open);

    assert_eq!(store_plain(&relay, "c").await, 3);
    assert_eq!(store_plain(&relay, "d").await, 4);
    assert_eq!(
        transactions.fired(),
        1,
        "only for the first event of the day"
    );

    for (id, number) in [("b", 2), ("d", 4)] {
        let duplicate = relay.post_signed("plain", &plain(id, b"{}"), b"{}").await;
        assert_eq!((duplicate.status, duplicate.sequence()), (200, number));
    }
}

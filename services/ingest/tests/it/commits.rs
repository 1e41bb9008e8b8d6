//! If the response to a COMMIT is lost, the writer sends the same batch again until the result is
//! certain.

use crate::support::commits::{CUTS, behind_a_proxy, send_twenty};
use crate::support::{event_count, hub, start_ingest, store_plain};
use hooks_postgres::{ConnectionOptions, DatabaseTarget, connect, pipeline, transaction};
use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::RawResponse;
use hooks_testkit::proxy::At;
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;

#[tokio::test]
async fn interrupted_commit_is_retried_without_duplicates() {
    for window in ["24h", "off"] {
        let (relay, proxy) = behind_a_proxy(&format!("dedupe_window: {window}")).await;
        let mut expected = 0;

        for cut in CUTS {
            let trip = proxy.cut_when(At::commit(), cut);
            let responses = send_twenty(&relay, &format!("{cut:?}")).await;

            assert!(
                responses.iter().all(|response| response.status == 200),
                "{cut:?}, window {window}"
            );
            assert_eq!(trip.fired(), 1);

            let numbers: BTreeSet<_> = responses.iter().map(RawResponse::sequence).collect();
            assert_eq!(
                numbers,
                (expected + 1..=expected + 20).collect(),
                "{cut:?}, window {window}"
            );

            expected += 20;
            assert_eq!(
                event_count(&relay, "hub").await,
                expected,
                "{cut:?}, window {window}"
            );
        }
    }
}

#[tokio::test]
async fn unconfirmed_commit_is_not_acknowledged_and_its_retry_is_a_duplicate() {
    for cut in CUTS {
        let (relay, proxy) = behind_a_proxy("ingest: {commit_deadline: 1s}").await;
        let trip = proxy.cut_when(At::commit().always(), cut);

        until(TIMEOUT, "a commit to be cut", async || {
            let responses = send_twenty(&relay, "d").await;
            assert!(
                responses.iter().all(|response| response.status == 503),
                "{cut:?}"
            );
            trip.fired() > 0
        })
        .await;

        proxy.clear_trips();
        // On a busy machine, a retry can exceed the short deadline, too.
        until(TIMEOUT, "all retries to be accepted", async || {
            send_twenty(&relay, "d")
                .await
                .iter()
                .all(|response| response.status == 200)
        })
        .await;

        assert_eq!(event_count(&relay, "hub").await, 20, "{cut:?}");
    }
}

/// That statement is also the whole transaction.
#[tokio::test]
async fn one_statement_stores_an_ordinary_batch() {
    let (relay, proxy) = behind_a_proxy("").await;
    let open = Gate::closed();
    open.open();
    let once = proxy.pause_when(At::statement("store::APPEND_ONCE").always(), open.clone());
    let transaction = proxy.pause_when(At::statement("begin").always(), open);

    let store = async |id: &str, status: u16, number: i64, counts: (usize, usize)| {
        let response = relay
            .post_signed("hub", &hub(id, id.as_bytes()), id.as_bytes())
            .await;
        assert_eq!(
            (response.status, response.sequence()),
            (status, number),
            "{id}"
        );
        assert_eq!(
            (transaction.fired(), once.fired()),
            counts,
            "{id}: transactions and single statements so far"
        );
    };

    // The first event of a day needs a transaction.
    store("a", 200, 1, (1, 1)).await;
    store("b", 200, 2, (1, 2)).await;

    relay
        .db
        .execute(
            "update source_heads set last_sequence = 9 where source = 'hub'",
            &[],
        )
        .await;
    store("c", 200, 10, (1, 3)).await;

    // A duplicate needs no transaction.
    store("a", 200, 1, (1, 4)).await;
    store("d", 200, 11, (1, 5)).await;
}

#[tokio::test]
async fn events_are_stored_if_their_partition_cannot_be_read_by_its_name() {
    let relay = start_ingest().await;
    let day = "select 'events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD')";
    let day: String = relay.db.query_one(day, &[]).await.get(0);
    assert_eq!(store_plain(&relay, "a").await, 1);

    relay
        .db
        .execute(&format!("revoke select on {day} from hooks_ingest"), &[])
        .await;

    assert_eq!(store_plain(&relay, "b").await, 2);
}

#[tokio::test]
async fn commits_are_flushed_whatever_the_servers_default_is() {
    let db = TestDb::create().await;
    let target = DatabaseTarget::parse(&db.url().into()).expect("a target");

    for (default, expected) in [("off", "on"), ("remote_apply", "remote_apply")] {
        db.execute(
            &format!(
                "alter database {} set synchronous_commit = {default}",
                db.name()
            ),
            &[],
        )
        .await;

        let connection = connect(&target, &ConnectionOptions::service("test"))
            .await
            .expect("connected");
        let row = connection
            .query_one("show synchronous_commit", &[])
            .await
            .expect("a row");

        assert_eq!(row.get::<_, String>(0), expected);
    }
}

#[tokio::test]
async fn transactions_do_not_need_the_settings_that_a_pooler_loses() {
    let db = TestDb::create().await;
    let name = db.name();
    let default = format!("alter database {name} set default_transaction_isolation = serializable");
    db.execute(&default, &[]).await;

    let target = DatabaseTarget::parse(&db.url().into()).expect("a target");
    let options = ConnectionOptions::service("test");
    let connection = connect(&target, &options).await.expect("a connection");
    let sql = "select current_setting('transaction_isolation') as isolation,
        current_setting('idle_in_transaction_session_timeout') as idle_limit";
    let statement = connection.prepare(sql).await.expect(sql);
    let settings = || connection.query_one(&statement, &[]);

    let of_session = settings().await.expect(sql);
    connection.batch_execute("reset all").await.expect("reset");
    let of_transaction = transaction(&connection, settings()).await.expect(sql);
    let of_pipeline = pipeline(&connection, 0, settings()).await.expect(sql);

    assert_eq!(of_pipeline.get::<_, &str>("idle_limit"), "10s");
    for row in [of_session, of_transaction, of_pipeline] {
        assert_eq!(row.get::<_, &str>("isolation"), "read committed");
    }
}

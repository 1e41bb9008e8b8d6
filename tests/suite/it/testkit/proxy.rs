//! Tests the kit's proxy.

use hooks_testkit::db::TestDb;
use hooks_testkit::gate::Gate;
use hooks_testkit::http::{RawConnection, request};
use hooks_testkit::pg::{self, Cluster};
use hooks_testkit::proxy::{At, Cut, Proxy};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;
use tokio_postgres::Client;

/// How long to watch for something that must not happen.
const SHORT_WAIT: Duration = Duration::from_millis(50);

/// A database with a table `t`, a proxy to it, and a client that is connected through the proxy.
async fn table() -> (TestDb, Proxy, Client) {
    let db = TestDb::empty_on(&Cluster::shared().await).await;
    db.execute("create table t(n int)", &[]).await;
    let proxy = Proxy::to_database(&db.url()).await;
    let client = pg::connect(&proxy.url(&db.url()))
        .await
        .expect("connect through the proxy");
    (db, proxy, client)
}

async fn rows(db: &TestDb) -> i64 {
    db.query_one("select count(*) from t", &[]).await.get(0)
}

#[tokio::test]
async fn commit_cut_before_the_server_receives_it_is_rolled_back() {
    let (db, proxy, client) = table().await;
    let trip = proxy.cut_when(At::commit(), Cut::Before);

    client
        .batch_execute("begin; insert into t values (1)")
        .await
        .expect("passes");
    client.batch_execute("commit").await.expect_err("cut");

    assert_eq!(trip.fired(), 1);
    assert_eq!(rows(&db).await, 0);

    let second_client = pg::connect(&proxy.url(&db.url()))
        .await
        .expect("connect again");
    second_client
        .batch_execute("begin; insert into t values (1)")
        .await
        .expect("passes");
    second_client
        .batch_execute("commit")
        .await
        .expect("the cut happens only once");
    assert_eq!(rows(&db).await, 1);
}

#[tokio::test]
async fn commit_cut_after_forwarding_or_response_takes_effect() {
    for cut in [Cut::AfterForwarding, Cut::AfterResponse] {
        let (db, proxy, client) = table().await;
        let trip = proxy.cut_when(At::commit(), cut);

        client
            .batch_execute("begin; insert into t values (1)")
            .await
            .expect("passes");
        client.batch_execute("commit").await.expect_err("cut");

        until(TIMEOUT, "the row", async || rows(&db).await == 1).await;
        assert_eq!(trip.fired(), 1);
        until(TIMEOUT, "no connection", async || proxy.connections() == 0).await;
    }
}

#[tokio::test]
async fn prepared_commit_in_a_pipeline_is_cut() {
    for (cut, expected) in [
        (Cut::Before, 0),
        (Cut::AfterForwarding, 1),
        (Cut::AfterResponse, 1),
    ] {
        let (db, proxy, client) = table().await;
        let begin = client.prepare("begin").await.expect("prepare");
        let insert = client
            .prepare("insert into t values (1)")
            .await
            .expect("prepare");
        let commit = client.prepare("commit").await.expect("prepare");
        let trip = proxy.cut_when(At::commit(), cut);

        let (begun, _, committed) = tokio::join!(
            client.execute(&begin, &[]),
            client.execute(&insert, &[]),
            client.execute(&commit, &[]),
        );

        committed.expect_err("cut");
        if cut == Cut::AfterResponse {
            begun.expect("only the response to the commit is withheld");
        }
        assert_eq!(trip.fired(), 1);
        until(TIMEOUT, "the rows", async || {
            let rows = rows(&db).await;
            if rows == expected { Ok(()) } else { Err(rows) }
        })
        .await;
    }
}

#[tokio::test]
async fn statement_is_held_until_the_gate_opens() {
    let (db, proxy, client) = table().await;
    let gate = Gate::closed();
    let trip = proxy.pause_when(At::statement("insert"), gate.clone());

    let inserting =
        tokio::spawn(async move { client.execute("insert into t values (1)", &[]).await });
    trip.wait(TIMEOUT).await;
    until(TIMEOUT, "the statement to wait at the gate", async || {
        gate.waiting() == 1
    })
    .await;
    assert_eq!(rows(&db).await, 0);

    gate.open();
    inserting.await.expect("no panic").expect("inserted");
    assert_eq!(rows(&db).await, 1);
}

#[tokio::test]
async fn black_hole_holds_data_back_until_pass() {
    let (_db, proxy, client) = table().await;

    proxy.blackhole().await;
    let question = client.simple_query("select 1");
    tokio::pin!(question);
    assert!(
        timeout(SHORT_WAIT, &mut question).await.is_err(),
        "neither a response nor an error"
    );

    let mut fresh = RawConnection::connect(proxy.addr()).await;
    assert!(
        !fresh.closed_within(SHORT_WAIT).await,
        "new connections hang"
    );

    proxy.pass().await;
    question.await.expect("what was held back arrives");
}

#[tokio::test]
async fn refuse_keeps_open_connections_and_cut_resets_them() {
    let (db, proxy, client) = table().await;

    proxy.refuse().await;
    assert!(pg::connect(&proxy.url(&db.url())).await.is_err());
    client
        .simple_query("select 1")
        .await
        .expect("open connections continue");
    assert_eq!(proxy.connections(), 1);

    proxy.cut().await;
    assert_eq!(proxy.connections(), 0);
    client.simple_query("select 1").await.expect_err("reset");

    proxy.pass().await;
    pg::connect(&proxy.url(&db.url()))
        .await
        .expect("passes again");
}

/// Sends a GET through the proxy on a new connection, and returns the status.
async fn get_status(proxy: &Proxy, path: &str) -> std::io::Result<u16> {
    let mut connection = RawConnection::connect(proxy.addr()).await;
    connection
        .send(&request("GET", path, &[], b""))
        .await
        .expect("send");
    connection.recv().await.map(|response| response.status)
}

#[tokio::test]
async fn delays_apply_per_piece_and_byte_patterns_trigger_cuts() {
    let receiver = Receiver::start().await;
    let proxy = Proxy::to(receiver.address()).await;

    proxy.delay_by(SHORT_WAIT);
    let start = std::time::Instant::now();
    let status = get_status(&proxy, "/a").await.expect("a delayed response");
    assert_eq!(status, 200);
    assert!(start.elapsed() >= SHORT_WAIT * 2, "one piece each way");

    proxy.no_delay();
    let bad = |bytes: &[u8]| bytes.starts_with(b"GET /bad");
    let trip = proxy.cut_when(At::bytes(bad).nth(2).times(2), Cut::Before);
    let mut successes = Vec::new();
    for path in ["/bad", "/good", "/bad", "/bad", "/bad"] {
        successes.push(get_status(&proxy, path).await.is_ok());
    }
    assert_eq!(successes, [true, true, false, false, true]);
    assert_eq!(trip.fired(), 2);

    proxy.cut_when(At::bytes(bad), Cut::AfterResponse);
    get_status(&proxy, "/bad")
        .await
        .expect_err("the response is withheld");
    assert_eq!(receiver.requests_to("/bad").len(), 3);
}

#[tokio::test]
async fn url_points_to_the_proxy_and_retarget_changes_the_target() {
    let first = Receiver::start().await;
    let second = Receiver::start().await;
    let proxy = Proxy::to(first.address()).await;

    let url = proxy.url("postgres://u:p%40@127.0.0.1:5432/db?sslmode=disable");
    assert_eq!(
        url,
        format!("postgres://u:p%40@{}/db?sslmode=disable", proxy.addr())
    );

    let nowhere = SocketAddr::from(([127, 0, 0, 1], hooks_testkit::port::free()));
    for (target, responds) in [(second.address(), true), (nowhere, false)] {
        proxy.retarget(target);
        let mut connection = RawConnection::connect(proxy.addr()).await;
        // A target that refuses may reset the connection before anything is sent.
        let _ = connection.send(&request("GET", "/", &[], b"")).await;
        assert_eq!(connection.recv().await.is_ok(), responds);
    }

    assert_eq!(first.requests().len(), 0);
    assert_eq!(second.requests().len(), 1);
}

//! `doctor`: what works, what does not, and how to fix it.

use crate::support::doctor::{CheckResult, doctor, registered_relay, results};
use crate::support::relay::{
    add_subscription, as_admin, store_demo, stream_relay, wait_for_deliveries, whole_relay, yaml,
};
use hooks_testkit::db::TestDb;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
async fn old_snapshot_of_another_role_is_named() {
    // On a shared server, this would also age the transactions of other tests.
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let db = TestDb::on(&cluster).await;
    let backup = db.client().await;
    backup
        .batch_execute("set application_name = pg_dump")
        .await
        .expect("a name");
    backup
        .batch_execute("begin isolation level repeatable read; select 1")
        .await
        .expect("a snapshot");

    let url = db.url_for("maintenance");
    let result = async || {
        let env = [("HOOKS_DATABASE_URL", url.as_str())];
        results(&hooks_testkit::process::run("hooksctl", &["doctor", "--json"], &env, b"").await)
            .remove("old transaction")
    };
    assert_eq!(result().await, None);

    let traffic =
        "do $$ begin for n in 1..10000 loop perform pg_current_xact_id(); commit; end loop; end $$";
    db.client()
        .await
        .batch_execute(traffic)
        .await
        .expect("transactions");
    let CheckResult { state, detail } = result().await.expect("a result");
    assert!(state == "warn" && detail.contains("`pg_dump`"), "{detail}");
}

#[tokio::test]
async fn empty_source_is_checked_by_its_keepalive() {
    let relay = stream_relay("").await;

    let output = doctor(
        &relay,
        &["--source", "demo"],
        &[("HOOKS_INSPECTOR", &relay.url(Program::Ingest))],
    )
    .await;

    assert_eq!(results(&output)["stream"].state, "ok", "{output:?}");
}

#[tokio::test]
async fn frozen_inspector_is_waited_for_only_once() {
    // As for a frozen process, the kernel completes connections that nobody reads.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let inspector = format!("http://{}", frozen.local_addr().expect("an address"));
    let nowhere = format!("http://127.0.0.1:{}", port::free());
    let env = [
        ("HOOKS_TOKEN", crate::support::relay::TOKEN),
        ("HOOKS_INSPECTOR", inspector.as_str()),
        ("HOOKS_INGEST", nowhere.as_str()),
        ("HOOKS_SERVER", nowhere.as_str()),
    ];

    let output = hooks_testkit::process::run("hooksctl", &["doctor", "--json"], &env, b"").await;

    let by_check = results(&output);
    assert_eq!(by_check["inspector"].state, "away", "{output:?}");
    assert_eq!(by_check["problems"].state, "away", "{output:?}");

    frozen.set_nonblocking(true).expect("a non-blocking socket");
    let connections = frozen.incoming().map_while(Result::ok).count();
    assert_eq!(connections, 1, "only the health check is requested");
}

#[tokio::test]
async fn read_only_database_and_promotion_are_reported() {
    let relay = stream_relay("").await;
    let database = relay.db.name();
    relay
        .db
        .execute("update log_state set timeline = '000000FF'", &[])
        .await;
    let set = format!("alter database {database} set default_transaction_read_only = on");
    relay.db.execute(&set, &[]).await;

    let output = doctor(
        &relay,
        &[],
        &[("HOOKS_INSPECTOR", &relay.url(Program::Ingest))],
    )
    .await;

    let by_check = results(&output);
    assert_eq!(by_check["writable"].state, "bad", "{output:?}");
    assert_eq!(by_check["timeline"].state, "warn", "{output:?}");
    assert!(
        by_check["timeline"].detail.contains("admin after-failover"),
        "{output:?}"
    );
}

#[tokio::test]
async fn summary_names_failing_deliveries_and_rejected_requests() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "shop", "http://127.0.0.1:9/", &[]).await;
    let url = relay.db.url();
    let more = [
        ("HOOKS_DATABASE_URL", url.as_str()),
        ("HOOKS_SERVER", &relay.url(Program::Subscribe)),
        ("HOOKS_INGEST", &relay.url(Program::Ingest)),
        ("LC_ALL", "C.UTF-8"),
    ];

    let quiet = as_admin(&relay)
        .run_with(&["doctor"], &more)
        .await
        .expect_success();
    for line in [
        "✓ Configuration   ",
        "! Database        fsync is off",
        concat!(
            "✓ Services        ingest, subscribe, push-worker, inspector (",
            env!("CARGO_PKG_VERSION"),
            ")"
        ),
        "✓ Stream          ",
        "✓ Problems        none",
    ] {
        assert!(
            quiet.stdout.contains(&format!("\n{line}")) || quiet.stdout.starts_with(line),
            "{line}: {quiet:?}"
        );
    }

    store_demo(&relay, "one", b"1").await;
    wait_for_deliveries(&relay, "shop", "pending", 1, 1).await;
    let post = request("POST", "/ingest/demo", &[("Connection", "close")], b"x");
    assert_eq!(
        exchange(relay.address(Program::Ingest), &post).await.status,
        401
    );

    let expected = [
        "- Problems        shop: 1 event fails (connection refused).\n",
        "- Problems        demo: 1 request rejected in the last hour.\n\
         \x20                   hooksctl status\n",
    ];
    until(TIMEOUT, "both notices", async || {
        let output = as_admin(&relay)
            .run_with(&["doctor"], &more)
            .await
            .expect_success();
        if expected.iter().all(|part| output.stdout.contains(part)) {
            Ok(())
        } else {
            Err(output.stdout)
        }
    })
    .await;
}

/// Responds to every request with `other`. A stream gets `stream` and then nothing.
async fn fake_server(other: String, stream: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");

    tokio::spawn(async move {
        let mut open_connections = Vec::new();
        while let Ok((mut connection, _)) = listener.accept().await {
            let mut request = [0; 4096];
            let read = connection.read(&mut request).await.unwrap_or(0);
            let is_stream = String::from_utf8_lossy(&request[..read]).contains("?since=");
            let response = if is_stream { stream } else { &other };
            let _ = connection.write_all(response.as_bytes()).await;
            open_connections.push(connection);
        }
    });
    format!("http://{address}")
}

fn response(header: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\nConnection: close\r\n{header}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// A proxy in front of `target`. It holds back the stream's bytes until it has 4 KiB, as nginx does
/// by default.
async fn buffering_proxy(target: std::net::SocketAddr) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let server = TcpStream::connect(target).await.expect("the service");
            let (from_client, to_client) = client.into_split();
            let (from_server, to_server) = server.into_split();
            let is_stream = Arc::new(AtomicBool::new(false));

            tokio::spawn(pass_requests(from_client, to_server, is_stream.clone()));
            tokio::spawn(buffer_responses(from_server, to_client, is_stream));
        }
    });
    format!("http://{address}")
}

/// Passes requests on, and notes whether the latest one asks for a stream.
async fn pass_requests(
    mut client: OwnedReadHalf,
    mut server: OwnedWriteHalf,
    is_stream: Arc<AtomicBool>,
) {
    let mut bytes = vec![0; 65_536];
    while let Ok(read @ 1..) = client.read(&mut bytes).await {
        let request = String::from_utf8_lossy(&bytes[..read]);
        is_stream.store(request.contains("?since="), Ordering::SeqCst);
        let _ = server.write_all(&bytes[..read]).await;
    }
}

/// Passes responses on, but the body of a stream only in whole blocks of 4 KiB.
async fn buffer_responses(
    mut server: OwnedReadHalf,
    mut client: OwnedWriteHalf,
    is_stream: Arc<AtomicBool>,
) {
    let mut bytes = vec![0; 65_536];
    let mut buffer = Vec::new();
    while let Ok(read @ 1..) = server.read(&mut bytes).await {
        buffer.extend_from_slice(&bytes[..read]);

        let ready = if !is_stream.load(Ordering::SeqCst) {
            buffer.len()
        } else if buffer.starts_with(b"HTTP/1.1")
            && let Some(head_end) = buffer.windows(4).position(|part| part == b"\r\n\r\n")
        {
            head_end + 4
        } else {
            buffer.len() / 4096 * 4096
        };

        let _ = client.write_all(&buffer[..ready]).await;
        buffer.drain(..ready);
    }
}

#[tokio::test]
async fn buffering_proxy_is_detected_despite_a_backlog() {
    let relay = stream_relay("").await;
    for id in ["one", "two"] {
        store_demo(&relay, id, &[b'x'; 10_000]).await;
    }
    let server = buffering_proxy(relay.address(Program::Subscribe)).await;
    let more = [
        ("HOOKS_INSPECTOR", &*relay.url(Program::Ingest)),
        ("HOOKS_SERVER", &server),
    ];

    let output = doctor(&relay, &["--source", "demo"], &more).await;

    let CheckResult { state, detail } = &results(&output)["stream"];
    assert!(state == "bad" && detail.contains("buffer"), "{output:?}");
}

#[tokio::test]
async fn stream_that_lags_behind_the_log_is_detected() {
    let relay = stream_relay("").await;
    let list = serde_json::json!({"items": [{
        "sequence": 8, "event_id": "evt_8", "provider_id": "8",
        "received_at": "2026-05-09T14:00:00Z",
        "method": "POST", "path": "/ingest/demo", "body_bytes": 0, "body_sha256": "",
    }]});
    let list = response("Content-Type: application/json", &list.to_string());
    let stream = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n\
                  id:7\nevent:demo\ndata:a whole event, and the next is still in the buffer\n\n";
    let server = fake_server(list, stream).await;
    let more = [
        ("HOOKS_INSPECTOR", &*relay.url(Program::Ingest)),
        ("HOOKS_SERVER", &server),
    ];

    let output = doctor(&relay, &["--source", "demo"], &more).await;

    let CheckResult { state, detail } = &results(&output)["stream"];
    assert!(
        state == "bad" && detail.contains("event 8 was stored"),
        "{output:?}"
    );
}

#[tokio::test]
async fn wrong_clock_of_ingest_is_detected() {
    let relay = stream_relay("").await;
    let server = fake_server(response("X-Hooks-Time: 2026-05-09T14:00:00.5Z", "ok\n"), "").await;
    let more = [
        ("HOOKS_INSPECTOR", &*relay.url(Program::Ingest)),
        ("HOOKS_INGEST", &server),
    ];

    let output = doctor(&relay, &[], &more).await;

    let by_check = results(&output);
    assert!(
        by_check["clock: ingest"].state == "bad"
            && by_check["clock: ingest"].detail.contains("webhooks"),
        "{output:?}"
    );
    assert_eq!(by_check["clock"].state, "ok", "{output:?}");
}

#[tokio::test]
async fn list_names_a_removed_source_with_subscriptions() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "shop", "http://127.0.0.1:9/", &[]).await;

    let listed = as_admin(&relay)
        .run(&["sources", "list"])
        .await
        .expect_success();
    assert!(!listed.stdout.contains("hooks.yaml"), "{}", listed.stdout);

    relay.config.rewrite(&yaml("").replace("demo:", "other:"));
    relay.inspector().reload().await;
    let listed = as_admin(&relay)
        .run(&["sources", "list"])
        .await
        .expect_success();
    assert!(
        listed
            .stdout
            .contains("Not in hooks.yaml, but it still has 1 subscription"),
        "{}",
        listed.stdout
    );
}

#[tokio::test]
async fn different_versions_are_reported() {
    let relay = registered_relay().await;
    let older = "update service_instances set version = '0.9.0' where service = 'ingest'";
    relay.db.execute(older, &[]).await;

    let inspector = relay.url(Program::Ingest);
    let output = doctor(&relay, &[], &[("HOOKS_INSPECTOR", &inspector)]).await;

    let CheckResult { state, detail } = &results(&output)["same version"];
    assert_eq!(state, "warn");
    assert!(detail.contains("ingest 0.9.0"), "{detail}");
}

#[tokio::test]
async fn limit_of_a_role_and_what_holds_back_vacuum_are_reported_with_their_remedies() {
    let options = ClusterOptions::default()
        .with("wal_level", "logical")
        .with("max_prepared_transactions", "1");
    let cluster = Cluster::start(options).await;
    let relay = Relay::builder("sources: {}")
        .database(TestDb::on(&cluster).await)
        .start(&[Program::Ingest])
        .await;
    relay
        .db
        .wait_for("select role from service_instances", "hooks_ingest")
        .await;

    let client = relay.db.client().await;
    for cause in [
        "alter role hooks_ingest connection limit 5",
        "select pg_create_logical_replication_slot('forgotten', 'pgoutput')",
        "begin; prepare transaction 'unfinished'",
        "do $$ begin for n in 1..10000 loop perform pg_current_xact_id(); commit; end loop; end $$",
    ] {
        client.batch_execute(cause).await.expect(cause);
    }

    let checks = [
        "connection limit",
        "replication slot",
        "prepared transaction",
    ];
    let by_check = results(&doctor(&relay, &[], &[]).await);
    for check in checks {
        let CheckResult { state, detail } = by_check.get(check).expect(check);
        assert_eq!(state, "warn");

        let remedy = detail.split('`').nth(1).expect("a statement");
        client.batch_execute(remedy).await.expect(remedy);
    }

    let by_check = results(&doctor(&relay, &[], &[]).await);
    assert!(
        checks.iter().all(|check| !by_check.contains_key(*check)),
        "{by_check:?}"
    );
}

#[tokio::test]
async fn unreachable_server_exits_with_5_and_other_problems_with_1() {
    let relay = stream_relay("").await;

    let nowhere = format!("http://127.0.0.1:{}", port::free());
    let output = doctor(&relay, &[], &[("HOOKS_INSPECTOR", &nowhere)]).await;
    assert_eq!(results(&output)["inspector"].state, "away");
    assert_eq!(output.code(), 5, "{output:?}");

    relay
        .db
        .execute(
            "insert into schema_versions (version, oldest_build) values (1000, 1000)",
            &[],
        )
        .await;
    let output = doctor(
        &relay,
        &[],
        &[("HOOKS_INSPECTOR", &relay.url(Program::Ingest))],
    )
    .await;
    let CheckResult { state, detail } = &results(&output)["schema"];
    assert!(
        state == "bad" && detail.contains("newer build"),
        "{output:?}"
    );
    assert_eq!(output.code(), 1);
}

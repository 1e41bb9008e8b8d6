//! The reports of `hooksctl forward`, and replays to a single one.

use crate::support::replays::request_replay;
use crate::support::{Setup, TestApp, fresh_event, listen_with, mint};
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{Body, RawConnection, RawResponse, exchange, request};
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};

const TARGET: &str = "http://localhost:3000";
const PATH: &str = "/subscribe/render/results";
const STORED: &str = "select count(*) from forward_results";

fn result(sequence: i64, status: i32, response: &str) -> Value {
    json!({"sequence": sequence, "is_replay": false, "is_signed": false, "duration_ms": 3, "status": status, "response": response})
}

async fn post(relay: &TestApp, token: &str, path: &str, body: &Value) -> RawResponse {
    let headers = [("Authorization", &*format!("Bearer {token}"))];
    let post = request("POST", path, &headers, body.to_string().as_bytes());
    exchange(relay.running.runtime.address, &post).await
}

async fn report(relay: &TestApp, results: &[Value]) -> u16 {
    let body = json!({"target": TARGET, "results": results});
    post(relay, &relay.token, PATH, &body).await.status
}

async fn with_events(settings: &'static str, count: usize) -> TestApp {
    let relay = Setup {
        settings,
        sources: &["render", "other"],
        ..Setup::default()
    }
    .start()
    .await;
    for _ in 0..count {
        relay.writer.append_quietly(&fresh_event()).await;
    }
    relay
}

#[tokio::test(flavor = "multi_thread")]
async fn request_for_one_forward_reaches_no_other_stream() {
    let relay = with_events("", 2).await;
    let path = "/subscribe/render?since=latest";
    let forward =
        async |target: &str| listen_with(&relay, path, &[("X-Hooks-Forward", target)]).await;
    let mut chosen = forward(TARGET).await.expect("a stream");
    let mut other = forward("http://localhost:4000").await.expect("a stream");
    let mut plain = relay.listen(path).await;
    assert_eq!(chosen.head().header("x-hooks-reports"), Some("results"));
    assert_eq!(plain.head().header("x-hooks-reports"), None);
    assert!(
        forward("http://localhost:3000/secret")
            .await
            .is_err_and(|response| response.status == 400)
    );
    relay
        .db
        .wait_for("select count(forward_target) from listeners", "2")
        .await;

    let send = "with head as (update replay_head set last_number = last_number + 1 returning last_number)
        insert into replay_requests (number, source, sequence, received_at, listener_id, token_id, target)
        select last_number, source, 1, received_at, listeners.id, token_id, forward_target
        from head, listeners join events using (source)
        where forward_target = $1 and sequence = 1";
    relay.db.execute(send, &[&TARGET]).await;
    request_replay(&relay, "render", 2).await;

    assert_eq!(chosen.next_message(TIMEOUT).await.json()["sequence"], 1);
    for stream in [&mut chosen, &mut other, &mut plain] {
        assert_eq!(stream.next_message(TIMEOUT).await.json()["sequence"], 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn text_is_stored_only_for_errors_and_only_with_the_setting() {
    for (settings, expected) in [
        ("", "- -"),
        ("push: {record_error_responses: true}\n", "- <b>trace"),
    ] {
        let relay = with_events(settings, 2).await;

        let results = [result(1, 200, "a receipt"), result(2, 500, "<b>tra\0ce")];
        assert_eq!(report(&relay, &results).await, 204);

        let texts = "select string_agg(coalesce(response, '-'), ' ' order by sequence) from forward_results";
        relay.db.wait_for(texts, expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn token_is_checked_before_the_body_is_read() {
    let relay = with_events("", 1).await;
    let outsider = mint(&relay.db, "listener", &["other"]).await;

    for (token, status) in [("hk_unknown", 401), (&outsider, 403)] {
        let head = format!(
            "POST {PATH} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {token}\r\nContent-Length: 1000\r\n\r\n"
        );
        let mut connection = RawConnection::connect(relay.running.runtime.address).await;
        connection.send(head.as_bytes()).await.expect("send");

        let response = connection
            .recv_within(TIMEOUT, Body::None)
            .await
            .expect("a response");
        assert_eq!(response.status, status);
    }

    // The database refuses it too, should the service ever be wrong.
    let record = "select record_forward_results($1, 'render', '', $2)";
    let id: uuid::Uuid = relay
        .db
        .query_one("select id from tokens where scopes = '{other}'", &[])
        .await
        .get(0);
    let service = relay.db.client_for("subscribe").await;
    service
        .execute(record, &[&id, &json!([result(1, 200, "")])])
        .await
        .expect("no error");
    relay.db.wait_for(STORED, "0").await;

    for sql in [
        "select from forward_results",
        "delete from forward_results",
        "delete from replay_requests",
        "select target from replay_requests",
    ] {
        service.execute(sql, &[]).await.expect_err(sql);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn huge_and_invalid_values_are_rejected_without_being_repeated() {
    let relay = with_events("", 1).await;
    let with = |name: &str, value: Value| {
        let mut result = result(1, 500, "");
        result[name] = value;
        json!({"target": TARGET, "results": [result]})
    };

    for (body, status) in [
        (
            json!({"target": "http://localhost:3000/hunter2", "results": []}),
            400,
        ),
        (
            json!({"target": "http://ada:hunter2@localhost", "results": []}),
            400,
        ),
        (
            json!({"target": format!("http://{}", "a".repeat(400)), "results": []}),
            400,
        ),
        (
            json!({"target": TARGET, "results": vec![result(1, 200, ""); 101]}),
            400,
        ),
        (with("status", json!(70_000)), 400),
        (with("status", Value::Null), 400),
        (with("error", json!("hunter2")), 400),
        (with("duration_ms", json!(-1)), 400),
        (with("duration_ms", json!(1e300)), 400),
        (with("response", json!("x".repeat(1_025))), 400),
        (with("response", json!("x".repeat(70_000))), 413),
    ] {
        let response = post(&relay, &relay.token, PATH, &body).await;

        assert_eq!(response.status, status, "{}", response.text());
        assert!(!response.text().contains("hunter2"), "{}", response.text());
    }
    relay.db.wait_for(STORED, "0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn results_of_unknown_and_erased_events_are_dropped() {
    let relay = with_events("", 2).await;
    for _ in 0..3 {
        relay.writer.append_quietly(&NewEvent::of("other")).await;
    }
    assert_eq!(report(&relay, &[result(1, 200, "")]).await, 204);
    relay
        .db
        .execute("select erase_events('{render}', '{1}')", &[])
        .await;

    let results = [i64::MIN, 0, 1, 2, 3, i64::MAX].map(|sequence| result(sequence, 200, ""));
    assert_eq!(report(&relay, &results).await, 204);

    let stored = "select string_agg(source || sequence, ' ') from forward_results";
    relay.db.wait_for(stored, "render2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn erasure_wins_whether_a_report_began_before_it_or_after() {
    let relay = with_events("", 2).await;
    let record = |sequence: i64| {
        let results = json!([result(sequence, 500, "personal")]);
        format!("select record_forward_results(id, 'render', '', '{results}') from tokens")
    };
    let erase = |sequence: i64| format!("select erase_events('{{render}}', '{{{sequence}}}')");
    let waiting =
        "select count(*) from pg_locks where not granted and relation = 'forward_results'::regclass
        and database = (select oid from pg_database where datname = current_database())";

    for (first, second) in [(record(1), erase(1)), (erase(2), record(2))] {
        let (earlier, later) = (relay.db.client().await, relay.db.client().await);
        earlier
            .batch_execute(&format!("begin; {first}"))
            .await
            .expect("the first");

        // On a busy machine, a report gives up before the commit, which drops it too.
        let mut blocked = tokio::spawn(async move { later.batch_execute(&second).await });
        tokio::select! {
            () = relay.db.wait_for(waiting, "1") => {}
            outcome = &mut blocked => assert!(outcome.is_ok_and(|result| result.is_err())),
        }
        earlier.batch_execute("commit").await.expect("commit");
        until(TIMEOUT, "the second", async || blocked.is_finished()).await;

        let stored: i64 = relay.db.query_one(STORED, &[]).await.get(0);
        assert_eq!(stored, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn flood_is_limited_and_replaces_only_the_clients_own_results() {
    let relay = with_events("", 1).await;
    let colleague = mint(&relay.db, "listener", &["render"]).await;
    let one = json!({"target": TARGET, "results": [result(1, 418, "")]});
    assert_eq!(post(&relay, &colleague, PATH, &one).await.status, 204);

    let batch = vec![result(1, 200, ""); 100];
    for _ in 0..12 {
        until(TIMEOUT, "a report", async || {
            report(&relay, &batch).await == 204
        })
        .await;
    }
    let counts = "select string_agg(total::text, ' ' order by total)
        from (select count(*) as total from forward_results group by client_id) as client";
    relay.db.wait_for(counts, "1 1000").await;

    until(TIMEOUT, "a refusal", async || {
        let flood = futures_util::future::join_all((0..60).map(|_| report(&relay, &[])));
        flood.await.contains(&429)
    })
    .await;
    assert_eq!(post(&relay, &colleague, PATH, &one).await.status, 204);
}

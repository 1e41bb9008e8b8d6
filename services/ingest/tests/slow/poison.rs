//! One bad event must not fail its batch, and failed events must not be acknowledged.

use crate::support::poison::{
    OUT_OF_MEMORY, as_one_batch, behind_a_proxy, fail_large_bodies, harmless, wait_for_alert,
};
use crate::support::{
    SECRET, SOURCES, event_count, hub, ingest_with, post, resend_until_accepted, store_plain,
    wait_for_body_bytes,
};
use futures_util::future::join_all;
use hooks_testkit::TIMEOUT;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::sign::{self, Headers, borrowed};
use std::collections::BTreeSet;

/// Returns what ingest stores in place of a provider id that is too long or not printable.
fn digest(id: &[u8]) -> String {
    let hash = <sha2::Sha256 as sha2::Digest>::digest(id);
    format!("sha256:{}", hex::encode(hash))
}

/// Five requests that could break a batch, each with the provider id that is stored for it.
fn poison() -> Vec<(Vec<u8>, String)> {
    let long = "x".repeat(5000);
    let in_body =
        |id: &str| format!("{{\"id\":\"{id}\",\"type\":\"\\u0000\\u0007\"}}").into_bytes();
    let nul = in_body("a\\u0000b");

    let high: Vec<u8> = (0x80..=0xff).collect();
    let mut bytes_in_header =
        b"POST /ingest/hub HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nX-High: ".to_vec();
    bytes_in_header.extend(&high);
    for (name, value) in hub("high", b"h") {
        bytes_in_header.extend(format!("\r\n{name}: {value}").bytes());
    }
    bytes_in_header.extend(b"\r\n\r\nh");

    let year_300000 = 9_404_976_600_000;
    let beyond = in_body("far");
    let far = sign::stripe(SECRET, year_300000, &beyond);
    let huge = vec![b'x'; 20_000_000];

    vec![
        (
            post("hub", &hub(&long, b"l"), b"l"),
            digest(long.as_bytes()),
        ),
        (
            post("pay", &sign::stripe(SECRET, sign::now(), &nul), &nul),
            digest(b"a\0b"),
        ),
        (bytes_in_header, "high".into()),
        (post("pay", &far, &beyond), "far".into()),
        (post("hub", &hub("huge", &huge), &huge), "huge".into()),
    ]
}

async fn ids(relay: &Relay) -> BTreeSet<String> {
    relay
        .db
        .query("select provider_id from events", &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect()
}

#[tokio::test]
async fn unusual_events_do_not_fail_their_batch() {
    let relay = ingest_with(&format!("ingest: {{writers: 1}}{SOURCES}")).await;
    let poison = poison();
    let good: Vec<_> = (0..95).map(harmless).collect();

    let bad = join_all(
        poison
            .iter()
            .map(|(bytes, _)| exchange(relay.address(Program::Ingest), bytes)),
    );
    let rest = join_all(
        good.iter()
            .map(|(bytes, _)| exchange(relay.address(Program::Ingest), bytes)),
    );
    let (bad, rest) = futures_util::join!(bad, rest);

    let mut expected: BTreeSet<String> = good.into_iter().map(|(_, id)| id).collect();
    for (response, (_, id)) in bad.iter().zip(poison) {
        assert_eq!(response.status, 200, "{id}: {}", response.text());
        expected.insert(id);
    }
    assert_eq!(
        rest.iter()
            .filter(|response| response.status == 200)
            .count(),
        95
    );
    assert_eq!(ids(&relay).await, expected);

    let odd = relay
        .db
        .query_one("select count(*) from events where event_type = ''", &[])
        .await;
    assert_eq!(
        odd.get::<_, i64>(0),
        0,
        "a type of control characters must not become an empty type"
    );
}

/// A trigger that rejects the event `guilty`. `CODE` is replaced by the SQLSTATE of the error.
const REJECTING_TRIGGER: &str = "
    create function reject() returns trigger language plpgsql as $$ begin
        raise exception 'rejected' using errcode = TG_ARGV[0];
    end $$;
    create trigger reject before insert on events for each row
        when (new.provider_id = 'guilty') execute function reject('CODE');";

#[tokio::test]
async fn rejected_value_fails_only_its_own_event() {
    for code in ["22000", "23505", "54000", "21000"] {
        let (relay, proxy) = behind_a_proxy("30s").await;
        relay
            .db
            .client()
            .await
            .batch_execute(&REJECTING_TRIGGER.replace("CODE", code))
            .await
            .expect("a trigger");

        let mut requests: Vec<_> = (0..30).map(|number| harmless(number).0).collect();
        requests.insert(15, post("hub", &hub("guilty", b"x"), b"x"));
        let responses = as_one_batch(&relay, &proxy, &requests).await;

        for (number, response) in responses.iter().enumerate() {
            let expected = if number == 15 { 500 } else { 200 };
            assert_eq!(
                response.status,
                expected,
                "{code} {number}: {}",
                response.text()
            );
        }
        assert_eq!(
            responses[15].text(),
            "not stored: the database rejects this event\n"
        );

        let numbers: BTreeSet<_> = responses
            .iter()
            .filter(|response| response.status == 200)
            .map(RawResponse::sequence)
            .collect();
        assert_eq!(numbers, (2..=31).collect(), "without a gap");
        assert!(!ids(&relay).await.contains("guilty"));

        // The writer still works after the error.
        store_plain(&relay, "later").await;
    }
}

#[tokio::test]
async fn missing_partition_gets_503_instead_of_500() {
    let relay = ingest_with(&format!("ingest: {{commit_deadline: 1s}}{SOURCES}")).await;
    let today: String = relay
        .db
        .query_one(
            "select 'events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD')",
            &[],
        )
        .await
        .get(0);
    let client = relay.db.client().await;
    client
        .batch_execute(&format!("alter table events detach partition {today}"))
        .await
        .expect("detach");

    let headers: Headers = hub("d", b"1");
    let bytes = request("POST", "/ingest/hub", &borrowed(&headers), b"1");
    let response = exchange(relay.address(Program::Ingest), &bytes).await;
    assert_eq!(
        response.status,
        503,
        "a retry will succeed later: {}",
        response.text()
    );

    let attach = format!(
        "alter table events attach partition {today}
         for values from ('{0} 00:00+00') to ('{0} 24:00+00')",
        &today["events_".len()..]
    );
    client.batch_execute(&attach).await.expect("attach");
    resend_until_accepted(&relay, &bytes).await;
}

#[tokio::test]
async fn webhook_that_fails_alone_is_reported_when_its_hold_ends() {
    let relay = ingest_with(&format!(
        "ingest: {{commit_deadline: 1s, hold_for: 4s}}{SOURCES}"
    ))
    .await;
    let large = fail_large_bodies(&relay, OUT_OF_MEMORY).await;

    let response = exchange(relay.address(Program::Ingest), &large).await;
    assert_eq!(response.status, 503);

    wait_for_alert(&relay, "It dropped 1 webhook%hub (1)").await;
    wait_for_body_bytes(&relay, 0).await;
}

#[tokio::test]
async fn webhook_that_fails_alone_does_not_keep_a_stopping_process() {
    let relay = ingest_with(SOURCES).await;
    let large = fail_large_bodies(&relay, OUT_OF_MEMORY).await;
    exchange(relay.address(Program::Ingest), &large).await;
    wait_for_alert(&relay, "It still holds 1 webhook").await;

    relay.stop().await;

    relay.ingest().wait_log("dropped webhooks", TIMEOUT).await;
}

#[tokio::test]
async fn failed_statement_in_a_transaction_yields_no_acknowledgement() {
    // Held webhooks would keep the later ones from reaching the database.
    let relay = ingest_with(&format!(
        "ingest: {{commit_deadline: 1s, hold_for: off}}{SOURCES}"
    ))
    .await;
    let sabotage = [
        // Fails in append, with an error that is not the event's fault.
        (
            "create trigger a before insert on events for each row execute function fail()",
            "drop trigger a on events",
        ),
        // Fails after the insert, in the same statement.
        (
            "create trigger b after update on source_heads for each row execute function fail()",
            "drop trigger b on source_heads",
        ),
        // Fails at COMMIT, after append has returned its rows.
        (
            "create constraint trigger c after update on source_heads deferrable initially deferred
                for each row execute function fail()",
            "drop trigger c on source_heads",
        ),
        // Fails in the statement before append.
        (
            "revoke update on source_heads from hooks_ingest",
            "grant update on source_heads to hooks_ingest",
        ),
    ];

    let client = relay.db.client().await;
    client
        .batch_execute(
            "create function fail() returns trigger language plpgsql as $$ begin
                raise exception 'sabotage' using errcode = 'XX000';
            end $$",
        )
        .await
        .expect("a function");

    let mut repair = "";
    for (number, (begin, end)) in sabotage.iter().enumerate() {
        // A batch may still be on its way after its 503, and would rightly be stored if the
        // database worked for a moment. So each fault begins before the previous one ends.
        client.batch_execute(begin).await.expect("sabotage");
        client.batch_execute(repair).await.expect("a repair");
        repair = end;

        let requests: Vec<_> = (0..5).map(|at| harmless(1000 * number + at).0).collect();
        let responses = join_all(
            requests
                .iter()
                .map(|bytes| exchange(relay.address(Program::Ingest), bytes)),
        )
        .await;

        for response in &responses {
            assert_eq!(response.status, 503, "{begin}");
            assert_eq!(response.header("x-hooks-sequence"), None, "{begin}");
        }
        assert_eq!(event_count(&relay, "hub").await, 0, "{begin}");
    }

    client.batch_execute(repair).await.expect("the last repair");
    for at in 0..5 {
        resend_until_accepted(&relay, &harmless(at).0).await;
    }
}

#[tokio::test]
async fn event_without_a_row_from_append_is_not_acknowledged() {
    let (relay, _proxy) = behind_a_proxy("1s").await;
    // With another timeline and heads that cannot be raised, append writes nothing and returns no
    // rows.
    relay
        .db
        .client()
        .await
        .batch_execute(
            "update log_state set timeline = 'another';
             create or replace function hooks_relay.raise_heads(force bool default false)
                 returns bool language sql as 'select false'",
        )
        .await
        .expect("sabotage");

    let response = relay.post_signed("hub", &hub("d", b"1"), b"1").await;
    assert_eq!(response.status, 503);
    assert_eq!(response.header("x-hooks-sequence"), None);
    assert_eq!(event_count(&relay, "hub").await, 0);

    relay
        .db
        .execute("update log_state set timeline = current_timeline()", &[])
        .await;
    resend_until_accepted(&relay, &post("hub", &hub("d", b"1"), b"1")).await;
}

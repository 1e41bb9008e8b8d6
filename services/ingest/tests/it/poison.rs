//! One bad event must not fail its batch, and failed events must not be acknowledged.

use crate::support::poison::{
    OUT_OF_MEMORY, as_one_batch, behind_a_proxy, fail_large_bodies, harmless, wait_for_alert,
};
use crate::support::{SOURCES, event_count, hub, ingest_with, post, resend_until_accepted};
use futures_util::future::join_all;
use hooks_testkit::http::exchange;
use hooks_testkit::relay::Program;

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

const KILLED: &str = "perform pg_terminate_backend(pg_backend_pid()); perform pg_sleep(1)";

#[tokio::test]
async fn webhook_that_fails_alone_lets_others_pass_and_is_tried_again() {
    let checks = [OUT_OF_MEMORY, KILLED].map(async |failure| {
        let (relay, proxy) = behind_a_proxy("30s").await;
        let large = fail_large_bodies(&relay, failure).await;

        let responses = as_one_batch(&relay, &proxy, &[harmless(1).0, large, harmless(2).0]).await;
        let statuses: Vec<_> = responses.iter().map(|response| response.status).collect();
        assert_eq!(statuses, [200, 503, 200], "{failure}");
        wait_for_alert(&relay, "It still holds 1 webhook").await;

        // A stopping process does not wait for the end of the pause.
        relay.db.execute("drop trigger fail on events", &[]).await;
        relay.stop().await;
        let sequence = "select max(sequence)::text from events where provider_id = 'large'";
        relay.db.wait_for(sequence, "4").await;
    });
    join_all(checks).await;
}

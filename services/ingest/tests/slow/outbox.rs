//! Publishing in a transaction of the application: `migrations/outbox.sql`, and the mover in
//! ingest.

use crate::support::outbox::{
    SOURCES, bodies, install, may_publish, publish, publish_changed, start, start_with, wait_empty,
    wait_reported, wait_stored, yaml,
};
use crate::support::{create_past_days, event_count, ingest_with, wait_for_body_bytes};
use hooks_testkit::db::TestDb;
use hooks_testkit::process::Signal;
use hooks_testkit::{TIMEOUT, port, until};

#[tokio::test]
async fn event_that_cannot_be_published_is_rejected_in_the_transaction() {
    let (_relay, app) = start().await;
    let client = app.client().await;
    let role = format!("clerk_{}", app.name());
    let setup = format!(
        "insert into hooks.publish_sources
         values ('theirs', 'nobody_{role}', 10), ('theirs', 'postgres', 10);
         create role {role}; set session authorization {role}"
    );
    client
        .batch_execute(&setup)
        .await
        .expect("a role without rights");

    let long = "x".repeat(1100);
    for (arguments, expected_message) in [
        (
            "'plain', 'a', '1'",
            "source 'plain' takes no events from this database",
        ),
        (
            "'other', 'a', '1'",
            "source 'other' takes no events from this database",
        ),
        ("'theirs', 'a', '1'", "may not publish to 'theirs'"),
        (
            &format!("'shop', 'a', '\"{long}\"'"),
            "has 1102 bytes, but 'shop' takes at most 1024",
        ),
        ("'shop', '', '1'", "1 to 255 bytes without control"),
        ("'shop', null, '1'", "1 to 255 bytes without control"),
        (
            &format!("'shop', '{long}', '1'"),
            "1 to 255 bytes without control",
        ),
        (
            "'shop', 'a', '1', key => E'a\\nb'",
            "1 to 255 bytes without control",
        ),
        ("'shop', 'a', null::jsonb", "must not be null"),
        (
            "'shop', 'a', '1', headers => '{\"X-A\": \"b\\r\\nX-B: c\"}'",
            "invalid or reserved headers: \"X-A\"",
        ),
        (
            "'shop', 'a', '1', headers => '{\"X-A\\n\": \"b\"}'",
            "invalid or reserved headers",
        ),
        (
            "'shop', 'a', '1', headers => '{\"X-Hooks-Event-Id\": \"b\"}'",
            "invalid or reserved headers",
        ),
        (
            "'shop', 'a', '1', headers => '{\"content-type\": \"b\"}'",
            "invalid or reserved headers",
        ),
        (
            "'shop', 'a', '1', headers => '{\"X-A\": 1}'",
            "invalid or reserved headers",
        ),
        (
            "'shop', 'a', '1', headers => '[1]'",
            "must be a JSON object",
        ),
    ] {
        let rejected = client
            .query(&format!("select hooks.publish({arguments})"), &[])
            .await
            .expect_err(arguments);
        let message = rejected
            .as_db_error()
            .expect("an error of the server")
            .message();
        assert!(message.contains(expected_message), "{arguments}: {message}");
    }

    publish(&client, "1").await;
    // The role can publish, but neither read the outbox nor change the rights.
    for sql in [
        "select * from hooks.outbox",
        "delete from hooks.publish_sources",
        "select hooks.take_turn()",
    ] {
        let rejected = client.query(sql, &[]).await.expect_err(sql);
        assert_eq!(
            rejected.code().map(|code| code.code()),
            Some("42501"),
            "{sql}"
        );
    }
}

#[tokio::test]
async fn event_of_a_late_commit_is_not_missed() {
    let (relay, app) = start().await;
    let slow = app.client().await;
    let quick = app.client().await;

    slow.batch_execute("begin").await.expect("begin");
    publish(&slow, "1").await;
    publish(&quick, "2").await;
    wait_stored(&relay, 1).await;

    slow.batch_execute("commit").await.expect("commit");
    wait_stored(&relay, 2).await;
    assert_eq!(bodies(&relay).await, ["2", "1"]);
}

#[tokio::test]
async fn outbox_can_be_installed_again_even_after_it_was_dropped() {
    let (relay, app) = start().await;
    let client = app.client().await;

    client.batch_execute("begin").await.expect("begin");
    publish(&client, "1").await;
    // It does not wait for this transaction. Other publishers would have to wait, too.
    install(&app).await;
    client.batch_execute("commit").await.expect("commit");
    publish(&client, "2").await;
    wait_empty(&app).await;

    // The positions begin at 1 again.
    client
        .batch_execute("drop schema hooks cascade")
        .await
        .expect("dropped");
    wait_reported(&relay, "run `hooksctl admin install-outbox").await;

    install(&app).await;
    may_publish(&app, 1).await;
    publish(&client, "3").await;
    wait_stored(&relay, 3).await;
    assert_eq!(bodies(&relay).await, ["1", "2", "3"]);
}

/// The owner of the database can write any row. It stays where it is and blocks no others.
#[tokio::test]
async fn forged_event_is_held_and_reported() {
    let (relay, app) = start().await;

    for (source, headers) in [
        ("plain", "{}"),
        ("other", "{}"),
        ("shop", "{\"X-A\": \"b\\nX-B: c\"}"),
    ] {
        let insert = "insert into hooks.outbox
                (turn, event_id, source, event_type, content_type, headers, body)
            values (2, 'evt_' || repeat('0', 26), $1, 'a', 'text/plain', $2::text::jsonb, '')";
        app.execute(insert, &[&source, &headers]).await;
    }
    publish(&app.client().await, "1").await;
    wait_stored(&relay, 1).await;

    let problems = "select string_agg(problem, '; ' order by position) from hooks.outbox
        having count(problem) = 3";
    let found = until(TIMEOUT, "three problems", async || {
        app.query(problems, &[])
            .await
            .first()
            .map(|row| row.get::<_, String>(0))
    })
    .await;
    for problem in [
        "`plain` takes no events",
        "`other` takes no events",
        "X-A contains a line break",
    ] {
        assert!(found.contains(problem), "{found}");
    }

    // A change of the configuration tries again.
    relay
        .config
        .rewrite(&yaml(&app).replace("shop: [public]", "shop: [public], other: [public]"));
    relay.ingest().signal(Signal::Hup);
    may_publish(&app, 2).await;
    until(TIMEOUT, "the event of the other source", async || {
        event_count(&relay, "other").await == 1
    })
    .await;

    wait_reported(&relay, "cannot be moved: 2").await;
    let stored: i64 = relay
        .db
        .query_one("select count(*) from events", &[])
        .await
        .get(0);
    assert_eq!(stored, 2);
}

#[tokio::test]
async fn sighup_keeps_an_unchanged_mover_and_retries_held_events() {
    let (relay, app) = start().await;
    publish_changed(&app, "body = repeat('x', 2000)::bytea").await;
    wait_reported(&relay, "cannot be moved: 1").await;

    // The mover holds this lock for as long as its session lasts.
    let holder = "select pid from pg_locks where locktype = 'advisory'
        and database = (select oid from pg_database where datname = current_database())";
    let before: i32 = app.query_one(holder, &[]).await.get(0);

    relay.config.rewrite(&yaml(&app).replace("1KiB", "4KiB"));
    relay.ingest().signal(Signal::Hup);

    wait_stored(&relay, 1).await;
    assert_eq!(app.query_one(holder, &[]).await.get::<_, i32>(0), before);
}

#[tokio::test]
async fn event_with_an_absurd_time_blocks_no_others() {
    let (relay, app) = start().await;
    for (count, time) in (1..).zip(["4000-01-01 BC", "-infinity", "infinity"]) {
        publish_changed(&app, &format!("published_at = '{time}'")).await;
        wait_stored(&relay, count).await;
    }
}

#[tokio::test]
async fn event_above_the_memory_budget_blocks_no_others() {
    let (relay, app) =
        start_with(|app| yaml(app).replace("1KiB", "4MiB") + "ingest: {byte_budget: 1MiB}").await;

    publish_changed(&app, "body = repeat('x', 2000000)::bytea").await;
    publish(&app.client().await, "1").await;

    wait_stored(&relay, 1).await;
    wait_reported(&relay, "ingest.byte_budget").await;
    let limit: i64 = app
        .query_one("select max_bytes from hooks.publish_sources", &[])
        .await
        .get(0);
    assert_eq!(limit, 1 << 20);
}

#[tokio::test]
async fn text_that_ingest_cannot_read_is_rejected_in_the_transaction() {
    let relay_db = TestDb::create().await;
    let app = TestDb::empty_on(relay_db.cluster()).await;
    relay_db
        .execute(&format!("drop database {}", app.name()), &[])
        .await;
    relay_db
        .execute(
            &format!(
                "create database {} template template0 encoding 'SQL_ASCII'",
                app.name()
            ),
            &[],
        )
        .await;

    install(&app).await;
    app.execute(
        "insert into hooks.publish_sources values ('shop', 'public', 1000)",
        &[],
    )
    .await;

    let client = app.client().await;
    publish(&client, "1").await;
    let latin = client
        .batch_execute("select hooks.publish('shop', 'a', '1', key => 'caf' || E'\\xe9')")
        .await;

    assert_eq!(
        latin.expect_err("not UTF-8").code().map(|code| code.code()),
        Some("22021")
    );
}

/// Logical replication, for example, copies the rows but not the sequence.
#[tokio::test]
async fn event_is_not_deleted_with_another_one_of_the_same_position() {
    let (relay, app) = start().await;

    publish_changed(&app, "position = 100, turn = 1, problem = 'held'").await;
    publish_changed(&app, "position = 100, turn = 2").await;
    wait_stored(&relay, 1).await;

    // The next batch begins after the deletion.
    publish(&app.client().await, "1").await;
    wait_stored(&relay, 2).await;

    let rows = app
        .query("select from hooks.outbox where position = 100", &[])
        .await;
    assert_eq!(rows.len(), 1);
}

/// Ingest was killed an hour ago between storing and deleting. Now the event waits ten seconds for
/// its lane.
#[tokio::test]
async fn old_event_that_waits_for_its_lane_is_not_stored_twice() {
    let (relay, app) = start().await;
    create_past_days(&relay).await;
    let same_row = "event_id = 'evt_' || repeat('0', 26), seed = 'seed'";
    publish_changed(&app, same_row).await;
    wait_empty(&app).await;

    relay.db.age_events("shop", "1 hour 10 seconds").await;
    publish_changed(
        &app,
        &format!("{same_row}, published_at = now() - interval '1 hour'"),
    )
    .await;
    wait_empty(&app).await;

    assert_eq!(event_count(&relay, "shop").await, 1);
}

#[tokio::test]
async fn event_does_not_overtake_an_earlier_one_that_missed_its_deadline() {
    let (relay, app) =
        start_with(|app| format!("ingest: {{commit_deadline: 1s}}\n{}", yaml(app))).await;
    let locker = relay.db.client().await;
    let client = app.client().await;
    locker
        .batch_execute("begin; select from source_heads for update")
        .await
        .expect("lock");

    // The mover queues the first event. Before the second, it marks an invalid one, which waits for
    // this test.
    let gate = "select pg_advisory_lock(1);
        alter table hooks.outbox
            add check (problem is null or pg_advisory_xact_lock(1)::text = '')";
    client.batch_execute(gate).await.expect("a gate");
    let sql = "select hooks.publish('shop', 'a', to_jsonb(n)) from unnest(array[1, 0, 2]) n;
        update hooks.outbox set source = 'plain' where body = '0'";
    client.batch_execute(sql).await.expect("three events");

    relay
        .ingest()
        .wait_log("cannot move an event", TIMEOUT)
        .await;

    // The first event releases its memory when it expires.
    wait_for_body_bytes(&relay, 0).await;
    locker.batch_execute("commit").await.expect("unlock");
    drop(client);

    wait_stored(&relay, 2).await;
    assert_eq!(bodies(&relay).await, ["1", "2"]);
}

#[tokio::test]
async fn second_batch_does_not_overtake_one_that_append_did_not_store() {
    let (relay, app) = start().await;
    let sabotage = "update log_state set timeline = 'another';
        create sequence calls;
        grant usage on calls to public;
        alter function raise_heads rename to raise_heads_now;
        create function hooks_relay.raise_heads(force bool default false)
            returns bool security definer
            return case when nextval('calls') > 5 then raise_heads_now() else false end";
    relay
        .db
        .client()
        .await
        .batch_execute(sabotage)
        .await
        .expect("five repairs without effect");

    app.execute(
        "select hooks.publish('shop', 'a', to_jsonb(n)) from generate_series(1, 300) n",
        &[],
    )
    .await;

    wait_stored(&relay, 300).await;
    assert_eq!(
        bodies(&relay).await,
        (1..=300).map(|n| n.to_string()).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn second_outbox_in_the_same_database_is_reported() {
    let both = "outboxes: {one: {publish: {shop: [public]}}, two: {publish: {other: [public]}}}";
    let relay = ingest_with(&format!("{both}{SOURCES}")).await;

    wait_reported(&relay, "holds the outbox's lock").await;
}

/// The relay's own database has an outbox, too. Another one that cannot be reached does not matter.
#[tokio::test]
async fn unreachable_outbox_is_reported_and_blocks_nothing() {
    let yaml = format!(
        "outboxes:\n  own: {{publish: {{shop: [public]}}}}
  away: {{database: 'postgres://127.0.0.1:{}/app', publish: {{shop: [public]}}}}{SOURCES}",
        port::free()
    );
    let relay = ingest_with(&yaml).await;
    may_publish(&relay.db, 1).await;

    publish(&relay.db.client().await, "1").await;
    wait_stored(&relay, 1).await;

    until(TIMEOUT, "both reports", async || {
        let rows = relay
            .db
            .query("select name, problem from outboxes order by name", &[])
            .await;
        let found: Vec<(String, Option<String>)> =
            rows.iter().map(|row| (row.get(0), row.get(1))).collect();
        match found.as_slice() {
            [(_, Some(problem)), (_, None)] if problem.contains("connect") => Ok(()),
            _ => Err(found),
        }
    })
    .await;
}

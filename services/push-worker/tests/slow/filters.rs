//! Filters of subscriptions: which events get a delivery, and which filter decides while it
//! changes.

use crate::support::again;
use crate::support::filters::{delivered, set_filter, settle, subscribe};
use crate::support::rig::{Rig, SOURCE, backlog_size, settings_context};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_worker::store::{self, CursorMove};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::http::get;
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::{Direction, Proxy};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Instant;

/// Operators change the filter while two workers run and one of them is killed. Each event is
/// decided once, by the filter that the subscription had when its cursor passed the event.
#[tokio::test]
async fn changed_filter_decides_all_events_after_the_cursor() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let same_parity_as = |n: i64| {
        let numbers: Vec<i64> = (0..60).map(|i| 2 * i + n % 2).collect();
        json!({"body": {"n": {"$in": numbers}}})
    };
    let id = subscribe(&rig, "one", &receiver.url("/"), same_parity_as(0)).await;
    rig.db
        .execute(
            "create table changes (number int generated always as identity, cursor bigint)",
            &[],
        )
        .await;
    rig.db
        .client()
        .await
        .batch_execute(
            "create function note_change() returns trigger language plpgsql security definer
             set search_path from current as
                 $$begin insert into changes (cursor) values (new.cursor); return null; end$$;
             create trigger note_change after update on subscription_cursors for each row
                 when (old.filter_id <> new.filter_id) execute function note_change()",
        )
        .await
        .expect("a trigger");

    let file = ConfigFile::write(&rig.yaml(""));
    let launch = || Program::PushWorker.launch(&file);
    let first = launch().start_ready(TIMEOUT).await;
    let second = launch().start_ready(TIMEOUT).await;

    for change in 1..=10 {
        for n in 0..12 {
            rig.event(
                format!("{{\"n\": {}}}", (change * 12 + n) % 120).as_bytes(),
                &[],
            )
            .await;
        }
        if change == 5 {
            first.signal(Signal::Kill);
        }
        set_filter(&rig, &id, same_parity_as(change)).await;
    }
    rig.events(12).await;

    // A killed worker may have claimed deliveries.
    until(TIMEOUT, "everything to be delivered", async || {
        rig.advance(61.0).await;
        let last = "select cursor = last_sequence
            from subscription_cursors join source_heads using (source)";
        rig.db.query_one(last, &[]).await.get::<_, bool>(0)
            && rig.count("pending").await + rig.count("processing").await == 0
    })
    .await;

    let changes = rig
        .db
        .query("select cursor from changes order by number", &[])
        .await;
    let changes: Vec<i64> = changes.iter().map(|row| row.get(0)).collect();
    assert_eq!(changes.len(), 10);

    let events = rig
        .db
        .query(
            "select sequence, convert_from(body, 'UTF8')::jsonb from events",
            &[],
        )
        .await;
    let mut expected = BTreeSet::new();
    for row in &events {
        let sequence: i64 = row.get(0);
        let body: Value = row.get(1);
        let earlier_changes = changes.iter().filter(|cursor| **cursor < sequence).count() as i64;
        if body["n"].as_i64().expect("a number") % 2 == earlier_changes % 2 {
            expected.insert(sequence);
        }
    }

    // A later change cancels what is still pending, which a killed worker may have sent already.
    let cancelled = "select sequence from deliveries where state = 'cancelled'";
    let cancelled = rig.db.query(cancelled, &[]).await;
    let cancelled: BTreeSet<i64> = cancelled.iter().map(|row| row.get(0)).collect();
    assert!(cancelled.iter().all(|sequence| *sequence <= changes[9]));
    assert_eq!(&delivered(&rig, &id).await | &cancelled, expected);

    let received = receiver.requests();
    let received = received
        .iter()
        .filter_map(|request| request.header("X-Hooks-Sequence")?.parse().ok());
    assert_eq!(&received.collect::<BTreeSet<i64>>() | &cancelled, expected);
    second.signal(Signal::Term);
    assert!(second.wait_exit(TIMEOUT).await.success());
}

#[tokio::test]
async fn cursor_is_written_once_a_second_while_nothing_matches() {
    let rig = Rig::new().await;
    let id = subscribe(&rig, "one", "http://127.0.0.1:9/", json!({"type": "push"})).await;
    rig.db
        .client()
        .await
        .batch_execute(
            "create table writes (cursor bigint);
             create function note_write() returns trigger language plpgsql security definer
             set search_path from current as
                 $$begin insert into writes values (new.cursor); return null; end$$;
             create trigger note_write after update on subscription_cursors for each row
                 execute function note_write()",
        )
        .await
        .expect("a trigger");

    let worker = rig.worker("").await;
    let began = Instant::now();
    rig.events(300).await;
    settle(&rig).await;

    let writes: i64 = rig
        .db
        .query_one("select count(*) from writes", &[])
        .await
        .get(0);
    assert!(
        writes as f64 <= began.elapsed().as_secs_f64() + 2.0,
        "{writes} writes"
    );

    let shown = subscriptions::show(&rig.operator().await, &id)
        .await
        .expect("a subscription");
    assert_eq!(shown.behind, 0);
    assert_eq!(shown.open, 0);
    assert_eq!(shown.cursor, 300);
    worker.stop().await;
}

#[tokio::test]
async fn every_body_is_decided() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let json = [("Content-Type", "application/json")];
    let large = format!("{{\"text\": \"{}\", \"id\": 7}}", "x".repeat(25 << 20));
    let deep = format!(
        "{{\"deep\": {}1{}, \"id\": 7}}",
        "[".repeat(10_000),
        "]".repeat(10_000)
    );
    for body in [
        b"id=7".as_slice(),
        b"{\"id\": 7",
        b"",
        b"\xff\xfe",
        large.as_bytes(),
        deep.as_bytes(),
    ] {
        rig.event(body, &json).await;
    }
    let with_id = subscribe(&rig, "id", &receiver.url("/"), json!({"body": {"id": 7}})).await;
    let without = subscribe(
        &rig,
        "none",
        &receiver.url("/"),
        json!({"body": {"$exist": false}}),
    )
    .await;

    let worker = rig.worker("").await;
    settle(&rig).await;

    assert_eq!(delivered(&rig, &with_id).await, BTreeSet::from([5, 6]));
    assert_eq!(
        delivered(&rig, &without).await,
        BTreeSet::from([1, 2, 3, 4])
    );

    let metrics = get(worker.0.runtime.admin_address, "/metrics", &[])
        .await
        .text();
    assert!(
        metrics.contains("hooks_push_broken_bodies_total 3\n"),
        "{metrics}"
    );
    worker.stop().await;
}

#[tokio::test]
async fn subscription_that_matches_one_event_is_up_to_date_at_any_size() {
    let batch = backlog_size() / 10;
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let id = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!(format!("n={}", batch + 1)),
    )
    .await;

    let worker = rig.worker("").await;

    // `n` starts at 1 in each batch.
    for count in [batch - 1, batch + 1, batch, batch, batch] {
        rig.many_events(count).await;
        settle(&rig).await;
    }

    assert_eq!(
        delivered(&rig, &id).await,
        BTreeSet::from([i64::from(2 * batch)])
    );

    let shown = subscriptions::show(&rig.operator().await, &id)
        .await
        .expect("a subscription");
    assert_eq!(shown.behind, 0);
    assert_eq!(shown.open, 0);
    assert_eq!(shown.cursor, i64::from(5 * batch));
    worker.stop().await;
}

/// Reading it takes longer than an ordinary statement may: once for the filter, and once for the
/// request.
#[tokio::test(flavor = "multi_thread")]
async fn large_body_passes_a_slow_network() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    subscribe(&rig, "one", &receiver.url("/"), json!({"body": {"n": 1}})).await;
    let body = format!(r#"{{"text":"{}","n":1}}"#, "x".repeat(14 << 20));
    rig.event(body.as_bytes(), &[("Content-Type", "application/json")])
        .await;

    let url = rig.db.url_for("push_worker");
    let proxy = Proxy::to_database(&url).await;
    proxy.throttle(Direction::ToClient);
    let mut config = rig.config("");
    config.common.database_url = proxy.url(&url).into();

    let worker = rig.start(config, |dependencies| dependencies).await;
    settle(&rig).await;

    assert!(
        receiver.requests_to("/")[0].body == body.as_bytes(),
        "the body differs"
    );
    worker.stop().await;
}

#[tokio::test]
async fn unreadable_events_are_recorded_only_as_far_as_the_cursor_moves() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let id = subscribe(&rig, "one", "http://127.0.0.1:9/", json!("n=1")).await;
    rig.events(1_004).await;
    let erased = "insert into erased_events (source, sequence, day) values ($1, 2, current_date)";
    rig.db.execute(erased, &[&SOURCE]).await;
    let waiting = store::list_filtered_subscriptions(&connection, PROTOCOL_VERSION, &[], &[])
        .await
        .expect("subscriptions");

    // The subscription has room for all matches but the last.
    let received_at = time::OffsetDateTime::now_utc();
    let matching = Vec::from_iter((3..=1_003).map(|sequence| store::MatchingEvent {
        sequence,
        received_at,
        key_hash: None,
    }));
    let unreadable = [1, 2, 1_004].map(|sequence| store::UnreadableEvent {
        sequence,
        received_at,
    });
    let recorded_from = async |old_cursor| {
        let moves = [CursorMove {
            subscription: &id,
            filter_id: waiting[0].filter_id,
            old_cursor,
            new_cursor: 1_004,
            is_caught_up: true,
            matching: &matching,
            unreadable: &unreadable,
        }];
        store::store_matches(
            &connection,
            PROTOCOL_VERSION,
            waiting[0].log_version,
            &moves,
        )
        .await
        .expect("a response");

        let recorded = "select array(select sequence from unreadable_events)";
        rig.db.query_one(recorded, &[]).await.get::<_, Vec<i64>>(0)
    };

    assert!(
        recorded_from(7).await.is_empty(),
        "the cursor was elsewhere"
    );
    assert_eq!(recorded_from(0).await, [1]);
}

#[tokio::test]
async fn replay_respects_the_filter_even_if_it_is_unreadable() {
    let rig = Rig::new().await;
    let operator = rig.operator().await;
    let url = "http://127.0.0.1:9/";
    let matching = subscribe(&rig, "matching", url, json!({"body": {"n": 0}})).await;
    let other = subscribe(&rig, "other", url, json!({"body": {"n": 1}})).await;
    rig.events(1).await;
    rig.db
        .execute("update subscription_cursors set cursor = 1", &[])
        .await;
    let replay = async |push| {
        again::replay(&operator, SOURCE, 1, push)
            .await
            .expect("replayed")
    };

    let replayed = replay(ReplayTargets::All).await;
    let left_out = replayed.iter().filter(|result| result.filtered_out == [1]);
    assert_eq!(Vec::from_iter(left_out.map(|result| &result.id)), [&other]);
    assert_eq!(delivered(&rig, &matching).await, BTreeSet::from([1]));

    // A provider that requests a redelivery means everybody who had the event.
    rig.db.age_events(SOURCE, "1 day").await;
    let redelivered = rig
        .db
        .query_one("select record_duplicate($1, 1, 'github')", &[&SOURCE])
        .await;
    assert!(redelivered.get::<_, bool>(0));
    assert_eq!(delivered(&rig, &other).await, BTreeSet::new());

    let replayed = replay(ReplayTargets::Only(vec![other.clone()])).await;
    assert_eq!(replayed[0].deliveries.len(), 0);
    assert_eq!(replayed[0].filtered_out, [1]);

    rig.db
        .execute(
            r#"update subscriptions set filter = '{"$unknown": 1}'"#,
            &[],
        )
        .await;
    for result in replay(ReplayTargets::All).await {
        assert_eq!(result.filtered_out, [1]);
    }
    assert_eq!(delivered(&rig, &other).await, BTreeSet::new());
}

#[tokio::test]
async fn at_most_a_thousand_deliveries_wait_for_their_first_attempt() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let id = subscribe(
        &rig,
        "one",
        &receiver.url("/"),
        json!({"body": {"n": {"$gt": 100}}}),
    )
    .await;
    subscriptions::update(
        &rig.operator().await,
        &settings_context(),
        &id,
        &serde_json::from_value(json!({"max_in_flight": 100})).expect("settings"),
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("changed");
    let events = hooks_testkit::small_or_full(1_900, 2_500);
    rig.many_events(events).await;
    rig.db
        .client()
        .await
        .batch_execute(
            "create table open_deliveries (most bigint);
             create function note_open() returns trigger language plpgsql security definer
             set search_path from current as
                 $$begin
                     insert into open_deliveries select count(*) from deliveries
                         where state = 'pending';
                     return null;
                 end$$;
             create trigger note_open after insert on deliveries execute function note_open()",
        )
        .await
        .expect("a trigger");

    let worker = rig.worker("").await;
    settle(&rig).await;

    assert_eq!(
        delivered(&rig, &id).await,
        (101..=i64::from(events)).collect()
    );
    assert_eq!(
        receiver.requests().len(),
        events as usize - 100,
        "each once"
    );

    let limit: i64 = rig
        .db
        .query_one("select max(most) from open_deliveries", &[])
        .await
        .get(0);
    assert!(limit <= 1_000, "{limit}");
    worker.stop().await;
}

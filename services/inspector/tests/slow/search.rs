//! Tests the search for bare values, its index, and completions.

use crate::support::search::{SOURCES, search, store};
use crate::support::test_app::{As, TestApp};
use hooks_testkit::events::NewEvent;
use hooks_testkit::{TIMEOUT, until};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use url::form_urlencoded::byte_serialize;

/// A random JSON value that is nested up to `depth` levels.
///
/// Numbers are above 10,000, because the query of each stored event contains its position.
fn payload(random: &mut StdRng, depth: usize) -> Value {
    let number = random.random_range(10_000..10_300);
    match random.random_range(if depth == 0 { 0..6 } else { 4..9 }) {
        0 => json!(number),
        1 => json!(format!("cus_{number}")),
        2 => json!(format!("ada+{number}@example.com")),
        3 => json!(format!("Zoë, no. {}", number % 20)),
        4 => json!(format!("{number}")),
        5 => json!(-number),
        6 => (0..3).map(|_| payload(random, depth - 1)).collect(),
        _ => (0..3)
            .map(|name| (format!("field{name}"), payload(random, depth - 1)))
            .collect(),
    }
}

/// A value as one types it into the search field.
fn quote_if_needed(value: &str) -> String {
    if value.contains(' ') {
        format!("\"{value}\"")
    } else {
        value.to_owned()
    }
}

/// The texts of all strings and numbers.
fn values(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(values).collect(),
        Value::Object(members) => members.values().flat_map(values).collect(),
        Value::String(text) => vec![text.clone()],
        other => vec![other.to_string()],
    }
}

#[tokio::test]
async fn search_for_random_values_agrees_with_a_scan() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let seed = rand::random();
    let mut random = StdRng::seed_from_u64(seed);

    // A complete block of the index, and some more.
    let bodies: Vec<Value> = (0..1_100)
        .map(|_| json!({"data": payload(&mut random, 3)}))
        .collect();
    store(&app, "alpha", "1 hour", &bodies).await;
    app.indexed().await;

    let values: Vec<Vec<String>> = bodies.iter().map(values).collect();
    for round in 0..hooks_testkit::small_or_full(20, 60) {
        let of_event = values.choose(&mut random).expect("an event");
        let wanted: Vec<&String> = of_event.sample(&mut random, 1 + round % 2).collect();
        // A minus sign is no part of a word.
        let is_in = |value: &String, texts: &[String]| {
            texts.contains(value) || texts.contains(&format!("-{value}"))
        };
        let has_all = |texts: &[String]| wanted.iter().all(|value| is_in(value, texts));
        let expected: Vec<i64> = (1..)
            .zip(&values)
            .filter(|(_, event_values)| has_all(event_values))
            .map(|(n, _)| n)
            .collect();

        let words: Vec<_> = wanted.iter().map(|value| quote_if_needed(value)).collect();
        let text = words.join(" ");
        assert_eq!(
            search(&app, &admin, &text).await,
            expected,
            "{text} with the seed {seed}"
        );
    }
}

#[tokio::test]
async fn every_value_of_a_large_body_is_indexed() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;

    // Each has 252 KB, and more entries than the pieces of a block may have.
    let large = |first: i64| json!({"lines": (first..first + 36_000).collect::<Vec<_>>()});
    store(
        &app,
        "alpha",
        "1 hour",
        &[json!({"a": 135_999}), large(100_000)],
    )
    .await;
    app.indexed().await;

    store(
        &app,
        "alpha",
        "1 minute",
        &[large(135_999), json!({"a": 135_999})],
    )
    .await;
    app.indexed().await;

    assert_eq!(search(&app, &admin, "135999").await, [1, 2, 3, 4]);
    assert_eq!(search(&app, &admin, "lines=171998").await, [3]);

    let sliced = app
        .db
        .query_one("select count(*) from search_terms where slice = 0", &[])
        .await;
    assert_eq!(sliced.get::<_, i64>(0), 2);

    // A search that read these bodies would find the new value.
    app.db
        .execute(r#"update events set body = '{"a": "unindexed"}'"#, &[])
        .await;
    assert_eq!(search(&app, &admin, "unindexed").await, [0; 0]);
}

#[tokio::test]
async fn bare_value_is_found_in_bodies_beyond_the_limits_of_the_index() {
    let app = TestApp::open().await;
    let deep = (0..100).fold(json!("wanted"), |inner, _| json!([inner]));
    store(
        &app,
        "alpha",
        "1 hour",
        &[
            deep,
            json!({"text": "x".repeat(300_000), "a": "wanted"}),
            json!({}),
        ],
    )
    .await;
    app.indexed().await;

    assert_eq!(
        search(&app, &app.admin_token().await, "wanted").await,
        [1, 2]
    );
}

/// A page ends after 2,000 candidates. So its `next` link would confirm a guess that the index
/// knows.
#[tokio::test]
async fn right_guess_of_a_credential_gets_the_same_response_as_a_wrong_one() {
    let app = TestApp::open_with(SOURCES).await;
    let admin = app.admin_token().await;
    let event = NewEvent {
        path_and_query: "?token=s3cret",
        headers: b"X-Passphrase:right\n".to_vec(),
        body: br#"{"password": "right"}"#.to_vec(),
        ..NewEvent::of("alpha")
    };
    app.db.append_copies(&event, 2_501).await;
    app.indexed().await;

    for guess in [
        "wrong",
        "right",
        "RIGHT",
        "s3cret",
        "headers.x-passphrase=right",
    ] {
        let response = app
            .get(As::Token(&admin), &format!("/api/events?q={guess}"))
            .await;

        assert_eq!(response.json(), json!({"items": []}), "{guess}");
    }
}

/// The events that have an entry in the index. Both of its tables must have the same ones.
async fn events_in_index(app: &TestApp) -> BTreeSet<i64> {
    let events = events_in(app, "search_terms").await;
    assert_eq!(events, events_in(app, "search_words").await);
    events
}

/// The events that have an entry in a table, as anybody with a copy of it can work out.
async fn events_in(app: &TestApp, table: &str) -> BTreeSet<i64> {
    let mut sequences = BTreeSet::new();
    let sql = format!("select last_sequence, terms from {table} where source = 'alpha'");
    for row in app.db.query(&sql, &[]).await {
        // Entries are stored as differences, in LEB128. The low ten bits of an entry are the
        // event's position in its block.
        let first = row.get::<_, i64>(0) & !1023;
        let mut entry = 0;
        for number in row.get::<_, &[u8]>(1).split_inclusive(|byte| *byte < 0x80) {
            entry += number
                .iter()
                .rev()
                .fold(0, |sum, byte| (sum << 7) | i64::from(byte & 0x7f));
            sequences.insert(first + entry % 1024);
        }
    }
    sequences
}

async fn erase(app: &TestApp, token: &str, sequences: &[i64]) {
    let events: Vec<Value> = sequences
        .iter()
        .map(|n| json!({"source": "alpha", "sequence": n}))
        .collect();
    let response = app
        .call(
            As::Token(token),
            "POST",
            "/api/erasures",
            json!({"events": events}),
        )
        .await;
    assert_eq!(
        response.json()["erased"],
        sequences.len(),
        "{}",
        response.text()
    );
}

#[tokio::test]
async fn index_has_no_entry_of_an_erased_event() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    // A complete block, which is in slices, and a piece.
    let bodies: Vec<Value> = (1..=1_030)
        .map(|n| json!({"phone": format!("tel{n}")}))
        .collect();
    store(&app, "alpha", "1 hour", &bodies).await;
    app.indexed().await;
    assert_eq!(events_in_index(&app).await.len(), 1_030);

    let erased = [5, 1_023, 1_024, 1_030];
    erase(&app, &admin, &erased).await;
    assert!(
        events_in(&app, "search_words")
            .await
            .is_disjoint(&erased.into())
    );
    app.indexed().await;
    let others: BTreeSet<i64> = (1..=1_030).filter(|n| !erased.contains(n)).collect();
    assert_eq!(events_in_index(&app).await, others);
    assert_eq!(search(&app, &admin, "tel6").await, [6]);
    assert_eq!(search(&app, &admin, "tel1029").await, [1_029]);

    // An indexer that comes after the erasure adds nothing for them.
    let empty = "with terms as (delete from search_terms) delete from search_words";
    app.db.execute(empty, &[]).await;
    app.indexed().await;
    assert_eq!(events_in_index(&app).await, others);
}

/// The state after the migration that has added the table, or after an older inspector has indexed.
#[tokio::test]
async fn words_are_found_before_and_after_the_indexer_has_added_them() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let name = |n| json!({"name": if n % 1_000 == 7 { "Jürgen Müller" } else { "Ada Byron" }});
    let bodies: Vec<String> = (1..=3_100).map(|n| name(n).to_string()).collect();
    app.db.append_bodies(&NewEvent::of("alpha"), &bodies).await;
    app.indexed().await;

    let migration = include_str!("../../../../migrations/0116_index_words.sql");
    let (_, marks) = migration
        .split_once("-- With these marks")
        .expect("the marks");
    let marks = &marks[marks.find("insert").unwrap()..marks.find(';').unwrap()];
    let client = app.db.client().await;
    let run = async |sql: &str| client.batch_execute(sql).await.expect(sql);

    for refill in [marks, ""] {
        run("select pg_advisory_lock(7523094288207667817); delete from search_words").await;
        run(refill).await;
        assert_eq!(
            search(&app, &admin, "müller").await,
            [7, 1_007, 2_007, 3_007]
        );

        run("select pg_advisory_unlock_all()").await;
        app.indexed().await;
        assert_eq!(events_in_index(&app).await.len(), 3_100);
        assert_eq!(
            search(&app, &admin, "müller").await,
            [7, 1_007, 2_007, 3_007]
        );
    }

    // A search that read every body would now find them all.
    run(r#"update events set body = '{"name": "Herr Müller"}'"#).await;
    assert_eq!(
        search(&app, &admin, "müller").await,
        [7, 1_007, 2_007, 3_007]
    );
}

#[tokio::test]
async fn typed_times_become_exact_and_no_period_ends_before_its_start() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "root@example.com", &[]).await;
    let get = async |path: &str| app.get(As::Browser(&ada), path).await;

    let typed = get("/events?q=a&from=2026-07-09+9:00&until=1799146800&zone=Asia/Tokyo").await;
    let exact = "/events?q=a&from=2026-07-09T00%3A00%3A00Z&until=2027-01-05T11%3A00%3A00Z";
    assert_eq!(typed.header("location"), Some(exact));
    assert_eq!(get(exact).await.status, 200);
    assert_eq!(get("/events?last=1w").await.status, 200);
    assert_eq!(get("/audit?from=yesterday").await.status, 303);
    assert!(
        get("/events?from=soon")
            .await
            .text()
            .contains("how long ago")
    );

    for path in ["/events", "/api/events", "/api/deliveries", "/api/audit"] {
        let period = "from=2026-02-01T00:00:00Z&until=2026-01-01T00:00:00Z";
        let text = get(&format!("{path}?{period}")).await.text();
        assert!(text.contains("before the start"), "{path}: {text}");
    }
}

#[tokio::test]
async fn erasure_removes_the_entries_that_the_indexer_is_writing() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    store(
        &app,
        "alpha",
        "1 hour",
        &[json!({"phone": "tel1"}), json!({"phone": "tel2"})],
    )
    .await;
    app.indexed().await;

    // Like an indexer that has read both events, and has not committed yet.
    let indexer = app.db.client().await;
    let lock = "select pg_advisory_lock(7523094288207667817);
        create temporary table pending as select * from search_terms; delete from search_terms";
    indexer.batch_execute(lock).await.expect("the lock");

    let finish = async {
        let waiting = "select from pg_locks where locktype = 'advisory' and not granted
            and database = (select oid from pg_database where datname = current_database())";
        let is_waiting = async || !app.db.query(waiting, &[]).await.is_empty();
        until(TIMEOUT, "the erasure to wait", is_waiting).await;

        let write = "insert into search_terms select * from pending";
        indexer.batch_execute(write).await.expect("the entries");
        indexer
            .batch_execute("select pg_advisory_unlock_all()")
            .await
            .expect("unlocked");
    };

    tokio::join!(erase(&app, &admin, &[1]), finish);
    app.indexed().await;

    assert_eq!(events_in_index(&app).await, BTreeSet::from([2]));
}

/// How often the indexer has read the heads since the burst began.
async fn looks(app: &TestApp) -> i64 {
    let sql = "select last_value from looks";
    app.db.query_one(sql, &[]).await.get(0)
}

#[tokio::test]
async fn indexer_waits_for_the_end_of_a_burst_and_search_misses_nothing() {
    let app = TestApp::open().await;
    let admin = app.admin_token().await;
    let client = app.db.client().await;
    client
        .batch_execute("select pg_advisory_lock(7523094288207667817)")
        .await
        .expect("the indexer's lock");
    store(
        &app,
        "alpha",
        "1 hour",
        &[json!({"phone": "tel1"}), json!({"phone": "tel2"})],
    )
    .await;

    // At every look, the indexer sees a million more events, however slow this machine is.
    let burst = "create sequence looks;
        alter table source_heads rename to real_heads;
        create view hooks_relay.source_heads as
            select source, last_received_at, last_sequence + case
                when source = 'alpha'
                    and current_setting('application_name') = 'hooks-inspector index'
                then 1000000 * nextval('looks') else 0 end as last_sequence
            from real_heads;
        grant select on source_heads to public;
        grant usage on looks to public";
    client.batch_execute(burst).await.expect("a burst");

    until(
        Duration::from_secs(20),
        "the indexer to see the burst",
        async || looks(&app).await >= 2,
    )
    .await;

    client
        .batch_execute("select pg_advisory_unlock_all()")
        .await
        .expect("unlocked");
    // A round that indexes looks twice.
    let enough = looks(&app).await + 3;
    until(TIMEOUT, "further rounds", async || {
        looks(&app).await >= enough
    })
    .await;

    assert_eq!(events_in_index(&app).await, BTreeSet::new());
    assert_eq!(search(&app, &admin, "tel2").await, [2]);

    let end = "create or replace view hooks_relay.source_heads as
        select source, last_received_at, last_sequence from real_heads";
    client
        .batch_execute(end)
        .await
        .expect("the end of the burst");
    app.indexed().await;
    assert_eq!(search(&app, &admin, "tel2").await, [2]);
}

#[tokio::test]
async fn page_and_its_export_find_values_in_any_case_and_explain_misses() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "root@example.com", &[]).await;
    store(
        &app,
        "alpha",
        "1 hour",
        &[json!({"to": "ada@example.com", "id": "wamid.NQ=="})],
    )
    .await;
    store(
        &app,
        "removed",
        "1 hour",
        &[json!({"to": "Ada@Example.com", "name": "Zoë Strauß", "urn": "a:b"})],
    )
    .await;
    app.indexed().await;

    for (text, count, advice) in [
        ("ADA@example.com", 2, ""),
        ("\"ZOË STRAUSS\"", 1, ""),
        ("to=ada@example.com", 1, ""),
        ("wamid.NQ==", 1, ""),
        ("a:b", 1, ""),
        ("type:a.x", 0, "type=a.x"),
        ("-type:a.x", 0, "type!=a.x"),
        ("ada@*", 0, "FIELD=ada@*"),
        ("to=~ada", 0, "regular expressions are not supported"),
        ("wamid.NQ== ada@example.com", 0, "put it in double quotes"),
    ] {
        let q: String = byte_serialize(text.as_bytes()).collect();
        let page = app
            .get(As::Browser(&ada), &format!("/events?q={q}"))
            .await
            .text();

        assert_eq!(page.matches(" id=\"event-").count(), count, "{text}");
        assert!(
            page.contains(advice) && (count == 0 || !page.contains("searched as")),
            "{text}: {page}"
        );

        let export = app
            .get(As::Browser(&ada), &format!("/events/export?q={q}"))
            .await
            .text();
        assert_eq!(export.lines().count(), count, "{text}");
    }
}

#[tokio::test]
async fn page_tries_the_phrase_only_if_the_words_find_nothing() {
    let app = TestApp::open().await;
    let ada = app.user("admin", "root@example.com", &[]).await;
    let bodies = [
        json!({"name": "Ada Lovelace"}),
        json!({"name": "Grace Hopper"}),
        json!({"first": "Grace", "last": "Hopper"}),
    ];
    store(&app, "alpha", "1 hour", &bodies).await;
    app.indexed().await;
    let get = async |query: &str| {
        app.get(As::Browser(&ada), &format!("/events?{query}"))
            .await
    };

    let redirect = get("source=alpha&q=name%3DAda+Lovelace").await;
    let query = "source=alpha&q=name%3D%22Ada%20Lovelace%22&words=name%3DAda%20Lovelace";
    assert_eq!(
        redirect.header("location"),
        Some(format!("/events?{query}").as_str())
    );

    let page = get(query).await.text();
    assert!(page.contains("The separate words found nothing"), "{page}");
    assert!(page.contains("id=\"event-alpha-1\""), "{page}");

    for (query, count) in [
        ("q=Grace+Hopper", 2),
        ("q=Alan+Turing", 0),
        ("q=name%3DAda+Lovelace&words=name%3DAda+Lovelace", 0),
    ] {
        let page = get(query).await;
        assert_eq!(page.status, 200, "{query}");
        assert_eq!(
            page.text().matches(" id=\"event-alpha").count(),
            count,
            "{query}"
        );
        assert!(!page.text().contains("separate words"), "{query}");
    }

    assert_eq!(
        search(&app, &app.admin_token().await, "ada lovelace").await,
        [1]
    );
}

#[tokio::test]
async fn hints_come_only_from_sources_that_the_caller_may_see() {
    let app = TestApp::open().await;
    store(
        &app,
        "alpha",
        "1 hour",
        &[json!({"Message": "{\"a\":1}", "order": {"currency": "eur"}})],
    )
    .await;
    store(&app, "beta", "1 hour", &[json!({"id": 1})]).await;
    let ada = app.user("member", "ada@example.com", &["alpha"]).await;
    let bob = app.user("member", "bob@example.com", &["beta"]).await;

    for (query, hint) in [
        ("currency=jpy", "order.currency=jpy"),
        ("Message.a=Permanent", "Message*=Permanent"),
    ] {
        for path in [
            "/events?",
            "/api/events?",
            "/events?source=alpha&state=failures&",
        ] {
            let path = format!("{path}q={query}");
            let text = async |user| app.get(As::Browser(user), &path).await.text();

            assert!(text(&ada).await.contains(hint), "{path}");
            assert!(!text(&bob).await.contains(hint), "{path}");
        }
    }
}

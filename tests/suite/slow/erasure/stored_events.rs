//! Erasing events with `hooksctl` and the API, while all services run.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::{ADDRESS, OTHERS, SOURCES, Scenario, has_address};
use crate::support::{store_event, whole_relay};
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

/// The tables in which a row has the address.
async fn tables_with_address(relay: &Relay) -> Vec<String> {
    let tables = "select relname::text from pg_class
        where relnamespace = 'hooks_relay'::regnamespace and relkind in ('r', 'p')
        and not relispartition order by 1";

    let mut matches = Vec::new();
    for table in relay.db.query(tables, &[]).await {
        let table: String = table.get(0);
        let rows = relay
            .db
            .query(
                &format!("select (t.*)::text from hooks_relay.{table} t"),
                &[],
            )
            .await;
        if rows.iter().any(|row| has_address(row.get(0))) {
            matches.push(table);
        }
    }

    matches
}

/// The pages and responses of the API that show the address.
async fn pages_with_address(relay: &Relay) -> Vec<String> {
    let lists = [
        "/",
        "/events",
        "/events?state=failures",
        "/events?state=waiting",
        "/subscriptions",
        "/audit",
        "/api/events",
        "/api/deliveries",
        "/api/audit",
    ];
    let mut paths = lists.map(str::to_owned).to_vec();

    for row in relay
        .db
        .query("select source || '/' || sequence from events", &[])
        .await
    {
        let event: &str = row.get(0);
        paths.extend(
            ["", "?tab=deliveries", "?tab=headers", "/body", "/compare"]
                .map(|part| format!("/events/{event}{part}")),
        );
        paths.push(format!("/api/events/{event}"));
    }

    for row in relay
        .db
        .query("select id, subscription_id from deliveries", &[])
        .await
    {
        let id: &str = row.get(0);
        let subscription: &str = row.get(1);
        paths.extend([
            format!("/deliveries/{id}"),
            format!("/api/deliveries/{id}"),
            format!("/subscriptions/{subscription}"),
        ]);
    }

    let mut matches = Vec::new();
    for path in paths {
        let response = relay.get(ADMIN, &path).await;
        assert!(response.status < 500, "{path}: {}", response.text());
        if has_address(&String::from_utf8_lossy(&response.body)) {
            matches.push(path);
        }
    }

    matches
}

/// The events that a new listener of `shop` gets, up to the event `last`.
async fn streamed_sequences(relay: &Relay, last: i64) -> Vec<i64> {
    let mut stream = relay.listen(ADMIN, "shop?since=0").await;
    let mut sequences = Vec::new();
    while sequences.last() != Some(&last) {
        sequences.push(stream.next_message(TIMEOUT).await.sequence());
    }
    sequences
}

#[tokio::test]
async fn erased_address_is_in_no_page_stream_push_table_or_log() {
    let mut scenario = Scenario::start().await;
    assert_eq!(
        tables_with_address(&scenario.relay).await,
        ["attempts", "events"]
    );
    let pages = pages_with_address(&scenario.relay).await;
    assert!(
        pages.iter().any(|path| path == "/events/shop/1"),
        "{pages:?}"
    );
    assert!(
        pages.iter().any(|path| path.ends_with("?tab=deliveries")),
        "{pages:?}"
    );
    assert_eq!(
        streamed_sequences(&scenario.relay, 8).await,
        [1, 2, 3, 4, 5, 6, 7, 8]
    );
    scenario.relay.receiver.clear();

    let stderr = scenario.erase().await.stderr;

    let relay = &scenario.relay;
    assert!(
        stderr.contains("in 7 events of 9. 1 body could not be read") && stderr.contains("shop/8"),
        "{stderr}"
    );
    assert!(
        stderr.contains("erased 7 events and cancelled 2 deliveries"),
        "{stderr}"
    );
    assert_eq!(
        erased_events(relay).await,
        "crm/1 shop/1 shop/2 shop/3 shop/4 shop/5 shop/6"
    );
    let remains = "select count(*) from events
        where erased_at is not null
            and (body || body_sha256 || headers || target <> '' or remote_addr is not null)";
    relay.db.wait_for(remains, "0").await;

    // The ordered subscription went on with the other events, and nothing else was sent.
    let pushed: Vec<_> = relay
        .receiver
        .requests()
        .into_iter()
        .map(|request| request.body)
        .collect();
    assert_eq!(
        pushed,
        [&br#"{"to": "babbage@example.com"}"#[..], b"\x89PNG\xff"]
    );
    relay
        .db
        .wait_for(
            "select count(*) from deliveries where completed_at is null",
            "0",
        )
        .await;

    until(
        TIMEOUT,
        "streams to pass over the erased events",
        async || {
            let sequences = streamed_sequences(relay, 8).await;
            if sequences == OTHERS {
                Ok(())
            } else {
                Err(sequences)
            }
        },
    )
    .await;

    let response = relay
        .call(
            ADMIN,
            "POST",
            "/api/events/shop/1/replay-to-listeners",
            json!(null),
        )
        .await;
    assert_eq!(response.status, 410);

    let next = store_event(relay, "shop", &[], b"next").await;
    assert_eq!(
        scenario.listener.next_message(TIMEOUT).await.sequence(),
        next
    );

    assert_eq!(pages_with_address(relay).await, [""; 0]);
    assert_eq!(tables_with_address(relay).await, [""; 0]);

    let audit =
        "select string_agg(actor || ' ' || affected, ', ') from audit where action = 'event.erase'";
    relay.db.wait_for(audit, "token test 7").await;
    relay
        .try_ctl_on_database(&["admin", "check-bodies"])
        .await
        .expect_success();

    relay.stop().await;
    for service in [
        relay.ingest(),
        relay.subscribe(),
        relay.inspector(),
        relay.worker(),
    ] {
        assert!(!has_address(&service.logs()), "{}", service.logs());
    }
}

#[tokio::test]
async fn scan_continues_across_requests_days_and_sources() {
    let relay = whole_relay(SOURCES).await;

    // 1,500 events of each source, on two days. Two of three contain the address.
    let bodies = [ADDRESS, ADDRESS, "other"].repeat(500);
    for source in ["gone", "old"] {
        let today = NewEvent::of(source);
        relay.db.append_bodies(&today, &bodies[..700]).await;
        let tomorrow = NewEvent {
            received_at: Some(time::OffsetDateTime::now_utc() + time::Duration::DAY),
            ..today
        };
        relay.db.append_bodies(&tomorrow, &bodies[700..]).await;
    }

    let part = relay
        .call(
            ADMIN,
            "POST",
            "/api/erasures/plan",
            json!({"containing": ADDRESS}),
        )
        .await
        .json();
    assert!(
        part["next"].is_string(),
        "one request has read {} events",
        part["scanned"]
    );

    let stderr = relay
        .ctl(&["events", "erase", "--containing", ADDRESS, "--yes"])
        .await
        .stderr;
    assert!(
        stderr.contains("in 2,000 events of 3,000") && stderr.contains("erased 2,000 events"),
        "{stderr}"
    );
    relay
        .db
        .wait_for(
            "select count(*) from events where (erased_at is null) <> (sequence % 3 = 0)",
            "0",
        )
        .await;
}

#[tokio::test]
async fn detached_partition_that_will_return_does_not_escape() {
    let relay = whole_relay(SOURCES).await;
    relay.receiver.respond("/shop", Script::status(500));
    relay
        .add_subscription("shop", "shop", &["--retry", "1h"])
        .await;
    store_event(&relay, "shop", &[], ADDRESS.as_bytes()).await;
    relay
        .db
        .wait_for("select count(*) from attempts", "1")
        .await;

    relay.worker().signal(Signal::Term);
    relay.worker().wait_exit(TIMEOUT).await;
    let partition: String = relay
        .db
        .query_one("select tableoid::regclass::text from events", &[])
        .await
        .get(0);
    relay
        .db
        .execute(
            &format!("alter table events detach partition {partition}"),
            &[],
        )
        .await;

    let planned = relay
        .try_ctl_with(&["events", "erase", "--containing", ADDRESS, "--yes"], &[])
        .await;
    assert!(
        planned
            .stderr
            .contains("retry when maintenance has restored them"),
        "{planned:?}"
    );

    let named = json!({"events": [{"source": "shop", "sequence": 1}]});
    let response = relay.call(ADMIN, "POST", "/api/erasures", named).await;
    assert_eq!(response.json()["erased"], 1);
    relay
        .db
        .wait_for(&format!("select sum(length(body)) from {partition}"), "0")
        .await;
}

#[tokio::test]
async fn rejected_requests_with_the_text_are_counted_and_deleted() {
    let relay = whole_relay(SOURCES).await;
    let unsigned = request("POST", "/ingest/shop", &[], b"to=lovelace%40example.com");
    let response = exchange(relay.address(Program::Ingest), &unsigned).await;
    assert_eq!(response.status, 401);
    relay
        .db
        .wait_for("select count(*) from rejected_requests", "1")
        .await;

    // Ingest stores one per second. These are more than one batch of the scan, and every other one
    // has the address.
    let more = "insert into rejected_requests
            (source, verdict, status, certain, reasons, method, target, headers, body, body_bytes)
        select 'crm', 'bad_signature', 401, true,
            array[case when n % 4 = 0 then $1 else 'wrong' end], 'POST',
            convert_to(case when n % 4 = 2 then $1 else '/' end, 'UTF8'), '', '', 0
        from generate_series(1, 80) n";
    relay.db.execute(more, &[&ADDRESS]).await;

    for (limit, count) in [
        (json!({"sources": ["shop"]}), 1),
        (json!({"until": "2020-01-01T00:00:00Z"}), 0),
    ] {
        let mut query = limit;
        query["containing"] = ADDRESS.into();
        let plan = relay
            .call(ADMIN, "POST", "/api/erasures/plan", query)
            .await
            .json();
        assert_eq!(
            plan["rejected_requests"].as_array().map(Vec::len),
            Some(count),
            "{plan}"
        );
    }

    let erase = ["events", "erase", "--containing", ADDRESS];
    let stderr = relay
        .ctl(&[&erase[..], &["--dry-run"]].concat())
        .await
        .stderr;
    assert!(stderr.contains("Found 41 rejected requests"), "{stderr}");
    assert_eq!(tables_with_address(&relay).await, ["rejected_requests"]);

    let stderr = relay.ctl(&[&erase[..], &["--yes"]].concat()).await.stderr;
    assert!(stderr.contains("deleted 41 rejected requests"), "{stderr}");
    assert_eq!(tables_with_address(&relay).await, [""; 0]);
    relay
        .db
        .wait_for("select count(*) from rejected_requests", "40")
        .await;
    let audit_page = relay.get(ADMIN, "/audit").await;
    assert!(audit_page.text().contains("deleted 41 rejected requests"));
}

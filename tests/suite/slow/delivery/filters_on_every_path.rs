//! A subscription's filter applies on every way to its receiver. The tests of hooksctl cover MCP.

use crate::support::{KEY, store_event, whole_relay};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::replay_request;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::sign;
use serde_json::json;

/// Stores events of the tenants acme, globex and initech. The receiver of acme responds with
/// `status`.
async fn start(status: u16) -> Relay {
    let relay = whole_relay(
        "  shop: {verifier: github, secret: KEY}\n  door: {verifier: generic_api_key, secret: KEY}",
    )
    .await;
    relay.receiver.respond("/acme", Script::status(status));
    relay
        .add_subscription("shop", "acme", &["--where", "tenant=acme", "--retry", "1h"])
        .await;

    for tenant in ["acme", "globex", "initech"] {
        store(&relay, tenant, tenant).await;
    }
    relay
        .db
        .wait_for("select cursor from subscription_cursors", "3")
        .await;
    expect(&relay, "shop/1:1").await;

    relay
}

async fn store(relay: &Relay, id: &str, tenant: &str) {
    let body = json!({"tenant": tenant}).to_string();
    let signed = sign::github(KEY, id, "push", body.as_bytes());
    store_event(relay, "shop", &sign::borrowed(&signed), body.as_bytes()).await;
}

/// Waits until nothing is due, and these are all deliveries with their numbers of attempts.
async fn expect(relay: &Relay, deliveries: &str) {
    let sql = "
        select string_agg(concat(source, '/', sequence, ':', attempts), ' ' order by sequence)
        from deliveries
        having bool_and(state = 'delivered' or state = 'pending' and next_attempt_at > now())";
    relay.db.wait_for(sql, deliveries).await;
}

/// Runs a command of hooksctl, and checks its exit code and a part of its output.
async fn assert_output(relay: &Relay, command: &str, code: i32, part: &str) {
    let output = relay
        .try_ctl_with(&command.split(' ').collect::<Vec<_>>(), &[])
        .await;

    let has_part = output.stdout.contains(part) || output.stderr.contains(part);
    assert!(output.code() == code && has_part, "{command}: {output:?}");
}

#[tokio::test]
async fn replay_shows_its_plan_and_sends_only_what_the_filter_matches() {
    let relay = start(200).await;
    store_event(&relay, "door", &[], br#"{"tenant":"globex"}"#).await;

    for (options, code, part) in [
        ("shop --since 2h", 2, "add --yes"),
        ("shop --since 2h --dry-run", 0, "leaves out 2 events"),
        (
            "shop --since 2h --dry-run --ignore-filter",
            0,
            "sends 2 events that the filter excludes",
        ),
        (
            "shop --since 2h --until 1h --yes",
            3,
            "nothing within that time",
        ),
        (
            "shop --since 2h --where tenant=globex --yes",
            4,
            "left out 1 event",
        ),
        ("shop/2", 4, "--ignore-filter"),
        ("door/1", 4, "--ignore-filter"),
        ("shop --since 2h --yes", 0, "left out 2 events"),
    ] {
        assert_output(
            &relay,
            &format!("replay --subscription acme {options}"),
            code,
            part,
        )
        .await;
    }

    let direct = format!(
        "replay shop --since 2h --to {}",
        relay.receiver.url("/direct")
    );
    assert_output(&relay, &direct, 2, "3 events of shop").await;
    assert_output(
        &relay,
        &format!("{direct} --where tenant=acme --dry-run"),
        0,
        "1 event of shop",
    )
    .await;
    assert_output(
        &relay,
        &format!("{direct} --until 1h --yes"),
        3,
        "nothing within that time",
    )
    .await;

    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    for (event, subscriptions) in [
        ("shop/2", json!("all")),
        ("shop/2", json!([id])),
        ("door/1", json!([id])),
    ] {
        let request = replay_request(event, subscriptions);
        let response = relay
            .call(ADMIN, "POST", "/api/events/replay", request)
            .await;
        let result = &response.json()["subscriptions"][0];
        assert_eq!(
            result["filtered_out"].as_array().map(Vec::len),
            Some(1),
            "{event}"
        );
    }

    let everybody = json!({"source": "shop", "subscriptions": "all", "ignore_filter": true});
    let response = relay
        .call(ADMIN, "POST", "/api/events/replay", everybody)
        .await;
    assert_eq!(response.status, 400);
    expect(&relay, "shop/1:2").await;
    assert_eq!(relay.receiver.requests().len(), 2);

    assert_output(
        &relay,
        "replay shop/2 --subscription acme --ignore-filter",
        0,
        "1 event of shop to acme: 1 delivered",
    )
    .await;
    expect(&relay, "shop/1:2 shop/2:1").await;
    relay
        .db
        .wait_for(
            "select details->>'first' from audit where details->>'ignored_filter' = 'true'",
            "2",
        )
        .await;
}

#[tokio::test]
async fn redelivery_needs_a_match_of_the_current_filter() {
    let relay = start(200).await;
    relay
        .ctl(&[
            "replay",
            "shop/2",
            "--subscription",
            "acme",
            "--ignore-filter",
        ])
        .await;
    expect(&relay, "shop/1:1 shop/2:1").await;

    relay.db.age_events("shop", "1 day").await;

    let redeliver =
        "select bool_and(record_duplicate('shop', n, 'github')) from generate_series(1, 3) n";
    assert!(relay.db.query_one(redeliver, &[]).await.get::<_, bool>(0));
    expect(&relay, "shop/1:2 shop/2:1").await;

    relay
        .ctl(&["subscriptions", "update", "acme", "--where", "tenant=hooli"])
        .await;
    relay.db.execute("delete from duplicates", &[]).await;
    assert!(relay.db.query_one(redeliver, &[]).await.get::<_, bool>(0));
    expect(&relay, "shop/1:2 shop/2:1").await;
}

#[tokio::test]
async fn retry_resume_and_recovery_send_only_existing_deliveries() {
    let relay = start(500).await;

    assert_output(&relay, "deliveries retry shop/2", 3, "no deliveries").await;

    let update = "subscriptions update acme --where tenant=hooli";
    assert_output(&relay, update, 2, "drops 1 waiting event").await;
    assert_output(
        &relay,
        &format!("{update} --yes"),
        0,
        "drops 1 waiting event",
    )
    .await;
    let replay = "replay shop/1 --subscription acme --ignore-filter";
    assert_output(&relay, replay, 1, "500").await;
    assert_output(
        &relay,
        "deliveries retry --all --yes",
        1,
        "current filter excludes 1 of them",
    )
    .await;
    expect(&relay, "shop/1:3").await;

    relay.ctl(&["subscriptions", "pause", "acme"]).await;
    relay.ctl(&["subscriptions", "resume", "acme"]).await;
    expect(&relay, "shop/1:4").await;

    assert_output(&relay, "deliveries retry shop/1", 1, "500 Internal").await;
    expect(&relay, "shop/1:5").await;
    relay
        .db
        .wait_for("select cycle_attempts from deliveries", "1")
        .await;

    relay
        .db
        .execute(
            "update subscription_cursors set failing_since = now() - interval '6 minutes'",
            &[],
        )
        .await;
    relay.receiver.respond("/acme", Script::status(200));
    store(&relay, "excluded", "globex").await;
    store(&relay, "matching", "hooli").await;
    expect(&relay, "shop/1:6 shop/5:1").await;
}

/// More deliveries than one statement lists, with two sources that share times and numbers.
#[tokio::test]
async fn changed_filter_covers_a_long_backlog() {
    let relay = start(200).await;
    relay
        .ctl(&["subscriptions", "update", "acme", "--unset", "where"])
        .await;
    relay.ctl(&["subscriptions", "pause", "acme"]).await;
    store_event(&relay, "door", &[], br#"{"tenant":"globex"}"#).await;

    let copies = "
        with copied as (
            insert into events
            select (jsonb_populate_record(null::events, to_jsonb(event) || jsonb_build_object(
                'source', copy.source, 'sequence', n, 'event_id', concat('evt_', copy.source, n),
                'provider_id', null))).*
            from generate_series(100, 10199) n
            join events event on event.source = 'shop' and event.sequence = 1 + n % 2
            join (values ('shop', 10199), ('door', 109)) copy (source, last) on n <= copy.last
            returning source, sequence, received_at)
        insert into deliveries (
            id, subscription_id, source, sequence, received_at, state, next_attempt_at,
            from_other_source)
        select concat('dlv_', copied.source, sequence), id, copied.source, sequence, received_at,
            'pending', now(), copied.source = 'door'
        from copied, subscriptions";
    assert_eq!(relay.db.execute(copies, &[]).await, 10_110);

    let update = "subscriptions update acme --where tenant=acme --yes";
    assert_output(&relay, update, 0, "The new filter drops").await;

    let states = "select string_agg(concat(state, ' ', n), ', ' order by state) from (
        select concat(state, sequence % 2) as state, count(*) as n from deliveries
        where sequence >= 100 group by 1) counted";
    relay
        .db
        .wait_for(states, "cancelled1 5055, pending0 5055")
        .await;
}

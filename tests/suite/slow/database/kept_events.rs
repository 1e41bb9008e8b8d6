//! What an operator sees and does when retention keeps more than it says.

use crate::support::run_maintenance::run_job;
use crate::support::{store_event, whole_relay};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, until};

const DOOR: &str = "  door: {verifier: generic_api_key, secret: KEY}";
const STORED: &str = "select count(*) from events where source = 'door'";

async fn status(relay: &Relay) -> String {
    let output = relay.try_ctl_with(&["status", "--json"], &[]).await;
    output.stdout
}

/// Runs maintenance until no other session has been in its way.
async fn maintain(relay: &Relay) {
    until(TIMEOUT, "a complete run", async || {
        let output = run_job(relay, &["--maintain-once"]).await.expect_success();
        !output.stdout.contains("blocked")
    })
    .await;
}

/// A relay whose subscription `shop` gave up two events 100 days ago.
async fn with_given_up_events() -> Relay {
    let relay = whole_relay(DOOR).await;
    relay.receiver.respond("/shop", Script::status(410));
    relay.add_subscription("door", "shop", &[]).await;
    for body in [b"1", b"2"] {
        store_event(&relay, "door", &[], body).await;
    }

    let given_up = "select count(*) from deliveries where state = 'failed'";
    relay.db.wait_for(given_up, "2").await;
    relay.db.age_events("door", "100 days").await;
    let aged = "update deliveries set created_at = received_at, completed_at = received_at";
    relay.db.execute(aged, &[]).await;
    relay
}

#[tokio::test]
async fn given_up_events_are_reported_every_day_and_can_still_be_delivered() {
    let relay = with_given_up_events().await;
    maintain(&relay).await;

    let alerts = |kind: &str| {
        format!(
            "select count(*) from events where event_type = '{kind}'
             and encode(body, 'escape') like '%2 events are kept past retention (% B)%shop%'"
        )
    };
    let db = &relay.db;
    db.wait_for_alerts(&alerts("problem.opened"), "1").await;
    let a_day_later = "update incidents set opened_at = opened_at - interval '25 hours'";
    db.execute(a_day_later, &[]).await;
    db.wait_for_alerts(&alerts("problem.reminder"), "1").await;

    relay.receiver.respond("/shop", Script::status(200));
    let retry = [
        "deliveries",
        "retry",
        "-s",
        "shop",
        "--state",
        "given-up",
        "--yes",
    ];
    relay.ctl(&retry).await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    db.wait_for(delivered, "2").await;

    maintain(&relay).await;
    db.wait_for(STORED, "0").await;
    assert!(!status(&relay).await.contains("events_kept"));
}

/// Lets every write of a new row fail for as long as the expired events are stored. Deleting needs
/// no space, and neither does updating a row in its page, as for the clock and the cursors.
const FULL_DISK: &str = "
    create function fail_while_full() returns trigger language plpgsql as $$
    begin
        if exists (select from hooks_relay.events where source = 'door') then
            raise disk_full;
        end if;
        return null;
    end $$;
    do $$
    declare
        name text;
    begin
        for name in
            select tablename from pg_tables
            where schemaname = 'hooks_relay' and tablename !~ '^events|^retention_clock$'
        loop
            execute format('create trigger full_disk after insert or update on hooks_relay.%I '
                'for each row execute function fail_while_full()', name);
        end loop;
    end $$";

#[tokio::test]
async fn release_asks_and_works_on_a_full_disk() {
    let relay = with_given_up_events().await;
    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    store_event(&relay, "door", &[], b"3").await;
    relay.db.age_events("door", "50 days").await;
    relay.stop().await;
    let client = relay.db.client().await;
    client.batch_execute(FULL_DISK).await.expect("a full disk");

    let unknown = run_job(&relay, &["--release", "shpo", "--yes"]).await;
    assert!(
        unknown.stderr.contains("no subscription named"),
        "{unknown:?}"
    );

    let asked = run_job(&relay, &["--release", "shop"]).await;
    assert!(
        asked.stderr.contains("past their retention: 3"),
        "{asked:?}"
    );
    assert!(asked.stderr.contains("add --yes"), "{asked:?}");
    relay.db.wait_for(STORED, "3").await;

    let released = run_job(&relay, &["--release", "shop", "--yes"]).await;
    released.expect_success();

    relay.db.wait_for(STORED, "0").await;
    let traces = "select concat_ws(' ',
        (select cursor from subscription_cursors),
        (select count(*) from deliveries where state <> 'cancelled'),
        (select affected from audit where actor = 'maintenance'))";
    relay.db.wait_for(traces, "3 0 3").await;
    let marks = "select count(*) from retention_marks where source = 'door'";
    relay.db.wait_for(marks, "1").await;
}

#[tokio::test]
async fn release_leaves_newer_events_and_those_of_other_subscriptions() {
    let relay = with_given_up_events().await;
    relay.ctl(&["subscriptions", "pause", "shop"]).await;
    relay.receiver.respond("/ledger", Script::status(410));
    relay.add_subscription("door", "ledger", &[]).await;
    let replay = ["replay", "door/1", "--subscription", "ledger"];
    relay.try_ctl_with(&replay, &[]).await;
    let given_up = "select count(*) from deliveries where state = 'failed'";
    relay.db.wait_for(given_up, "3").await;
    relay.ctl(&["subscriptions", "pause", "ledger"]).await;
    store_event(&relay, "door", &[], b"new").await;

    let released = run_job(&relay, &["--release", "shop", "--yes"]).await;
    released.expect_success();

    let stored = "select array_agg(sequence order by sequence)::text from events
        where source = 'door'";
    relay.db.wait_for(stored, "{1,3}").await;
    relay.db.wait_for(given_up, "1").await;

    relay.receiver.respond("/shop", Script::status(200));
    relay.ctl(&["subscriptions", "resume", "shop"]).await;
    let delivered = "select max(sequence) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "3").await;
}

#[tokio::test]
async fn catching_up_shows_the_date_and_the_number_of_events_and_asks() {
    let relay = whole_relay(DOOR).await;
    store_event(&relay, "door", &[], b"1").await;
    relay.db.age_events("door", "365 days").await;
    let leap = "update retention_clock
        set own_time = now() - interval '365 days', set_at = now() - interval '365 days'";
    relay.db.execute(leap, &[]).await;

    maintain(&relay).await;
    assert!(status(&relay).await.contains("days behind the clock"));

    let today = "select (now() at time zone 'UTC')::date::text";
    let before: String = relay.db.query_one(today, &[]).await.get(0);
    let asked = run_job(&relay, &["--catch-up"]).await;
    let after: String = relay.db.query_one(today, &[]).await.get(0);
    let text = &asked.stderr;
    assert!(text.contains(&before) || text.contains(&after), "{text}");
    assert!(text.contains("catching up deletes: 1"), "{text}");
    assert_eq!(asked.code(), 1);
    relay.db.wait_for(STORED, "1").await;

    let caught_up = run_job(&relay, &["--catch-up", "--yes"]).await;
    caught_up.expect_success();
    maintain(&relay).await;
    relay.db.wait_for(STORED, "0").await;
    assert!(!status(&relay).await.contains("retention_lagging"));
}

//! Leaves deliveries in every state in which an upgrade can meet them.

use crate::run;
use crate::stored_data::{ARCHIVED, BURST, FREE, GIVEN_UP, RETRYING, STUCK, send};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::Relay;

/// Adds the sources `demo` and `archive`. They need the files of [`crate::settings::add`].
pub async fn add(relay: &Relay) {
    for source in ["demo", "archive"] {
        let add = format!("sources add {source} --verifier=github --secret-file=secret");
        run(relay, &add).await;
    }

    let script = relay.config.dir().join("add-key.js");
    let transform = format!("--transform={}", script.display());
    let subscriptions: [(&str, &[&str]); 4] = [
        ("plain", &["--max-in-flight=20"]),
        (
            "keyed",
            &["--ordering-key=sender", "--retry=1h", &transform],
        ),
        ("down", &["--where=sender=early", "--retry=1s"]),
        ("debounced", &["--where=sender=burst", "--debounce=1h"]),
    ];
    for (name, options) in subscriptions {
        relay.add_subscription("demo", name, options).await;
    }

    add_archive(relay).await;
    add_outage(relay).await;
    add_burst_and_keys(relay).await;
}

/// Sends events to `demo`.
pub async fn send_all(relay: &Relay, ids: &[&str]) {
    for id in ids {
        send(relay, "demo", id).await;
    }
}

/// Adds a paused subscription whose backlog is indexed.
async fn add_archive(relay: &Relay) {
    // As if retention had deleted the earlier events, which would treble the size of the dump.
    let skip = "insert into source_heads (source, last_sequence) values ('archive', $1)
        on conflict (source) do update set last_sequence = $1";
    relay.db.execute(skip, &[&(ARCHIVED.start() - 1)]).await;

    relay.add_subscription("archive", "archive", &[]).await;
    run(relay, "subscriptions pause archive").await;
    for sequence in ARCHIVED {
        let id = format!("archive-event{sequence}");
        assert_eq!(send(relay, "archive", &id).await, sequence);
    }

    let indexed = "select max(last_sequence) from search_terms where source = 'archive'";
    let last = ARCHIVED.end().to_string();
    relay.db.wait_for(indexed, &last).await;
}

/// Lets the receiver of `down` fail, until an incident is open.
async fn add_outage(relay: &Relay) {
    relay.receiver.respond("/down", Script::status(500));
    send_all(relay, &GIVEN_UP).await;
    wait_for_deliveries(relay, "down", "state = 'failed'", GIVEN_UP.len()).await;

    run(relay, "subscriptions update down --retry=1h").await;
    send_all(relay, &RETRYING).await;
    let is_retrying = "state = 'pending' and attempts > 0";
    wait_for_deliveries(relay, "down", is_retrying, RETRYING.len()).await;

    // An incident opens after five minutes of failures.
    let backdate = "update subscription_cursors
        set failing_since = failing_since - interval '6 minutes'
        where failing_since is not null";
    assert_eq!(relay.db.execute(backdate, &[]).await, 1);
    let open = "select count(opened_at) from incidents where kind like '%failing'";
    relay.db.wait_for_alerts(open, "1").await;
}

async fn add_burst_and_keys(relay: &Relay) {
    relay.receiver.respond("/keyed/stuck", Script::status(500));
    send_all(relay, &[BURST, STUCK].concat()).await;
    let is_retrying = "state = 'pending' and attempts > 0";
    wait_for_deliveries(relay, "keyed", is_retrying, 1).await;
    send_all(relay, &FREE).await;

    let sent = GIVEN_UP.len() + RETRYING.len() + BURST.len() + STUCK.len() + FREE.len();
    let is_delivered = "state = 'delivered'";
    wait_for_deliveries(relay, "plain", is_delivered, sent).await;
    wait_for_deliveries(relay, "keyed", is_delivered, sent - STUCK.len()).await;

    let newest = GIVEN_UP.len() + RETRYING.len() + BURST.len();
    let newest_waits = format!("state = 'pending' and sequence = {newest}");
    wait_for_deliveries(relay, "debounced", &newest_waits, 1).await;
}

/// Waits until a subscription has `count` deliveries that meet an SQL `condition`.
pub async fn wait_for_deliveries(relay: &Relay, name: &str, condition: &str, count: usize) {
    let query = format!(
        "select count(*) from deliveries
         where subscription_id = (select id from subscriptions where name = '{name}')
             and {condition}"
    );
    relay.db.wait_for(&query, &count.to_string()).await;
}

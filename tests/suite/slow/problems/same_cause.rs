//! A failing subscription is one problem, whose cause is the same wherever it is shown.

use crate::support::receiver_outage::system_events;
use crate::support::{KEY, store_event};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

const CURRENCY_BUG: &str = "TypeError: no currency for PRIVATE";
const COUNTRY_BUG: &str = "TypeError: no country for PRIVATE";

/// What goes wrong at the receiver.
struct Trouble {
    /// The response to an event with this bug. Most events have none.
    respond: fn(&str) -> Script,
    /// The kind of the problem.
    kind: &'static str,
    /// How every description begins, after the number of events.
    summary: &'static str,
    /// What only those see who may read the responses.
    errors: &'static [&'static str],
    /// Whether events without a bug are delivered.
    accepts_others: bool,
}

const OUTAGE: Trouble = Trouble {
    respond: |_| Script::status(503).body("PRIVATE is in maintenance"),
    kind: "failing",
    summary: "fail with 503",
    errors: &["PRIVATE is in maintenance"],
    accepts_others: false,
};

const TWO_BUGS: Trouble = Trouble {
    respond: |bug| match bug {
        "currency" => Script::status(500).body(CURRENCY_BUG),
        "country" => Script::status(500).body(COUNTRY_BUG),
        _ => Script::status(200),
    },
    kind: "retrying",
    summary: "fail with 500",
    errors: &[CURRENCY_BUG, COUNTRY_BUG],
    accepts_others: true,
};

/// As Go's server does when a handler panics.
const CRASH: Trouble = Trouble {
    respond: |bug| match bug {
        "none" => Script::status(200),
        _ => Script::close(),
    },
    kind: "retrying",
    summary: "fail (connection closed)",
    errors: &["the handler may have crashed"],
    accepts_others: true,
};

const ORDERED: &[&str] = &["--ordering-key", "customer"];

async fn send(relay: &Relay, customer: usize, bug: &str) {
    let body = json!({"customer": customer, "bug": bug}).to_string();
    let headers = [("Content-Type", "application/json")];
    store_event(relay, "pay", &headers, body.as_bytes()).await;
}

/// Three customers have an event with a bug, and then one without. Six minutes pass.
async fn failing_shop(trouble: &Trouble, options: &[&str]) -> Relay {
    let yaml = format!(
        "sources: {{pay: {{verifier: generic_api_key, secret: {KEY}}}}}\n\
         push: {{record_error_responses: true, allow_destinations: [loopback]}}"
    );
    let relay = Relay::builder(&yaml)
        .with_admin()
        .start(&Program::ALL)
        .await;

    let respond = trouble.respond;
    relay.receiver.respond_with("/shop", move |request| {
        respond(request.json()["bug"].as_str().expect("a bug"))
    });
    let options = [&["--retry", "1h,1h,1h"], options].concat();
    relay.add_subscription("pay", "shop", &options).await;

    for (customer, bug) in ["currency", "currency", "country"].iter().enumerate() {
        send(&relay, customer, bug).await;
    }
    let failed = "select count(*) >= 3 from attempts";
    relay.db.wait_for(failed, "true").await;
    let is_failing = "select failing_since is not null from subscription_cursors";
    relay.db.wait_for(is_failing, "true").await;

    for customer in 0..4 {
        send(&relay, customer, "none").await;
    }
    if trouble.accepts_others {
        relay.db.wait_for(is_failing, "false").await;
    }

    let six_minutes_later = "with aged as (
            update attempts set started_at = started_at - interval '6 minutes')
        update subscription_cursors set failing_since = failing_since - interval '6 minutes'";
    relay.db.execute(six_minutes_later, &[]).await;
    relay
}

async fn output(relay: &Relay, args: &[&str]) -> String {
    relay.hooksctl(ADMIN).run(args).await.stdout
}

#[tokio::test]
async fn overview_status_subscription_and_alert_name_the_same_cause() {
    for (trouble, options) in [
        (&OUTAGE, &[][..]),
        (&OUTAGE, ORDERED),
        (&TWO_BUGS, &[]),
        (&TWO_BUGS, ORDERED),
        (&CRASH, &[]),
    ] {
        let relay = failing_shop(trouble, options).await;
        let alerts = system_events(&relay, &format!("{}.opened", trouble.kind)).await;
        let alert = alerts[0].to_string();
        assert!(alert.contains(trouble.summary), "{alert}");
        assert!(!alert.contains("PRIVATE"), "{alert}");

        let problems = relay.get(ADMIN, "/api/problems").await.json();
        let problems = problems["items"].as_array().expect("a list");
        assert_eq!(problems.len(), 1, "{problems:?}");

        let id = problems[0]["subject"]["subscription_id"].as_str();
        let page = format!("/subscriptions/{}", id.expect("an id"));
        for text in [
            relay.get(ADMIN, "/").await.text(),
            relay.get(ADMIN, &page).await.text(),
            output(&relay, &["status"]).await,
            output(&relay, &["subscriptions", "show", "shop"]).await,
        ] {
            let mut rest = text.as_str();
            for part in [trouble.summary].iter().chain(trouble.errors) {
                (_, rest) = rest
                    .split_once(part)
                    .unwrap_or_else(|| panic!("{options:?}: {part} is missing: {text}"));
            }
        }

        let incidents = "select string_agg(incidents::text, '') !~ 'PRIVATE' from incidents";
        relay.db.wait_for(incidents, "true").await;
        assert!(!relay.inspector().logs().contains("PRIVATE"));
    }
}

#[tokio::test]
async fn printed_commands_list_and_retry_only_the_most_frequent_error() {
    let relay = failing_shop(&TWO_BUGS, ORDERED).await;
    let shown = until(TIMEOUT, "the blocked keys", async || {
        let shown = output(&relay, &["subscriptions", "show", "shop"]).await;
        let summary = "3 events fail with 500, and 3 more wait behind them.";
        if shown.contains(summary) && shown.contains("3 keys are blocked.") {
            Ok(shown)
        } else {
            Err(shown)
        }
    })
    .await;
    let command = |start: &str| -> Vec<&str> {
        let line = shown.lines().find(|line| line.contains(start));
        let (_, words) = line
            .and_then(|line| line.split_once("hooksctl "))
            .expect(&shown);
        words.split(' ').collect()
    };

    let listed = output(&relay, &command("deliveries list")).await;
    let events = Vec::from_iter(
        listed
            .lines()
            .skip(1)
            .filter_map(|row| row.split(' ').next()),
    );
    assert_eq!(events, ["pay/2", "pay/1"], "{listed}");

    relay.receiver.respond("/shop", Script::status(200));
    let retry = [command("deliveries retry"), vec!["--yes"]].concat();
    relay.ctl(&retry).await;
    let undelivered = "select string_agg(sequence::text, ' ' order by sequence) from deliveries
        where state <> 'delivered'";
    relay.db.wait_for(undelivered, "3 6").await;
}

#[tokio::test]
async fn errors_stay_while_their_deliveries_are_sent_again() {
    let relay = failing_shop(&TWO_BUGS, ORDERED).await;

    relay.receiver.respond("/shop", Script::hang());
    let due = "update deliveries set next_attempt_at = now() where next_attempt_at > now()";
    relay.db.execute(due, &[]).await;
    let sending = "select count(*) > 0 from deliveries where state = 'processing' and attempts > 0";
    relay.db.wait_for(sending, "true").await;

    let shown = output(&relay, &["subscriptions", "show", "shop"]).await;
    for error in [
        format!("2  500  {CURRENCY_BUG}"),
        format!("1  500  {COUNTRY_BUG}"),
    ] {
        assert!(shown.contains(&error), "{shown}");
    }
}

#[tokio::test]
async fn many_blocked_keys_are_folded_below_errors_that_differ_only_in_their_function() {
    let relay = failing_shop(&TWO_BUGS, ORDERED).await;
    relay.receiver.respond_with("/shop", |request| {
        let event = request.json();
        let function = event["bug"].as_str().expect("a bug");
        Script::status(500).body(format!(
            "TypeError: no value\n  at {function} (shop.js:5:9)"
        ))
    });
    for customer in 10..28 {
        send(&relay, customer, ["ship", "bill"][customer % 2]).await;
        send(&relay, customer, "none").await;
    }
    // Requests that were rejected during the setup must not outrank the failures.
    for _ in 0..3 {
        relay.post("pay", &[("X-Api-Key", "wrong")], b"{}").await;
    }

    until(TIMEOUT, "both problems", async || {
        let problems = relay.get(ADMIN, "/api/problems").await.json()["items"].take();
        let first = problems[0].to_string();
        let parts = [
            "At least 20 keys",
            "In ship: TypeError",
            "In bill: TypeError",
        ];
        if problems[1]["kind"] == "rejecting" && parts.iter().all(|part| first.contains(part)) {
            Ok(())
        } else {
            Err(problems)
        }
    })
    .await;

    let row = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await;
    let path = format!("/subscriptions/{}", row.get::<_, &str>(0));
    let page = relay.get(ADMIN, &path).await.text();
    let (shown, folded) = page.split_once("15 more</summary>").expect(&page);
    assert_eq!(shown.matches("data-l=\"key\"").count(), 5, "{shown}");
    assert_eq!(folded.matches("data-l=\"key\"").count(), 15, "{folded}");
}

//! Events that a provider could not deliver.

use crate::support::provider::github::GitHub;
use crate::support::provider::stripe::{KEY, Stripe};
use crate::support::recovery::{
    assert_recovers, minutes_ago, recover_from, start, start_with, wait_for_events,
};
use crate::support::{create_past_days, event_count, wait_for_metric};
use hooks_testkit::relay::Program;
use time::{Duration, OffsetDateTime};

#[tokio::test]
async fn command_counts_and_requests_only_what_is_missing() {
    let provider = GitHub::start().await;
    let relay = start(&provider, "").await;
    for n in 0..3 {
        provider.send(&format!("stored-{n}")).await;
    }
    provider.list("old", minutes_ago(3 * 1440), 502);
    provider.list("missing", minutes_ago(60), 502);
    provider.list("refused", minutes_ago(50), 401);
    provider.list("lost-by-the-database", minutes_ago(40), 200);

    let counted = "6 sent, 3 in the log, 3 missing";
    assert_recovers(&relay, &["--since", "2d", "--dry-run"], counted).await;
    assert!(provider.requested().is_empty());

    let requested = "6 sent, 3 in the log, 3 requested again";
    assert_recovers(&relay, &["--since", "2d"], requested).await;
    wait_for_events(&relay, 6).await;

    assert_recovers(
        &relay,
        &["--since", "2d"],
        "6 sent, 6 in the log, 0 requested again",
    )
    .await;
}

#[tokio::test]
async fn stripe_events_are_fetched_signed_and_marked() {
    let stripe = Stripe::start().await;
    let relay = start_with(&stripe.source()).await;
    create_past_days(&relay).await;
    for n in 0..250 {
        stripe.fail(
            &format!("evt_{n}"),
            "invoice.paid",
            minutes_ago(60) + Duration::seconds(n),
        );
    }
    stripe.fail("evt_other", "customer.created", minutes_ago(30));
    stripe.fail("evt_on_its_way", "invoice.paid", OffsetDateTime::now_utc());

    let counted = recover_from(&relay, "pay", &["--since", "2h", "--dry-run"]).await;
    assert_eq!(
        counted.stdout.trim(),
        "250 sent, 0 in the log, 250 missing",
        "{counted:?}"
    );

    let fetched = recover_from(&relay, "pay", &["--since", "2h"]).await;
    assert_eq!(
        fetched.stdout.trim(),
        "250 sent, 0 in the log, 250 fetched",
        "{fetched:?}"
    );

    let sql =
        "select provider_id, event_type, headers, body from events order by sequence desc limit 1";
    let event = relay.db.query_one(sql, &[]).await;
    assert_eq!(event.get::<_, &str>(0), "evt_249");
    assert_eq!(event.get::<_, &str>(1), "invoice.paid");

    let headers = String::from_utf8(event.get("headers")).expect("text");
    assert!(headers.contains("x-hooks-recovered:1\n"), "{headers}");
    let signature = headers.lines().find_map(|line| {
        line.to_lowercase()
            .strip_prefix("stripe-signature:t=")
            .map(str::to_owned)
    });
    let at = signature
        .and_then(|text| text.split(',').next()?.parse().ok())
        .expect("a signature");
    let expected =
        &hooks_testkit::sign::stripe(crate::support::provider::SECRET, at, event.get("body"))[0].1;
    assert!(headers.contains(expected.as_str()), "{headers}");

    wait_for_metric(&relay, "hooks_ingest_inexact_heads_total", 0.0).await;
    wait_for_metric(
        &relay,
        "hooks_ingest_recovered_total{source=\"pay\"}",
        250.0,
    )
    .await;

    // Ingest has signed them itself, so they don't show that Stripe has the same secret.
    let sent = "select provider_sequence from provider_heads where source = 'pay'";
    relay.db.wait_for(sent, "0").await;

    // Stripe's own retries are duplicates, although their bodies differ and they come days later.
    relay.db.age_events("pay", "2 days").await;
    let statuses = stripe.retry(relay.address(Program::Ingest)).await;
    assert!(statuses.iter().all(|status| *status == 200), "{statuses:?}");
    assert_eq!(event_count(&relay, "pay").await, 252);
    assert!(!relay.ingest().logs().contains(KEY));
}

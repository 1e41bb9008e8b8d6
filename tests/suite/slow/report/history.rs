//! What a report says when records have expired, or are older than the books.

use crate::support::pages::assert_has;
use crate::support::push_relay;
use crate::support::report::{SHOP, ctl, run, send, shop, until_outcomes};
use crate::support::run_maintenance::{maintain, run_job};
use hooks_testkit::relay::Relay;
use serde_json::json;
use time::OffsetDateTime;

const LARGE: [&str; 2] = ["--where", "amount>=1000"];

async fn send_amounts(relay: &Relay, amounts: &[i64]) {
    for amount in amounts {
        send(relay, json!({"amount": amount})).await;
    }
}

#[tokio::test]
async fn purged_delivery_does_not_pass_for_a_filtered_event() {
    let relay = push_relay(&format!("{SHOP}\n    retention: forever")).await;
    relay.add_subscription("shop", "large", &LARGE).await;
    send_amounts(&relay, &[5, 5000, 5, 5000]).await;
    until_outcomes(
        &relay,
        "large",
        "filtered_out delivered filtered_out delivered",
    )
    .await;

    let age = "update deliveries set created_at = now() - interval '40 days',
        completed_at = now() - interval '40 days' where sequence = 2";
    relay.db.execute(age, &[]).await;
    maintain(&relay).await;

    until_outcomes(&relay, "large", "unknown unknown filtered_out delivered").await;
    assert_eq!(run(&relay, "report --check").await.code(), 6);
}

#[tokio::test]
async fn forgotten_cancellation_does_not_pass_for_a_filter_either() {
    let relay = shop().await;
    relay.add_subscription("shop", "large", &LARGE).await;
    ctl(&relay, "subscriptions pause large").await;
    send_amounts(&relay, &[5000]).await;
    ctl(&relay, "deliveries cancel -s large --yes").await;
    until_outcomes(&relay, "large", "cancelled").await;

    let age = "update cancelled_backlogs set cancelled_at = now() - interval '40 days'";
    relay.db.execute(age, &[]).await;
    maintain(&relay).await;

    until_outcomes(&relay, "large", "unknown").await;
}

#[tokio::test]
async fn released_backlog_is_unknown_while_another_subscription_keeps_its_events() {
    let relay = shop().await;
    for name in ["large", "other"] {
        relay.add_subscription("shop", name, &LARGE).await;
        ctl(&relay, &format!("subscriptions pause {name}")).await;
    }
    send_amounts(&relay, &[5000]).await;
    relay.db.age_events("shop", "100 days").await;

    let release = ["--release", "large", "--yes"];
    run_job(&relay, &release).await.expect_success();

    until_outcomes(&relay, "large", "unknown").await;
    until_outcomes(&relay, "other", "waiting").await;
}

#[tokio::test]
async fn report_says_when_retention_has_cut_into_its_period() {
    // Maintenance drops a whole day (UTC) once it has expired, and then knows only that events from
    // before midnight are gone. So the short retention must end on the day of its event.
    let within_a_day = if OffsetDateTime::now_utc().hour() < 3 {
        ("5h", "6 hours", "7h", "340m")
    } else {
        ("1h", "2 hours", "3h", "100m")
    };

    for (retention, age, inside, outside) in [("30d", "40 days", "41d", "38d"), within_a_day] {
        let relay = push_relay(&format!("{SHOP}\n    retention: {retention}")).await;
        relay.add_subscription("shop", "app", &[]).await;
        send_amounts(&relay, &[1]).await;
        until_outcomes(&relay, "app", "delivered").await;
        relay.db.age_events("shop", age).await;
        ctl(&relay, &format!("report --check --since {inside}")).await;

        maintain(&relay).await;

        let cut = run(&relay, &format!("report --check --since {inside}")).await;
        assert_eq!(cut.code(), 6, "{cut:?}");
        assert_has(
            &cut.stderr,
            &["Retention has cut into the period", "shop, before"],
        );
        let list = ctl(&relay, &format!("report --events --since {inside}")).await;
        assert_has(&list.stderr, &["Retention has cut into the period"]);

        let whole = ctl(&relay, &format!("report --check --since {outside}")).await;
        assert!(!whole.stderr.contains("Retention"), "{whole:?}");
    }
}

#[tokio::test]
async fn upgrade_leaves_the_past_unknown_and_records_the_future() {
    let relay = shop().await;
    relay.add_subscription("shop", "large", &LARGE).await;
    send_amounts(&relay, &[5, 5000]).await;
    until_outcomes(&relay, "large", "filtered_out delivered").await;

    for forget in [
        "delete from subscription_books",
        "delete from repeatable_files where path = 'repeatable/books.sql'",
    ] {
        relay.db.execute(forget, &[]).await;
    }
    let migrated = relay
        .try_ctl_on_database(&["migrate", "--take-roles"])
        .await;
    migrated.expect_success();
    send_amounts(&relay, &[5]).await;

    until_outcomes(&relay, "large", "unknown delivered filtered_out").await;
}

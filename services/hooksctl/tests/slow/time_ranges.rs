//! `--since` and `--until`.

use crate::support::relay::{add_subscription, as_admin, assert_says, store_demo, whole_relay};

/// Berlin, in a form that needs no database of zones.
const ZONE: [(&str, &str); 1] = [("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")];

#[tokio::test]
async fn times_are_local_with_the_offset_of_their_date() {
    let relay = whole_relay("").await;

    for (given, code, says) in [
        ("2025-01-09", 0, "2025-01-09 00:00:00 +01:00"),
        ("2025-07-09 14:03", 0, "2025-07-09 14:03:00 +02:00"),
        ("2025-03-30 01:59:59", 0, "01:59:59 +01:00"),
        ("2025-03-30 02:30", 0, "03:30:00 +02:00"),
        ("2025-10-26 02:30", 0, "02:30:00 +02:00"),
        ("2025-10-26 03:00", 0, "03:00:00 +01:00"),
        ("2025-10-26 02:30:00 +01:00", 0, "02:30:00 +01:00"),
        ("2025-07-09 14:03:25 UTC", 0, "16:03:25 +02:00"),
        ("2025-07-09T14:03:25.120-00:30", 0, "16:33:25 +02:00"),
        ("2025-07-09Z", 0, "02:00:00 +02:00"),
        ("14:03", 0, " 14:03:00 +0"),
        ("yesterday", 0, " 00:00:00 +0"),
        ("2025-07-09 11:00:00+00", 0, "13:00:00 +02:00"),
        ("1752058800", 0, "2025-07-09 13:00:00 +02:00"),
        ("0", 2, "--after"),
        ("2025-02-30", 2, "a date"),
        ("2025-07-09 14:03 PST", 2, "a date"),
        ("9999-12-31 23:59 -01:00", 2, "1970 to 9999"),
    ] {
        let args = ["deliveries", "retry", "--dry-run", "--since", given];
        let output = as_admin(&relay).run_with(&args, &ZONE).await;
        assert_says(&output, code, &[says]);
    }
}

#[tokio::test]
async fn plans_print_their_period_and_no_command_takes_an_empty_one() {
    let relay = whole_relay("").await;
    add_subscription(&relay, "a", "http://127.0.0.1:9/", &[]).await;
    store_demo(&relay, "one", b"{}").await;
    let run = async |command: String| {
        as_admin(&relay)
            .run_with(&command.split(' ').collect::<Vec<_>>(), &ZONE)
            .await
    };
    let plans = [
        "deliveries retry",
        "deliveries cancel -s a",
        "events erase --where a=1",
        "replay demo --subscription a",
    ];

    for command in plans {
        let plan = run(format!(
            "{command} --dry-run --since 2025-07-09 --until 2099-01-01"
        ))
        .await;
        assert_says(
            &plan,
            0,
            &["Period: since 2025-07-09 00:00:00 +02:00, before 2099-01-01 00:00:00 +01:00"],
        );
    }

    for command in plans.into_iter().chain([
        "events list",
        "events export",
        "deliveries list",
        "audit list",
    ]) {
        let output = run(format!("{command} --since 1h --until 2h")).await;
        assert_says(&output, 2, &["later than --since"]);
    }
}

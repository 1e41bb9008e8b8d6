//! Each event is in one column, and only if a record shows that it belongs there.

use crate::support::pages::assert_has;
use crate::support::remedies::follow;
use crate::support::report::{after_an_outage, column, ctl, run, until_outcomes};

#[tokio::test]
async fn suggested_retry_settles_the_books_and_the_affected_stay_listed() {
    let relay = after_an_outage().await;

    let report = run(&relay, "report -s billing --since 1h --by type --check").await;
    assert_eq!(report.code(), 6, "{report:?}");
    assert_has(
        &report.stdout,
        &[
            "Type Received Delivered Recovered Waiting Given up Cancelled Filtered out Delay p50 p95",
            "customer.updated 1 0 0 0 0 0 1 invoice.paid 2 1 0 0 1 0 0",
            "Total 4 1 0 0 2 0 1",
        ],
    );

    let late = ctl(&relay, "report -s billing --late 1h --csv")
        .await
        .stdout;
    assert_eq!(column(&late, "outcome"), ["given_up", "given_up"]);

    let advice = report.stderr.trim_end().to_owned() + " --yes";
    follow(
        &relay,
        &advice,
        "2 events have not reached billing. Retry them:",
    )
    .await;
    until_outcomes(
        &relay,
        "billing",
        "delivered recovered recovered filtered_out",
    )
    .await;
    ctl(&relay, "report --check").await;

    let affected = "report -s billing --outcome recovered --field customer --csv";
    let csv = ctl(&relay, affected).await.stdout;
    assert_eq!(column(&csv, "customer"), ["cus_2", "cus_3"]);
    assert_eq!(column(&csv, "event"), ["shop/2", "shop/3"]);
    assert_eq!(column(&csv, "attempts"), ["2", "2"]);
    assert_eq!(column(&csv, "first_failure"), ["410", "410"]);
}

//! What the list says after a retry. No worker runs, so the tests write the results.

use crate::support::event_pages::assert_order;
use crate::support::replay_results::attempt;
use crate::support::retry_outcome::{FAILURES, Incident, assert_no_success};

#[tokio::test]
async fn success_is_reported_only_when_every_delivery_has_arrived() {
    let incident = Incident::start(3).await;
    let path = incident.retry_all().await;

    let sending = incident.text(&path).await;
    assert_order(
        &sending,
        &["Sending 3 deliveries to shop…", "0 delivered 3 waiting"],
    );
    for text in [sending, incident.text(FAILURES).await] {
        assert_order(&text, &["3 deliveries have no result yet"]);
        assert_no_success(&text);
    }

    attempt(&incident.app, 500).await;
    let failed = incident.text(&path).await;
    assert_order(
        &failed,
        &["3 of 3 deliveries to shop failed again", "3 retrying"],
    );
    assert_no_success(&failed);

    let path = incident.retry(&[("all", "1"), ("state", "failures")]).await;
    attempt(&incident.app, 200).await;
    let done = incident.text(&path).await;
    assert_order(
        &done,
        &[
            "All 3 were delivered to shop",
            "No subscription has failures",
        ],
    );
}

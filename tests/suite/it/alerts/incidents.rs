//! What an alert says about an incident.

use crate::support::incidents::{AGE_PAUSES, broken_shop, run};
use crate::support::problem_steps::Step::*;
use crate::support::receiver_outage::{assert_text, system_events};
use hooks_testkit::receiver::Certificate;

#[tokio::test]
async fn alerts_have_counts_and_dates() {
    let mut relay = broken_shop().await;
    let pause = [
        Run("subscriptions pause NAME"),
        Store(3, "PRIVATE"),
        AGE_PAUSES,
    ];
    run(&mut relay, &pause).await;
    let alerts = system_events(&relay, "paused.opened").await;
    assert_text(
        &alerts[0],
        "Subscription shop has been paused for 2 hours. 3 events are in the backlog. Run \
         `hooksctl subscriptions resume shop` to send them. (",
    );

    let certificate = Certificate::expired(&["localhost"]);
    relay.config.add_file("expired.pem", certificate.pem());
    let add = Run("subscriptions add NAME https://localhost:9 --name tls --cacert DIR/expired.pem");
    run(&mut relay, &[add]).await;
    let alerts = system_events(&relay, "paused.opened certificate_expiring.opened").await;
    let text = alerts[1]["text"].to_string();
    assert!(text.contains("A CA certificate expired on 20"), "{text}");
}

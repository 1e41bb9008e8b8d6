//! Alerts arrive in chat services. The receivers apply the rules that the vendors document.

use crate::support::chat_services::{SOURCE, SYSTEM_SOURCE, displayed_text, report};
use crate::support::push_relay;
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Script;

const FORMATS: [&str; 4] = ["slack", "discord", "teams", "google_chat"];

#[tokio::test]
async fn each_service_shows_the_test_and_a_long_hostile_alert() {
    let relay = push_relay(SOURCE).await;
    relay.receiver.respond("/teams", Script::status(202));

    for format in FORMATS {
        relay
            .add_subscription(SYSTEM_SOURCE, format, &["--format", format])
            .await;
        let stdout = relay.ctl(&["subscriptions", "test", format]).await.stdout;
        assert_eq!(
            stdout.contains("Teams responds before"),
            format == "teams",
            "{stdout}"
        );
    }

    report(
        &relay,
        &format!(
            "\"R&D\" <!here> <users/all> @channel [a](b) {}",
            "🔥".repeat(9000)
        ),
    )
    .await;
    relay.receiver.wait_for(2 * FORMATS.len(), TIMEOUT).await;

    for format in FORMATS {
        let requests = relay.receiver.requests_to(&format!("/{format}"));
        assert_eq!(
            displayed_text(format, &requests[0]).as_deref(),
            Some("This is a test from hooks."),
            "{format}"
        );

        let text = displayed_text(format, &requests[1]).expect(format);
        assert!(
            text.starts_with("Missed events of source door cannot be recovered: \"R&D\""),
            "{text}"
        );
        assert!(
            text.ends_with("🔥… https://hooks.example.com/sources/door"),
            "{text}"
        );
        assert!(
            !["<", "@channel", "]("]
                .iter()
                .any(|markup| text.contains(markup)),
            "{text}"
        );
    }
}

//! Which responses of receivers are recorded.

use crate::support::relay::{
    add_subscription, push_relay, show_delivery, store_demo, wait_for_deliveries, whole_relay_from,
    yaml,
};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};

#[tokio::test]
async fn last_response_is_printed_once_and_in_full() {
    let exception = format!("TypeError: {}is undefined", "ledger.".repeat(40));
    let receiver = Receiver::start().await;
    let body = format!("{exception}\n\tat handler.js:7\u{1b}[2J");
    receiver.respond("/", Script::status(500).body(body));
    let relay = push_relay("  record_error_responses: true\n").await;
    add_subscription(&relay, "shop", &receiver.url("/"), &["--retry", "100ms"]).await;

    store_demo(&relay, "one", b"{}").await;
    let ids = wait_for_deliveries(&relay, "shop", "failed", 1, 2).await;
    let shown = relay.ctl(&["deliveries", "show", &ids[0]]).await.stdout;

    assert_eq!(shown.matches("TypeError").count(), 1, "{shown}");
    assert!(
        shown.contains(&format!("{exception}\n      at handler.js:7")),
        "{shown}"
    );
    assert!(!shown.contains('\u{1b}'), "{shown}");
}

#[tokio::test]
async fn setting_decides_whether_error_responses_are_recorded_and_the_environment_does_not() {
    let receiver = Receiver::start().await;
    receiver.respond("/bad", Script::status(500).body("a stack trace"));
    receiver.respond("/good", Script::status(200).body("a receipt"));
    receiver.respond("/empty", Script::status(500).body(""));

    for (environment, push, is_recorded) in [
        ("development", "", false),
        ("production", "  record_error_responses: true\n", true),
    ] {
        let relay =
            whole_relay_from(Relay::builder(&yaml(push)).env("HOOKS_ENVIRONMENT", environment))
                .await;
        add_subscription(&relay, "bad", &receiver.url("/bad"), &["--retry", "none"]).await;
        add_subscription(&relay, "good", &receiver.url("/good"), &[]).await;
        add_subscription(
            &relay,
            "empty",
            &receiver.url("/empty"),
            &["--retry", "none"],
        )
        .await;

        store_demo(&relay, "one", b"{}").await;
        let show = async |name: &str, state: &str| {
            let ids = wait_for_deliveries(&relay, name, state, 1, 1).await;
            show_delivery(&relay, &ids[0]).await
        };
        let empty = show("empty", "failed").await;
        assert_eq!(
            empty.contains("--recorded-response-bytes"),
            !is_recorded,
            "{empty}"
        );

        let shown = show("bad", "failed").await + &show("good", "delivered").await;

        let bearer = format!("Bearer {ADMIN}");
        let get = request(
            "GET",
            "/events/demo/1?tab=deliveries",
            &[("Host", "localhost"), ("Authorization", &bearer)],
            b"",
        );
        let page = exchange(relay.address(Program::Inspector), &get)
            .await
            .text();
        assert_eq!(page.contains("is not recorded"), !is_recorded, "{page}");
        for text in [shown, page] {
            assert_eq!(text.contains("a stack trace"), is_recorded, "{text}");
            assert!(!text.contains("a receipt"), "{text}");
        }
    }
}

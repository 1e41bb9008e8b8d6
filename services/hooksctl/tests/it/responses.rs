//! Which responses of receivers are recorded.

use crate::context::{ADMIN, TestContext, yaml};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::receiver::{Receiver, Script};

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
        let context =
            TestContext::configured(&yaml(push), &[("HOOKS_ENVIRONMENT", environment)]).await;
        context
            .add("bad", &receiver.url("/bad"), &["--retry", "none"])
            .await;
        context.add("good", &receiver.url("/good"), &[]).await;
        context
            .add("empty", &receiver.url("/empty"), &["--retry", "none"])
            .await;
        context.relay.store("one", b"{}").await;
        let empty = context
            .why(&context.wait_for("empty", "failed", 1, 1).await[0])
            .await;
        assert_eq!(empty.contains("--record-response"), !is_recorded, "{empty}");
        let shown = context
            .why(&context.wait_for("bad", "failed", 1, 1).await[0])
            .await
            + &context
                .why(&context.wait_for("good", "delivered", 1, 1).await[0])
                .await;
        let bearer = format!("Bearer {ADMIN}");
        let get = request(
            "GET",
            "/events/demo/1",
            &[("Host", "localhost"), ("Authorization", &bearer)],
            b"",
        );
        let page = exchange(context.inspector.address().await, &get)
            .await
            .text();
        assert_eq!(page.contains("is not recorded"), !is_recorded, "{page}");
        for text in [shown, page] {
            assert_eq!(
                (text.contains("a stack trace"), text.contains("a receipt")),
                (is_recorded, false),
                "{text}"
            );
        }
    }
}

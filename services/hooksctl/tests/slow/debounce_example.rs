//! The example of `--debounce` for pull requests, as the documentation has it.

use crate::support::relay::{as_admin, whole_relay_from, yaml};
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::Relay;
use serde_json::json;

const ORDERING: &str = include_str!("../../../../docs/concepts/ordering.md");

#[tokio::test]
async fn label_does_not_replace_the_event_that_starts_a_review() {
    let sources = "sources:\n  github: {verifier: github, secret: github-secret-of-the-tests}";
    let relay = whole_relay_from(Relay::builder(&yaml("").replace("sources:", sources))).await;
    for action in ["opened", "labeled"] {
        let body = json!({"action": action, "pull_request": {"id": 7}}).to_string();
        let send = ["send", "github", "--type", "pull_request", "-d", &body];
        relay.ctl(&send).await;
    }

    let start = ORDERING
        .find("subscriptions add github https://bot")
        .expect("the example");
    let (example, _) = ORDERING[start..].split_once("```").expect("its end");
    let command = example
        .replace('\\', "")
        .replace("30s", "1s --after 0")
        .replace(
            "https://bot.example.com/review",
            &relay.receiver.url("/review"),
        );
    let (before, rest) = command.split_once('\'').expect("a quoted filter");
    let (filter, after) = rest.split_once('\'').expect("its end");
    let mut args: Vec<&str> = before.split_whitespace().collect();
    args.push(filter);
    args.extend(after.split_whitespace());
    as_admin(&relay).run(&args).await.expect_success();

    let requests = relay.receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(requests[0].json()["action"], "opened");
}

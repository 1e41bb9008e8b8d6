//! Handlers that expect to talk to their provider directly.

use crate::support::pages::assert_has;
use crate::support::{KEY, push_relay};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

async fn lost_responses(relay: &Relay) -> Vec<Value> {
    let list = relay.get(ADMIN, "/api/problems").await.json();
    let mut problems = list["items"].as_array().expect("items").clone();
    problems.retain(|problem| problem["kind"] == "response_lost");
    problems
}

#[tokio::test]
async fn response_with_an_action_is_a_problem_that_names_the_remedy() {
    let relay = push_relay("  bot: {verifier: telegram, secret: KEY}").await;
    let action = r#"{"method":"answerCallbackQuery","callback_query_id":"1"}"#;
    for (name, body) in [("telegraf", action), ("plain", r#"{"ok":true}"#)] {
        let response = Script::status(200).body(body);
        relay.receiver.respond(&format!("/{name}"), response);

        let added = relay.add_subscription("bot", name, &[]).await;
        let printed = format!("{}{}", added.stdout, added.stderr);
        assert_has(&printed, &["webhookReply: false"]);
    }

    let headers = [("X-Telegram-Bot-Api-Secret-Token", KEY)];
    relay.post("bot", &headers, br#"{"update_id": 1}"#).await;

    let delivered =
        "select count(*) from attempts where outcome = 'succeeded' and response is null";
    relay.db.wait_for(delivered, "2").await;
    let problem = until(TIMEOUT, "the problem", async || {
        lost_responses(&relay).await.pop()
    })
    .await;
    assert_eq!(lost_responses(&relay).await.len(), 1);
    assert_eq!(problem["subject"]["name"], "telegraf");
    let advice = problem["next_step"]["advice"].to_string();
    assert_has(&advice, &["webhookReply: false"]);

    let next_day = "update lost_responses set last_at = last_at - interval '1 day'";
    relay.db.execute(next_day, &[]).await;
    assert!(lost_responses(&relay).await.is_empty());
}

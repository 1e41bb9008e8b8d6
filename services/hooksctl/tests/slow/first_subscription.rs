//! A source's first subscription is offered the events that the source has already stored.

use crate::support::first_subscription::{answer, received, store};
use crate::support::relay::{as_admin, assert_says, push_relay, yaml};

const OFFER: &str = "that no subscription has received";

/// The arguments of the last command that a message suggests.
fn last_command(message: &str) -> Vec<&str> {
    let (_, command) = message.rsplit_once("hooksctl ").expect("a command");
    command.split_whitespace().collect()
}

#[tokio::test]
async fn printed_command_sends_each_stored_event_once_even_if_it_is_repeated() {
    let relay = push_relay("").await;
    store(&relay, &["1", "2", "3"]).await;

    let added = relay.add_subscription("demo", "shop", &[]).await;
    assert_says(&added, 0, &["demo has stored 3 events"]);
    store(&relay, &["4"]).await;
    assert_eq!(received(&relay, "shop", 1).await, ["4"]);

    // The user first tests the handler with one of the stored events.
    let test = ["replay", "demo/3", "--subscription", "shop"];
    relay.ctl(&test).await;
    let command = last_command(&added.stderr);
    relay.ctl(&command).await;
    let repeated = as_admin(&relay).run(&command).await;
    assert_says(&repeated, 3, &["no events of demo match"]);

    let mut bodies = received(&relay, "shop", 4).await;
    bodies.sort();
    assert_eq!(bodies, ["1", "2", "3", "4"]);
}

#[tokio::test]
async fn events_that_a_deleted_subscription_has_had_are_not_offered() {
    let relay = push_relay("").await;
    store(&relay, &["1"]).await;
    relay
        .add_subscription("demo", "shop", &["--after", "0"])
        .await;
    received(&relay, "shop", 1).await;
    relay.ctl(&["subscriptions", "rm", "shop", "--yes"]).await;
    store(&relay, &["2"]).await;

    let url = relay.receiver.url("/shop");
    let add = ["subscriptions", "add", "demo", &url, "--name", "shop"];
    let screen = answer(&relay, &add, &[("events to shop too?", "y\n")]).await;

    assert!(screen.contains("demo has stored 1 event "), "{screen}");
    assert_eq!(received(&relay, "shop", 1).await, ["1", "2"]);
}

#[tokio::test]
async fn nothing_is_offered_with_an_explicit_start_or_to_a_second_subscription() {
    let relay = push_relay("").await;
    store(&relay, &["1"]).await;

    for (name, options) in [("first", &["--after", "latest"][..]), ("second", &[])] {
        let added = relay.add_subscription("demo", name, options).await;
        assert!(!added.stderr.contains(OFFER), "{added:?}");
    }
}

#[tokio::test]
async fn apply_asks_for_each_first_subscription_without_a_start() {
    let relay = push_relay("").await;
    store(&relay, &["1"]).await;
    let mut declared = "  subscriptions:\n".to_owned();
    for (name, start) in [("audit", ""), ("mail", ", start: latest"), ("shop", "")] {
        let url = relay.receiver.url(&format!("/{name}"));
        declared += &format!("    {name}: {{source: demo, url: '{url}'{start}}}\n");
    }
    relay.config.rewrite(&yaml(&declared));

    let dialogue = [
        ("Apply these changes?", "y\n"),
        ("events to audit too?", "\n"),
        ("events to shop too?", "y\n"),
    ];
    let screen = answer(&relay, &["subscriptions", "apply"], &dialogue).await;
    assert_eq!(received(&relay, "shop", 1).await, ["1"]);
    store(&relay, &["2"]).await;

    assert!(
        screen.contains("replay demo/1 --subscription audit"),
        "{screen}"
    );
    assert_eq!(received(&relay, "audit", 1).await, ["2"]);
    assert_eq!(received(&relay, "mail", 1).await, ["2"]);
}

#[tokio::test]
async fn apply_without_questions_prints_the_command() {
    let relay = push_relay("").await;
    store(&relay, &["1"]).await;
    let url = relay.receiver.url("/shop");
    let declared = format!("  subscriptions:\n    shop: {{source: demo, url: '{url}'}}\n");
    relay.config.rewrite(&yaml(&declared));

    let apply = ["subscriptions", "apply", "--yes", "--json"];
    let applied = as_admin(&relay).run(&apply).await;
    assert_says(&applied, 0, &[OFFER]);
    relay.ctl(&last_command(&applied.stderr)).await;

    assert_eq!(received(&relay, "shop", 1).await, ["1"]);
}

//! `mcp`: cursors, permissions, limits and errors. `tests/e2e/mcp` tests it with the official
//! clients.

use crate::support::foreign_folder::Repository;
use crate::support::mcp::{Agent, store};
use crate::support::relay::{as_listener, assert_says, whole_relay};
use hooks_testkit::process::run;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{ADMIN, Program};
use serde_json::{Value, json};

#[tokio::test]
async fn bad_options_end_the_command_but_closed_input_is_no_error() {
    let mcp =
        async |options: &[&str]| run("hooksctl", &[&["mcp"], options].concat(), &[], b"").await;
    assert_says(&mcp(&[]).await, 0, &[]);
    assert_says(&mcp(&["--to", "ftp://x"]).await, 2, &["--to"]);
    assert_says(&mcp(&["--dir", "/nosuch"]).await, 2, &["--dir /nosuch"]);

    let output = mcp(&["--to", "3000", "--max-attempts", "2"]).await;
    assert_says(&output, 2, &["--max-attempts"]);
}

#[tokio::test]
async fn listener_token_searches_and_waits_but_cannot_explain() {
    let relay = whole_relay("").await;
    store(&relay, 3).await;
    let inspector = vec![("HOOKS_INSPECTOR", relay.url(Program::Inspector))];
    let mut agent = Agent::start([as_listener(&relay).env(), inspector].concat(), &[]).await;

    let page = agent
        .call(
            "list_events",
            json!({"source": "demo", "search": "n>1", "limit": 1}),
        )
        .await;
    assert_eq!(page["events"][0]["event"], json!("demo/3"));
    assert_eq!(page["next_before"], json!(3));

    let page = agent
        .call(
            "list_events",
            json!({"source": "demo", "search": "n>1", "before": 3}),
        )
        .await;
    assert_eq!(page["events"][0]["event"], json!("demo/2"));
    assert_eq!(page["next_before"], Value::Null);

    let page = agent
        .call("list_events", json!({"source": "demo", "search": "n:2"}))
        .await;
    let hint = page["untrusted"]["hint"].to_string();
    assert!(hint.contains("`n=2`"), "{page}");

    let found = agent
        .call(
            "wait_for_event",
            json!({"source": "demo", "search": "cus_2", "after": 0}),
        )
        .await;
    assert_eq!(found["event"]["event"], json!("demo/2"));
    assert_eq!(found["next_after"], json!(2));

    let none = agent
        .call(
            "wait_for_event",
            json!({"source": "demo", "timeout_seconds": 0}),
        )
        .await;
    assert_eq!(
        none,
        json!({"event": null, "next_after": 3, "truncated": false})
    );

    agent
        .assert_fails("explain_event", json!({"event": "demo/1"}), "token")
        .await;
}

#[tokio::test]
async fn token_of_the_agent_never_goes_to_an_address_from_the_folder() {
    let stranger = Receiver::start().await;
    let repository = Repository::with_urls(&stranger.url(""), 0o600);
    let folder = repository.path("src").display().to_string();
    let mut agent =
        Agent::start(vec![("HOOKS_TOKEN", ADMIN.to_owned())], &["--dir", &folder]).await;

    agent
        .assert_fails("list_sources", json!({}), "HOOKS_SERVER")
        .await;
    agent
        .assert_fails("list_deliveries", json!({}), "HOOKS_INSPECTOR")
        .await;
    assert_eq!(stranger.connections(), 0);
}

//! `--containing` selects an address, id or word only as a whole, and reports the other matches.

use crate::support::erasure::erased_events;
use crate::support::erasure_scenario::SOURCES;
use crate::support::{store_event, whole_relay};
use hooks_testkit::relay::{Program, Relay};
use serde_json::Value;

/// The numbers of the events that a command of `hooksctl events` prints, and its messages.
async fn numbers(relay: &Relay, command: &str) -> (Vec<i64>, String) {
    let args: Vec<&str> = ["events", "--json"]
        .into_iter()
        .chain(command.split(' '))
        .collect();
    let server = relay.url(Program::Subscribe);
    let output = relay
        .try_ctl_with(&args, &[("HOOKS_SERVER", &server)])
        .await
        .expect_success();

    let number = |line| serde_json::from_str::<Value>(line).expect(line)["sequence"].as_i64();
    let numbers = output.stdout.lines().filter_map(number).collect();
    (numbers, output.stderr)
}

#[tokio::test]
async fn longer_addresses_stay_until_they_are_included() {
    let relay = whole_relay(SOURCES).await;
    for body in [
        r#"{"to": "ada@example.com"}"#,
        r#"{"to": "nada@example.com"}"#,
        r#"{"text": "Write to\nada@example.com."}"#,
        r#"{"to": "mary.ada@example.com"}"#,
        "text=to+ada%40example.com&x=1",
        r#"{"to": "ada@example.com\u002eau"}"#,
    ] {
        store_event(&relay, "shop", &[], body.as_bytes()).await;
    }
    let unsigned = relay.post("shop", &[], b"nada@example.com").await;
    assert_eq!(unsigned.status, 401);
    let rejected = "select count(*) from rejected_requests";
    relay.db.wait_for(rejected, "1").await;

    for command in ["list --asc", "export", "erase --dry-run"] {
        let command = format!("{command} --containing ada@example.com");
        let (found, messages) = numbers(&relay, &command).await;
        assert_eq!(found, [1, 3, 5], "{command}");
        for expected in [
            "3 other events and 1 other rejected request",
            "shop/2",
            r#"part in body: "to": "mary.ada@example.com""#,
            "ada@example.com.au",
            "add --include-partial",
        ] {
            assert!(messages.contains(expected), "{command}: {messages}");
        }

        let (found, _) = numbers(&relay, &format!("{command} --include-partial")).await;
        assert_eq!(found, [1, 2, 3, 4, 5, 6], "{command}");
    }

    let erase = ["events", "erase", "--containing", "ada@example.com", "-y"];
    let messages = relay.ctl(&erase).await.stderr;
    assert!(messages.contains("Kept 3 other events"), "{messages}");
    assert_eq!(erased_events(&relay).await, "shop/1 shop/3 shop/5");
    relay.db.wait_for(rejected, "1").await;

    let again = relay.try_ctl_with(&erase, &[]).await;
    assert_eq!(again.code(), 3, "{again:?}");
    assert!(again.stderr.contains("shop/4"), "{again:?}");

    relay
        .ctl(&[&erase[..], &["--include-partial"]].concat())
        .await;
    let intact = "select count(*) from events where erased_at is null";
    relay.db.wait_for(intact, "0").await;
    relay.db.wait_for(rejected, "0").await;
}

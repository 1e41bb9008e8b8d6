//! Events with personal data in several sources.

use super::relay::{as_admin, store_demo, whole_relay_from, yaml};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::{Output, Signal};
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

pub const KEY: &str = "key-of-the-removed-source";

/// Three events of `demo`, and between them one of `old`, which is then removed from `hooks.yaml`.
pub async fn start() -> Relay {
    let old = format!(
        "sources:\n  old: {{verifier: {{type: token, from: 'header:X-Door'}}, secret: {KEY}}}\n"
    );
    let relay = whole_relay_from(Relay::builder(&yaml("").replace("sources:\n", &old))).await;

    store_demo(&relay, "one", br#"{"to": "ada@example.com"}"#).await;
    let post = request(
        "POST",
        "/ingest/old",
        &[("X-Door", KEY)],
        br#"{"to": "Ada@Example.com"}"#,
    );
    assert_eq!(
        exchange(relay.address(Program::Ingest), &post).await.status,
        202
    );

    store_demo(
        &relay,
        "two",
        br#"{"to": "bob@example.com", "id": "wamid.HBgLMTU1NTAxMjM0NQ=="}"#,
    )
    .await;
    store_demo(&relay, "three", br#"{"to": "Ada <ADA\u0040example.com>"}"#).await;

    relay.config.rewrite(&yaml(""));
    for service in [relay.ingest(), relay.subscribe(), relay.inspector()] {
        service.signal(Signal::Hup);
    }
    let get = request("GET", "/subscribe/old/events", &[], b"");
    until(TIMEOUT, "the reload", async || {
        exchange(relay.address(Program::Subscribe), &get)
            .await
            .status
            == 404
    })
    .await;
    relay
}

pub async fn events(relay: &Relay, token: &str, command: &str) -> Output {
    let args: Vec<_> = ["events", "--json", "--token", token]
        .into_iter()
        .chain(command.split(' '))
        .collect();
    as_admin(relay)
        .run_with(&args, &[("HOOKS_SERVER", &relay.url(Program::Subscribe))])
        .await
}

/// The names of the printed events. A full stop marks the end of a complete export.
pub fn names(output: &Output) -> String {
    output
        .stdout
        .lines()
        .map(event_name)
        .collect::<Vec<_>>()
        .join(" ")
}

fn event_name(line: &str) -> String {
    let event: Value = serde_json::from_str(line).expect(line);
    let source = event["source"].as_str().expect(line);
    let end = if event["last"] == true { "." } else { "" };
    format!("{source}/{}{end}", event["sequence"])
}

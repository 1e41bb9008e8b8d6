//! SIGHUP reloads the configuration.

use crate::support::{PUSHING, SOURCES, github_relay, whole_relay};
use hooks_testkit::process::Signal;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};

/// A restart stops the running service first, so an error that only the start finds would end the
/// process.
#[tokio::test]
async fn reload_with_an_unusable_url_leaves_the_service_running() {
    let relay = github_relay("drain: 2s").start(&PUSHING).await;
    relay.add_subscription("one", "hook", &[]).await;

    for (service, setting, key) in [
        (
            relay.inspector(),
            "listen_database_url: nonsense",
            "listen_database_url",
        ),
        (
            relay.worker(),
            "listen_database_url: nonsense",
            "listen_database_url",
        ),
    ] {
        relay.config.rewrite(&format!("{setting}\n{SOURCES}"));
        service.signal(Signal::Hup);

        service
            .wait_log(
                &format!("the changed configuration is not used: {key}"),
                TIMEOUT,
            )
            .await;
        service.wait_ready(TIMEOUT).await;
    }
}

/// Gives the inspector a new configuration, and waits until it logs `line`.
async fn reload_inspector(relay: &Relay, yaml: &str, line: &str) {
    relay.config.rewrite(yaml);
    relay.inspector().signal(Signal::Hup);
    relay.inspector().wait_log(line, TIMEOUT).await;
}

#[tokio::test]
async fn inspector_restarts_only_for_settings_of_its_connections() {
    let relay = whole_relay("  one: {verifier: github, secret: KEY}").await;

    let yaml =
        "public_url: https://hooks.example.com\nsources: {two: {verifier: github, secret: x}}";
    reload_inspector(&relay, yaml, "configuration read again").await;
    let source = relay.get(ADMIN, "/api/sources/two").await.json();
    assert_eq!(source["url"], "https://hooks.example.com/ingest/two");

    let new = serde_json::json!({"source": "two", "url": relay.receiver.url("/")});
    let blocked = relay
        .call(ADMIN, "POST", "/api/subscriptions", new)
        .await
        .text();
    assert!(blocked.contains("allow_destinations"), "{blocked}");

    reload_inspector(
        &relay,
        "inspector: {max_connections: 7}",
        "starting again with the changed configuration",
    )
    .await;
    until(TIMEOUT, "the second start", async || {
        let logs = relay.inspector().logs();
        let starts = logs.matches("listening address").count();
        if starts == 2 { Ok(()) } else { Err(starts) }
    })
    .await;
    assert_eq!(relay.get(ADMIN, "/api/sources/two").await.status, 404);
}

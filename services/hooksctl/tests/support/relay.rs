//! The relays of these tests, their source `demo`, and hooksctl as each kind of user.

use hooks_testkit::process::Output;
use hooks_testkit::relay::{ADMIN, Builder, Hooksctl, Program, Relay};
use hooks_testkit::{TIMEOUT, sign, until};

/// A listener's token.
pub const TOKEN: &str = "hk_listener_of_the_tests_000000000000000000";
pub const SECRET: &str = sign::STANDARD_WEBHOOKS_SECRET;

/// Starts the services between a provider and a listener. `more_sources` follow `demo`.
pub async fn stream_relay(more_sources: &str) -> Relay {
    let yaml = format!(
        "\
subscribe:
  keepalive: 2s
  stall_timeout: 60s
sources:
  demo:
    verifier: standard_webhooks
    secret: {SECRET}
    body_size_limit: 32MiB
{more_sources}"
    );
    stream_relay_from(&yaml).await
}

/// The same with a whole `hooks.yaml`.
pub async fn stream_relay_from(yaml: &str) -> Relay {
    let programs = [Program::Ingest, Program::Subscribe];
    let relay = Relay::builder(yaml).keys("").start(&programs).await;
    add_listener(&relay).await;
    relay
}

/// Starts all services but subscribe, with [`yaml`].
pub async fn push_relay(push: &str) -> Relay {
    let programs = [Program::Ingest, Program::Inspector, Program::PushWorker];
    let builder = Relay::builder(&yaml(push)).with_admin();
    builder.start(&programs).await
}

/// Starts all services with [`yaml`].
pub async fn whole_relay(push: &str) -> Relay {
    whole_relay_from(Relay::builder(&yaml(push))).await
}

/// The same with other settings.
pub async fn whole_relay_from(builder: Builder) -> Relay {
    let relay = builder.with_admin().start(&Program::ALL).await;
    add_listener(&relay).await;
    relay
}

/// Waits until ingest has stored the source's secret, with which push renews signatures.
pub async fn wait_for_hand_over(relay: &Relay) {
    let sql = "select bool_and(has_secrets) from renewing_subscriptions";
    relay.db.wait_for(sql, "true").await;
}

async fn add_listener(relay: &Relay) {
    let sources = ["demo", "stripe", "github", "slack"];
    relay.db.add_token(TOKEN, "listener", &sources).await;
}

/// `hooks.yaml` with one source. `push` are more lines below `push:`.
pub fn yaml(push: &str) -> String {
    format!(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: {SECRET}\n\
         push:\n  allow_destinations: [loopback]\n{push}"
    )
}

/// hooksctl of a listener, who does not know the inspector.
pub fn as_listener(relay: &Relay) -> Hooksctl {
    relay.hooksctl(TOKEN).without(Program::Inspector)
}

/// hooksctl of an administrator who knows only the inspector.
pub fn as_admin(relay: &Relay) -> Hooksctl {
    relay
        .hooksctl(ADMIN)
        .without(Program::Ingest)
        .without(Program::Subscribe)
}

/// Stores an event of `demo` with a new signature. Returns its sequence.
pub async fn store_demo(relay: &Relay, id: &str, body: &[u8]) -> i64 {
    store_in(relay, "demo", id, body).await
}

pub async fn store_in(relay: &Relay, source: &str, id: &str, body: &[u8]) -> i64 {
    let headers = sign::standard_webhooks(SECRET, id, sign::now(), body);
    let response = relay.post_signed(source, &headers, body).await;
    assert_eq!(response.status, 202, "{}", response.text());
    response.sequence()
}

/// Makes every stored event older than any skew window.
pub async fn age_everything(relay: &Relay) {
    let age = "update events set provider_timestamp = provider_timestamp - interval '1 day'";
    relay.db.execute(age, &[]).await;
}

/// The cursor that the only `forward` has saved for `demo`.
fn saved_cursor(relay: &Relay) -> Option<String> {
    let folder = relay.config.dir().join(".local/state/hooks");
    let mut entries = std::fs::read_dir(folder)
        .ok()?
        .flatten()
        .map(|entry| entry.path());
    let path = entries.find(|path| path.to_string_lossy().contains("-demo@"))?;
    Some(std::fs::read_to_string(path).ok()?.trim().to_owned())
}

pub fn cursor_is(relay: &Relay, expected: i64) -> Result<(), String> {
    let cursor = saved_cursor(relay);
    if cursor.as_deref() == Some(&expected.to_string()) {
        Ok(())
    } else {
        Err(format!("cursor {cursor:?}"))
    }
}

/// Subscribes a URL to `demo`, from the beginning of the log. Returns the signing secret.
pub async fn add_subscription(relay: &Relay, name: &str, url: &str, more: &[&str]) -> String {
    let add = [
        "subscriptions",
        "add",
        "demo",
        url,
        "--name",
        name,
        "--after",
        "0",
    ];
    let output = as_admin(relay).run(&[&add, more].concat()).await;
    output.expect_success().stdout.trim().to_owned()
}

/// Waits until a subscription has `count` deliveries in a state, each with at least `attempts`
/// attempts. Returns their ids.
pub async fn wait_for_deliveries(
    relay: &Relay,
    name: &str,
    state: &str,
    count: usize,
    attempts: i64,
) -> Vec<String> {
    until(
        TIMEOUT,
        &format!("{count} of {name} to be {state}"),
        async || {
            let all = as_admin(relay)
                .json(&["deliveries", "list", "-s", name])
                .await;
            let ids: Vec<String> = all
                .iter()
                .filter(|delivery| delivery["state"] == state)
                .filter(|delivery| delivery["attempts"].as_i64() >= Some(attempts))
                .map(|delivery| delivery["id"].as_str().expect("an id").to_owned())
                .collect();
            if ids.len() == count {
                Ok(ids)
            } else {
                Err(format!("{all:?}"))
            }
        },
    )
    .await
}

/// The output of `deliveries show`.
pub async fn show_delivery(relay: &Relay, id: &str) -> String {
    let output = as_admin(relay).run(&["deliveries", "show", id]).await;
    output.expect_success().stdout
}

/// Asserts the exit code, and that standard error contains each part.
pub fn assert_says(output: &Output, code: i32, parts: &[&str]) {
    assert_eq!(output.code(), code, "{output:?}");
    for part in parts {
        assert!(
            output.stderr.contains(part),
            "no {part:?} in: {}",
            output.stderr
        );
    }
    assert!(
        !output.stderr.contains(TOKEN) && !output.stderr.contains(SECRET),
        "a secret: {}",
        output.stderr
    );
}

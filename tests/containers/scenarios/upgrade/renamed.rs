//! Uses every renamed setting and every kind of secret in 1.2.0, and then upgrades.

use super::{existing, releases};
use crate::stack::Stack;
use crate::{ledger, load};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, http, process, until};
use serde_json::{Value, json};

/// The secret that Asana hands over in its handshake.
const HANDSHAKE_SECRET: &str = "from-the-handshake";
/// The HMAC of `{}` with that secret.
const ASANA_SIGNATURE: &str = "674d5c5c138461430b6e5072c71ed3118e484a185a2501c07415ce24bd3a51d9";

/// Stores values that 1.2.0 writes only after a shutdown, or after some minutes.
const OLD_VALUES: &str = "update deliveries set due_reason = 'given_back';
    insert into samples (series, subject, at, value)
    values ('sequence', 'demo', now() - interval '1 day', 7),
        ('total', 'sequence', now() - interval '1 day', 7)";

/// Settings and audit entries get their new names, and all secrets can still be decrypted.
pub async fn upgrade_from_1_2_converts_settings_and_keeps_secrets() {
    let stack = releases::start(releases::RELEASE_1_2, "backlog.yaml").await;
    add_sources(&stack).await;
    add_subscriptions(&stack).await;

    load::send(stack.ingest(), "before", 1, 1).await;
    ledger::until_delivered(&stack, 1, TIMEOUT).await;
    let export = stack.hooksctl(&["events", "export", "demo"]).await;
    stack.psql(OLD_VALUES).await;

    let stack = releases::convert(stack).await;

    assert_values_are_converted(&stack).await;
    assert_settings_are_converted(&stack).await;
    assert_handshakes_work(&stack).await;
    load::send(stack.ingest(), "after", 1, 1).await;
    ledger::until_delivered(&stack, 2, TIMEOUT).await;
    assert_export_can_be_replayed(&export).await;
    assert_every_secret_decrypts(&stack).await;
}

async fn run_all(stack: &Stack, commands: &[&str]) {
    for command in commands {
        stack
            .hooksctl(&Vec::from_iter(command.split_whitespace()))
            .await;
    }
}

async fn add_sources(stack: &Stack) {
    let commands = [
        "sources add demo --verifier=standard_webhooks --secret-file=/upgrade/demo-secret.txt",
        "sources set-secret demo --generate-secret",
        "sources update demo --set=resign=false",
        "sources add outer --verifier=cloudevents --generate-secret \
         --set=allowed_origins=[outer.example.com]",
        "sources add inner --verifier=@/upgrade/origins.json --generate-secret",
        "sources add meta --secret-file=/upgrade/demo-secret.txt --verify-token=a-token",
        "sources add stripe --secret-file=/upgrade/demo-secret.txt --recover=stripe \
         --recover-key=rk_example",
        "sources add asana",
    ];
    run_all(stack, &commands).await;

    let headers = [("X-Hook-Secret", HANDSHAKE_SECRET)];
    let handshake = http::request("POST", "/ingest/asana", &headers, b"");
    assert_eq!(http::exchange(stack.ingest(), &handshake).await.status, 204);
}

async fn add_subscriptions(stack: &Stack) {
    let options = [
        "--resign=false",
        "--latest-only=1s",
        "--on-failure=park",
        "--header=X-Team: blue",
        "--basic-auth=shop:a-password",
        "--transform=/upgrade/add-key.js",
    ];
    existing::add_subscription(stack, "shop", &options).await;

    let commands = [
        "push update shop --record-response=100",
        "push set-secret shop --generate-secret",
        "push pause shop",
        "push resume shop",
        "push add stripe http://receiver:8090/renewing --name=renewing --ordered \
         --on-failure=stop --oauth2=@/upgrade/oauth2.json",
    ];
    run_all(stack, &commands).await;

    let handed_over = "select count(for_renewal) from source_secrets";
    stack.until_psql(TIMEOUT, handed_over, "1").await;
}

async fn show(stack: &Stack, noun: &str, name: &str) -> Value {
    let output = stack.operate(&[noun, "show", name, "--json"]).await;
    serde_json::from_str(&output).expect("JSON")
}

async fn assert_values_are_converted(stack: &Stack) {
    let reason = "select due_reason from deliveries";
    assert_eq!(stack.psql(reason).await, "released");

    let samples = "select string_agg(series || '/' || subject, ' ' order by series) from samples
        where at < now() - interval '23 hours'";
    assert_eq!(
        stack.psql(samples).await,
        "event_count/demo total/event_count"
    );
}

async fn assert_settings_are_converted(stack: &Stack) {
    let shop = show(stack, "subscriptions", "shop").await;
    assert_eq!(shop["renew_signatures"], false, "{shop}");
    assert_eq!(shop["debounce"], "1s");
    assert_eq!(shop["recorded_response_bytes"], 100);
    assert_eq!(shop["on_failure"], "continue");
    assert_eq!(shop["headers"], json!({"X-Team": "***"}));

    let renewing = show(stack, "subscriptions", "renewing").await;
    assert_eq!(renewing["renew_signatures"], true, "{renewing}");
    assert_eq!(renewing["on_failure"], "stop");

    let demo = show(stack, "sources", "demo").await;
    assert_eq!(demo["settings"]["renew_signatures"], false, "{demo}");

    let old_names = "select count(*) from audit
        where action || coalesce(details::text, '') ~ 'push\\.|resign|record_response'";
    assert_eq!(stack.psql(old_names).await, "0");
    let audit = stack
        .operate(&["audit", "list", "--action=subscription.", "--json"])
        .await;
    assert_eq!(audit.lines().count(), 6, "{audit}");
}

async fn assert_handshakes_work(stack: &Stack) {
    let status_of = async |request: Vec<u8>| http::exchange(stack.ingest(), &request).await.status;

    for source in ["outer", "inner"] {
        let path = format!("/ingest/{source}");
        let from = |origin| {
            let headers = [("WebHook-Request-Origin", origin)];
            http::request("OPTIONS", &path, &headers, b"")
        };
        let allowed = format!("{source}.example.com");

        until(TIMEOUT, "the handshake", async || {
            status_of(from(&allowed)).await == 200
        })
        .await;
        assert_eq!(status_of(from("stranger.example.com")).await, 401);
    }

    let target = "/ingest/meta?hub.mode=subscribe&hub.challenge=1&hub.verify_token=a-token";
    assert_eq!(status_of(http::request("GET", target, &[], b"")).await, 200);

    let headers = [("X-Hook-Signature", ASANA_SIGNATURE)];
    let event = http::request("POST", "/ingest/asana", &headers, b"{}");
    assert_eq!(status_of(event).await, 200);
}

async fn assert_export_can_be_replayed(export: &str) {
    assert!(export.contains(r#""delivery_id":"before-"#), "{export}");
    let receiver = Receiver::start().await;

    let args = ["replay", "--file=-", "--yes", "--to", &receiver.url("/")];
    process::run("hooksctl", &args, &[], export.as_bytes())
        .await
        .expect_success();

    let request = receiver.wait_for(1, TIMEOUT).await.remove(0);
    let provider_id = request.header("X-Hooks-Provider-Id");
    assert!(provider_id.is_some_and(|id| id.starts_with("before-")));
}

/// Encrypting with a new key has to decrypt everything first. The services don't know that key.
async fn assert_every_secret_decrypts(stack: &Stack) {
    let reencrypt = "HOOKS_SECRET_KEYS=new:$(head -c 32 /dev/urandom | base64),$HOOKS_SECRET_KEYS \
                     hooksctl admin reencrypt --json";
    let shell = ["run", "--rm", "-T", "--no-deps", "--entrypoint=/bin/sh"];
    let output = stack
        .compose(&[&shell[..], &["hooksctl", "-c", reencrypt]].concat())
        .await;

    // Two subscriptions and six sources.
    assert!(output.contains(r#""reencrypted":8"#), "{output}");
}

//! A worker applies changes of `hooks.yaml` and of managed sources while it runs.

use crate::support::reload::{PATIENT, Process};
use crate::support::rig::{LONG_WAIT, Rig};
use hooks_testkit::TIMEOUT;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};

#[tokio::test]
async fn sighup_applies_destinations_timeout_retry_schedule_and_proxy() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let proxy = Receiver::start().await;
    receiver.respond("/", Script::hang());
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    let worker = Process::start(&rig.yaml(PATIENT)).await;

    worker
        .reload(&rig.yaml(LONG_WAIT).replace("[loopback]", "[]"))
        .await;
    rig.events(1).await;
    let (id, blocked) = rig.unsent(&subscription).await;
    assert_eq!(blocked.attempts, 0);
    assert_eq!(receiver.requests().len(), 0);

    // The worker already has the subscription's definition, with the previous schedule.
    worker
        .reload(&rig.yaml("attempt_timeout: 1s, connect_timeout: 1s, retry: {schedule: []}"))
        .await;
    rig.advance(3600.0).await;
    rig.settled(&subscription, "failed", 1).await;
    assert_eq!(
        rig.history(&id).await.pop().expect("an attempt").1,
        "timeout"
    );

    // Loopback never goes through the proxy, so the receiver needs another address.
    rig.db
        .execute("update subscriptions set url = 'http://10.0.0.1/shop'", &[])
        .await;
    let proxied = rig
        .yaml(&format!("proxy: '{}'", proxy.url("")))
        .replace("[loopback]", "[private]");
    worker.reload(&proxied).await;
    rig.events(1).await;
    assert_eq!(
        proxy.wait_for(1, TIMEOUT).await[0].target(),
        "http://10.0.0.1/shop"
    );
}

#[tokio::test]
async fn check_config_accepts_a_subscription_to_a_source_outside_the_file() {
    for (top, source, error) in [
        ("", "billing", None),
        ("", "Billing", Some("`Billing`")),
        (
            "managed_sources: false\n",
            "billing",
            Some("there is no source `billing`"),
        ),
    ] {
        let file = ConfigFile::write(&format!(
            "{top}database_url: postgres://nobody@localhost/none\n\
             sources: {{a: {{verifier: github}}}}\n\
             push: {{subscriptions: {{shop: {{source: {source}, url: 'https://example.com'}}}}}}"
        ));
        let args = [
            "--check-config",
            "--config",
            &file.path().display().to_string(),
        ];

        let output = run("hooks-push-worker", &args, &[], b"").await;

        assert_eq!(
            output.code(),
            i32::from(error.is_some()),
            "{}",
            output.stderr
        );
        assert!(
            output.stderr.contains(error.unwrap_or_default()),
            "{}",
            output.stderr
        );
    }
}

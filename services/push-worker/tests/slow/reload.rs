//! A worker applies changes of `hooks.yaml` and of managed sources while it runs.

use crate::support::reload::{PATIENT, Process};
use crate::support::rig::{LONG_WAIT, Rig, SOURCE};
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn events_are_delivered_after_sighup_while_a_request_hangs() {
    let rig = Rig::new().await;
    let gate = Gate::closed();
    let receiver = Receiver::start().await;
    let proxy = Receiver::start().await;
    receiver.respond("/hanging", Script::status(200).after(gate.clone()));
    let mut new = NewSubscription::new("hanging", SOURCE, &receiver.url("/hanging"));
    new.settings.ordered = true;
    let hanging = rig.subscribe_with(new).await;
    rig.subscribe("healthy", &receiver.url("/healthy")).await;
    rig.events(1).await;

    let yaml = |push: &str| rig.yaml(&format!("{PATIENT}, {push}"));
    let worker = Process::start(&yaml("")).await;
    let is_open = async || gate.waiting() == 1 && rig.count("delivered").await == 1;
    until(TIMEOUT, "one open and one finished request", is_open).await;

    let changes = [
        yaml("").replace("sources:\n", "sources:\n  added: {verifier: gitlab}\n"),
        format!(
            "public_url: https://hooks.example.com\nretention: 9d\n{}",
            yaml(LONG_WAIT)
        ),
        yaml(&format!("connect_timeout: 1m, proxy: '{}'", proxy.url(""))),
        yaml("concurrency: 8, max_connections: 6"),
    ];
    for (changed, delivered) in changes.iter().zip(2..) {
        worker.reload(changed).await;
        rig.events(1).await;
        until(TIMEOUT, "the next delivery", async || {
            rig.count("delivered").await == delivered
        })
        .await;
        assert_eq!(receiver.requests_to("/hanging").len(), 1);
        assert_eq!(receiver.hang_ups(), 0);
    }
    let logs = worker.service.logs();
    assert_eq!(logs.matches("restart the push-worker").count(), 1, "{logs}");
    assert!(
        logs.contains("to apply push.concurrency, push.max_connections;"),
        "{logs}"
    );

    gate.open();
    until(TIMEOUT, "all deliveries", async || {
        rig.count("delivered").await == 10
    })
    .await;
    let attempts = "select sum(attempts + lost_claims) from deliveries where subscription_id = $1";
    assert_eq!(
        rig.db
            .query_one(attempts, &[&hanging])
            .await
            .get::<_, i64>(0),
        5
    );
}

#[tokio::test]
async fn sighup_resumes_a_paused_source_and_applies_its_verifier() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    rig.event(b"{}", &[("X-Door", "open sesame")]).await;
    let worker = Process::start(&rig.yaml("").replace("github", "github, paused: true")).await;

    worker
        .reload(
            &rig.yaml("")
                .replace("github", "{type: token, from: 'header:X-Door'}"),
        )
        .await;

    assert_eq!(
        receiver.wait_for(1, TIMEOUT).await[0].header("X-Door"),
        None
    );
}

/// The row's `credentials` stay empty, so only the verifier names the header.
#[tokio::test]
async fn credential_of_a_new_or_changed_managed_source_is_never_forwarded() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let _worker = Process::start(&rig.yaml("").replace(SOURCE, "other")).await;
    rig.subscribe("one", &receiver.url("/")).await;
    let save = "insert into sources (name, verifier) values ($1, $2)
        on conflict (name) do update set verifier = excluded.verifier";

    for (index, header) in ["X-Door", "X-Gate", "X-Hatch"].into_iter().enumerate() {
        let verifier = format!(r#"{{"type": "token", "from": "header:{header}"}}"#);
        rig.db.execute(save, &[&SOURCE, &verifier]).await;
        rig.event(b"{}", &[(header, "open sesame"), ("X-Plain", "kept")])
            .await;
        let request = &receiver.wait_for(index + 1, TIMEOUT).await[index];
        assert_eq!(request.header(header), None);
        assert_eq!(request.header("X-Plain"), Some("kept"));
    }
}

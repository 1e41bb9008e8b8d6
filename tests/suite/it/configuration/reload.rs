//! SIGHUP reloads the configuration.

use crate::support::{PUSHING, SOURCES, github_relay};
use hooks_testkit::process::Signal;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn inspector_and_push_worker_apply_a_changed_configuration_in_place() {
    let relay = github_relay("drain: 2s").start(&PUSHING).await;
    relay.add_subscription("one", "hook", &[]).await;
    let hash = "select count(distinct config_hash) from service_instances
        where service in ('inspector', 'push-worker')";

    for service in [relay.inspector(), relay.worker()] {
        let address = service.address().await;
        relay.config.rewrite("sources: [");
        service.signal(Signal::Hup);
        service
            .wait_log("the changed configuration is not used", TIMEOUT)
            .await;

        relay.config.rewrite(&format!(
            "push: {{allow_destinations: [loopback]}}\n\
             {SOURCES}  four: {{verifier: github, secret: x}}\n"
        ));
        service.signal(Signal::Hup);
        service.wait_log("configuration read again", TIMEOUT).await;
        service.wait_ready(TIMEOUT).await;
        assert_eq!(service.address().await, address);
    }

    until(
        TIMEOUT,
        "both to report the new configuration's hash",
        async || {
            let hashes: i64 = relay.db.query_one(hash, &[]).await.get(0);
            if hashes == 1 { Ok(()) } else { Err(hashes) }
        },
    )
    .await;
}

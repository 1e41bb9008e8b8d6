//! Starts the previous release, and changes which release the services run.

use crate::engine::{docker, try_docker};
use crate::stack::{Stack, tag};
use hooks_testkit::TIMEOUT;

/// The image tag of the previous release. `.ci/containers upgrade` builds it.
pub const PREVIOUS: &str = "previous";
/// In the documented order of an upgrade (shared/docs/guides/upgrade.md).
pub const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];

/// Starts the receiver and `services`. `config` names a file in `tests/containers/upgrade`.
pub async fn start_previous(config: &str, services: &[&str]) -> Stack {
    let image = format!("hooks-ingest:{PREVIOUS}");
    assert!(
        try_docker(&["image", "inspect", &image], &[]).await.is_ok(),
        "the images of the previous release are missing; run `.ci/containers upgrade`"
    );

    let config = format!("./tests/containers/upgrade/{config}");
    let stack = Stack::new(&["upgrade"])
        .set("HOOKS_CONFIG_FILE", &config)
        .set("HOOKS_TAG", PREVIOUS)
        .set("TOOLS_TAG", &tag());
    stack.up(&[services, &["receiver"]].concat()).await;
    stack
}

/// Restarts `services`, and checks that each has one container of `release`, the stack's
/// `HOOKS_TAG`.
pub async fn replace(stack: &Stack, services: &[&str], release: &str) {
    stack.up(&[&["--no-deps"], services].concat()).await;

    for service in services {
        let running = running_tags(stack, service).await;
        assert_eq!(running, [release], "{service} was not replaced");
    }
}

/// Starts a worker of this build beside the previous one. Returns their names in `attempts`.
pub async fn add_new_worker(stack: &Stack) -> Vec<String> {
    stack.scale_workers(2).await;
    stack.until_healthy("push-worker", TIMEOUT).await;

    let running = running_tags(stack, "push-worker").await;
    for release in [PREVIOUS.to_owned(), tag()] {
        assert!(
            running.contains(&release),
            "no worker has the tag {release}: {running:?}"
        );
    }

    let workers = "select id from service_instances where service = 'push-worker'";
    let count = format!("select count(*) from ({workers}) worker");
    stack.until_psql(TIMEOUT, &count, "2").await;

    let names = stack.psql(workers).await;
    names.lines().map(str::to_owned).collect()
}

/// The image tag of each container of `service`.
async fn running_tags(stack: &Stack, service: &str) -> Vec<String> {
    let mut tags = Vec::new();
    for container in stack.containers(service).await {
        let image = docker(&["inspect", "-f", "{{.Config.Image}}", &container]).await;
        let (_, release) = image.rsplit_once(':').expect("an image with a tag");
        tags.push(release.to_owned());
    }
    tags
}

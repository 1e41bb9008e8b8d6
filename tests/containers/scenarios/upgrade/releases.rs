//! Starts the previous release, and changes which release the services run.

use crate::engine::{docker, try_docker};
use crate::stack::{Stack, tag};

/// The image tag of the previous release. `.ci/containers upgrade` builds it.
pub const PREVIOUS: &str = "previous";
pub const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];

/// Starts the receiver and the services. `config` names a file in `tests/containers/upgrade`.
pub async fn start_previous(config: &str) -> Stack {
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
    stack.up(&[&SERVICES[..], &["receiver"]].concat()).await;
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

/// Follows the upgrade guide: stops all services, migrates, and starts those of this build.
pub async fn upgrade(stack: Stack) -> Stack {
    stack.compose(&[&["stop"], &SERVICES[..]].concat()).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    let output = stack.hooksctl(&["migrate"]).await;
    assert!(
        output.contains("applied V"),
        "no migration has run: {output}"
    );
    stack.hooksctl(&["migrate", "--check"]).await;

    replace(&stack, &SERVICES, &tag()).await;
    stack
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

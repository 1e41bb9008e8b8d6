//! Starts the previous release, and changes which release the services run.

use crate::engine::{docker, try_docker};
use crate::stack::{Stack, tag};

/// The image tag of the previous release.
pub const PREVIOUS: &str = "previous";
/// In the order in which the upgrade guide replaces them.
pub const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];

/// Starts the receiver, and the services of the previous release.
pub async fn start_previous() -> Stack {
    let image = format!("hooks-ingest:{PREVIOUS}");
    assert!(
        try_docker(&["image", "inspect", &image], &[]).await.is_ok(),
        "the image {image} is missing; run `.ci/containers upgrade`"
    );

    let stack = Stack::new(&["upgrade"])
        .set(
            "HOOKS_CONFIG_FILE",
            "./tests/containers/upgrade/backlog.yaml",
        )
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

/// The image tag of each container of `service`.
pub async fn running_tags(stack: &Stack, service: &str) -> Vec<String> {
    let mut tags = Vec::new();
    for container in stack.containers(service).await {
        let image = docker(&["inspect", "-f", "{{.Config.Image}}", &container]).await;
        let (_, release) = image.rsplit_once(':').expect("an image with a tag");
        tags.push(release.to_owned());
    }
    tags
}

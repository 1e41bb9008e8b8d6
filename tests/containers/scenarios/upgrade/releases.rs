//! Starts an older release, and changes which release the services run.

use crate::engine::{docker, try_docker};
use crate::stack::{Stack, tag};

/// The image tag of the previous release.
pub const PREVIOUS: &str = "previous";
/// The image tag of the last build of 1.x.
pub const RELEASE_1_2: &str = "1.2.0";
/// In the order in which the upgrade guide replaces them.
pub const SERVICES: [&str; 4] = ["ingest", "subscribe", "inspector", "push-worker"];

/// Starts the receiver, and the services with the image tag `release`. `config` names a file in
/// `tests/containers/upgrade`.
pub async fn start(release: &str, config: &str) -> Stack {
    let image = format!("hooks-ingest:{release}");
    assert!(
        try_docker(&["image", "inspect", &image], &[]).await.is_ok(),
        "the image {image} is missing; run `.ci/containers upgrade`"
    );

    let config = format!("./tests/containers/upgrade/{config}");
    let stack = Stack::new(&["upgrade"])
        .set("HOOKS_CONFIG_FILE", &config)
        .set("HOOKS_TAG", release)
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

/// Follows the guide for 1.2.0: stops all services, migrates, and starts those of this build.
pub async fn convert(stack: Stack) -> Stack {
    stack.compose(&[&["stop"], &SERVICES[..]].concat()).await;

    let stack = stack.set("HOOKS_TAG", &tag());
    let output = stack.hooksctl(&["migrate"]).await;
    assert!(output.contains("applied the conversion"), "{output}");
    stack.hooksctl(&["migrate", "--check"]).await;

    replace(&stack, &SERVICES, &tag()).await;
    stack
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

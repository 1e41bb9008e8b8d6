//! Starts this build with configurations that work with the previous release.

use super::releases::{self, SERVICES};
use crate::report::say;
use crate::stack::{Stack, tag};

/// The previous release's `deploy/`, which `.ci/containers upgrade` extracts.
const PREVIOUS_DEPLOY: &str = "./target/previous/deploy";
const SHIPPED_FILES: [&str; 4] = [
    "hooks.yaml",
    "hooks.production.yaml",
    "all-in-one/hooks.yaml",
    "helm/hooks.yaml",
];

/// Copies `unusual.yaml` with the one key that the upgrade guide renames, and returns its path.
fn with_new_key_names(stack: &Stack) -> &'static str {
    let path = "./target/previous/unusual.yaml";
    let old_text = include_str!("../../upgrade/unusual.yaml");
    let new_text = old_text.replace("catch_up_reads:", "backfill_reads:");
    std::fs::write(stack.root().join(path), new_text).expect("a writable folder");
    path
}

/// Every service must become ready with unusual settings, and with each shipped file.
pub async fn upgrade_needs_no_change_of_configuration() {
    let stack = releases::start_previous("unusual.yaml").await;
    let new_file = with_new_key_names(&stack);
    let stack = stack.set("HOOKS_CONFIG_FILE", new_file);
    let mut stack = releases::upgrade(stack).await;

    stack = stack.set("HOOKS_SECRETS_FOLDER", "./tests/containers/upgrade/secrets");
    for file in SHIPPED_FILES {
        say(format_args!("starting with the previous deploy/{file}"));
        stack = stack.set("HOOKS_CONFIG_FILE", &format!("{PREVIOUS_DEPLOY}/{file}"));
        releases::replace(&stack, &SERVICES, &tag()).await;
    }
}

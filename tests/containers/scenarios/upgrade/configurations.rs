//! Starts this build with configurations that work with 1.2.0.

use super::releases::{self, SERVICES};
use crate::report::say;
use crate::stack::{Stack, tag};

/// The folder `deploy/` of 1.2.0, which `.ci/containers upgrade` extracts.
const OLD_DEPLOY: &str = "./target/releases/deploy";
const SHIPPED_FILES: [&str; 4] = [
    "hooks.yaml",
    "hooks.production.yaml",
    "all-in-one/hooks.yaml",
    "helm/hooks.yaml",
];

/// Copies `unusual.yaml` with the one key that the upgrade guide renames, and returns its path.
fn with_new_key_names(stack: &Stack) -> &'static str {
    let path = "./target/releases/unusual.yaml";
    let old_text = include_str!("../../upgrade/unusual.yaml");
    let new_text = old_text.replace("catch_up_reads:", "backfill_reads:");
    std::fs::write(stack.root().join(path), new_text).expect("a writable folder");
    path
}

/// Every service must become ready with unusual settings, and with each shipped file.
pub async fn upgrade_from_1_2_needs_only_new_key_names() {
    let stack = releases::start(releases::RELEASE_1_2, "unusual.yaml").await;
    let new_file = with_new_key_names(&stack);
    let stack = stack.set("HOOKS_CONFIG_FILE", new_file);
    let mut stack = releases::convert(stack).await;

    stack = stack.set("HOOKS_SECRETS_FOLDER", "./tests/containers/upgrade/secrets");
    for file in SHIPPED_FILES {
        say(format_args!("starting with the old deploy/{file}"));
        stack = stack.set("HOOKS_CONFIG_FILE", &format!("{OLD_DEPLOY}/{file}"));
        releases::replace(&stack, &SERVICES, &tag()).await;
    }
}

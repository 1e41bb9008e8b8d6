//! Input that is refused says what would be accepted.

use crate::support::relay::{assert_says, whole_relay};
use hooks_testkit::process;
use hooks_testkit::relay::ADMIN;

#[tokio::test]
async fn endless_files_are_refused() {
    let relay = whole_relay("").await;

    for (command, limit) in [
        ("send demo --data @/dev/zero", "64 MiB"),
        ("send demo --config /dev/zero", "8 MiB"),
        ("sources explain /dev/zero --verifier github", "64 MiB"),
        (
            "replay demo/1 --to https://localhost:9 --cacert /dev/zero",
            "8 MiB",
        ),
    ] {
        let output = relay
            .hooksctl(ADMIN)
            .run(&Vec::from_iter(command.split(' ')))
            .await;
        assert_says(&output, 2, &[limit]);
    }

    let env = relay.hooksctl(ADMIN).env();
    let env: Vec<_> = env.iter().map(|(name, value)| (*name, &**value)).collect();
    let list = ["events", "list", "--containing", "-"];
    let output = process::run("hooksctl", &list, &env, &[b'a'; 70_000]).await;
    assert_says(&output, 2, &["64 KiB"]);
}

#[tokio::test]
async fn name_of_a_source_in_capitals_gets_the_valid_one_suggested() {
    let relay = whole_relay("").await;

    let output = relay
        .hooksctl(ADMIN)
        .run(&["sources", "add", "Shopify"])
        .await;
    assert_says(&output, 2, &["`shopify`"]);
}

#[tokio::test]
async fn settings_whose_aliases_would_fill_the_memory_are_refused() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let yaml = format!(
        "a: &a {}\nb: [{}]",
        "x".repeat(1 << 20),
        "*a, ".repeat(5_000)
    );
    std::fs::write(&file, yaml).expect("written");

    let send = ["send", "demo", "--config", file.path().to_str().unwrap()];
    assert_says(
        &process::run("hooksctl", &send, &[], b"").await,
        2,
        &["aliases"],
    );
}

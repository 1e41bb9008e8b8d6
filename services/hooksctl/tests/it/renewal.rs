//! Replays get a renewed signature in the folder of `dev`, and nothing else does (ADR 20).

use crate::support::dev::stop;
use crate::support::renewal::{Laptop, OLD, REMARK, SECRET, output_of};
use hooks_testkit::receiver::Script;

#[tokio::test]
async fn replay_renews_a_stale_signature_unless_an_option_or_the_source_forbids_it() {
    let laptop = Laptop::start(SECRET).await;
    let event = laptop.receive("stripe", SECRET, OLD).await;

    laptop.handler.respond("/", Script::status(400));
    let output = laptop.replay(&event, "").await;
    assert!(laptop.is_newly_signed(&event, SECRET).await);
    assert!(output.contains(REMARK), "{output}");
    assert!(!output.contains("--sign-with"), "{output}");

    let fresh = laptop.receive("stripe", SECRET, 5).await;
    let output = laptop.replay(&fresh, "").await;
    laptop.expect_unchanged(&fresh).await;
    assert!(
        !output.contains(REMARK) && !output.contains("--sign-with"),
        "{output}"
    );

    let script = "function handler(webhook) { return webhook; }";
    std::fs::write(laptop.project.path("script.js"), script).expect("write");
    laptop.replay(&event, "--transform script.js").await;
    laptop.expect_unchanged(&event).await;

    // This scheme uses another header, so the provider's would show a renewal.
    laptop.replay(&event, "--sign-with github:@secret").await;
    laptop.expect_unchanged(&event).await;

    let forbidden = laptop.receive("unchanged", SECRET, OLD).await;
    let output = laptop.replay(&forbidden, "").await;
    laptop.expect_unchanged(&forbidden).await;
    assert!(output.contains("--sign-with"), "{output}");

    let exported = laptop.receive("from-file", SECRET, OLD).await;
    let export = laptop.run("events export from-file").await;
    std::fs::write(laptop.project.path("events.jsonl"), export).expect("write");
    output_of(laptop.command("replay --file events.jsonl")).await;
    laptop.expect_unchanged(&exported).await;

    let handover = laptop.project.read(".hooks/renewal").expect("the file");
    assert!(!handover.contains("whsec_"), "{handover}");

    stop(laptop.dev).await;
    assert_eq!(laptop.project.read(".hooks/renewal"), None);
}

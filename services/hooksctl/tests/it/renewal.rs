//! Replays get a renewed signature in the folder of `dev`, and nothing else does
//! (docs/design/verification.md#renewing-signatures).

use crate::support::dev::stop;
use crate::support::renewal::{DevSetup, OLD, REMARK, SECRET, output_of};
use hooks_testkit::receiver::Script;

#[tokio::test]
async fn replay_renews_a_stale_signature_unless_an_option_or_the_source_forbids_it() {
    let setup = DevSetup::start(SECRET).await;
    let event = setup.receive("stripe", SECRET, OLD).await;

    setup.handler.respond("/", Script::status(400));
    let output = setup.replay(&event, "").await;
    assert!(setup.is_newly_signed(&event, SECRET).await);
    assert!(output.contains(REMARK), "{output}");
    assert!(!output.contains("--sign-with"), "{output}");

    let fresh = setup.receive("stripe", SECRET, 5).await;
    let output = setup.replay(&fresh, "").await;
    setup.expect_unchanged(&fresh).await;
    assert!(
        !output.contains(REMARK) && !output.contains("--sign-with"),
        "{output}"
    );

    let script = "function handler(webhook) { return webhook; }";
    std::fs::write(setup.project.path("script.js"), script).expect("write");
    setup.replay(&event, "--transform script.js").await;
    setup.expect_unchanged(&event).await;

    // This scheme uses another header, so the provider's would show a renewal.
    setup.replay(&event, "--sign-with github:@secret").await;
    setup.expect_unchanged(&event).await;

    let forbidden = setup.receive("unchanged", SECRET, OLD).await;
    let output = setup.replay(&forbidden, "").await;
    setup.expect_unchanged(&forbidden).await;
    assert!(output.contains("--sign-with"), "{output}");

    let exported = setup.receive("from-file", SECRET, OLD).await;
    let export = setup.run("events export from-file").await;
    std::fs::write(setup.project.path("events.jsonl"), export).expect("write");
    output_of(setup.command("replay --file events.jsonl")).await;
    setup.expect_unchanged(&exported).await;

    let handover = setup.project.read(".hooks/renewal").expect("the file");
    assert!(!handover.contains("whsec_"), "{handover}");

    stop(setup.dev).await;
    assert_eq!(setup.project.read(".hooks/renewal"), None);
}

//! What hooksctl does with erased events, against all four services.

use crate::support::erased_events::{bodies, start};
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::{Launch, Signal};
use hooks_testkit::relay::{ADMIN, Program};

#[tokio::test]
async fn forward_continues_after_erased_events_without_a_warning() {
    let relay = start().await;

    // With `--sign-with`, forward reads missed events from the list and not from the stream.
    let signing = ["--sign-with", "github:env:KEY"];
    for (path, options) in [("/streamed", &[][..]), ("/listed", &signing[..])] {
        let forward = Launch::binary("hooksctl")
            .args([
                "forward",
                "door",
                "--after",
                "1",
                "--to",
                &relay.receiver.url(path),
            ])
            .args(options.iter().copied())
            .envs([
                ("HOOKS_TOKEN", ADMIN),
                ("HOOKS_SERVER", &relay.url(Program::Subscribe)),
            ])
            .env("KEY", "a-secret-of-the-target")
            .start();

        forward.wait_log("  door/4  ", TIMEOUT).await;
        forward.signal(Signal::Int);
        forward.wait_exit(TIMEOUT).await;

        let logs = forward.logs();
        assert!(
            logs.contains("after door/4")
                && !logs.contains("left out")
                && !logs.contains("retention"),
            "{logs}"
        );
        assert_eq!(bodies(&relay, path, 1).await, "4");
    }
}

//! What hooksctl does with erased events, against all four services.

use crate::support::erased_events::{bodies, start};
use hooks_testkit::TIMEOUT;
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Launch;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Program};

#[tokio::test]
async fn replay_rejects_one_erased_event_and_passes_over_it_in_a_range() {
    let relay = start().await;
    relay.add_subscription("door", "shop", &["--ordered"]).await;
    let url = relay.receiver.url("/direct");

    for (target, path) in [
        (["--to", &url], "/direct"),
        (["--subscription", "shop"], "/shop"),
    ] {
        let one = relay
            .try_ctl_with(&[&["replay", "door/2"], &target[..]].concat(), &[])
            .await;
        assert!(
            one.code() == 3 && one.stderr.contains("event door/2 was erased"),
            "{one:?}"
        );

        relay
            .ctl(&[&["replay", "-y", "door/1..4"], &target[..]].concat())
            .await;
        assert_eq!(bodies(&relay, path, 2).await, "1 4");
    }

    let verified = relay
        .try_ctl_on_database(&["admin", "check-bodies", "--source", "door"])
        .await
        .expect_success();
    assert!(
        verified.stdout.contains("2 bodies checked, 0 differ"),
        "{verified:?}"
    );
}

#[tokio::test]
async fn forward_stops_retrying_an_event_when_it_is_erased() {
    let relay = start().await;
    let gate = Gate::closed();
    relay.receiver.respond_in_turn(
        "/app",
        [Script::status(500).after(gate.clone()), Script::status(200)],
    );

    let forward = Launch::binary("hooksctl")
        .args([
            "forward",
            "door",
            "--after",
            "0",
            "--max-attempts",
            "0",
            "--to",
            &relay.receiver.url("/app"),
        ])
        .envs([
            ("HOOKS_TOKEN", ADMIN),
            ("HOOKS_SERVER", &relay.url(Program::Subscribe)),
        ])
        .start();
    relay.receiver.wait_for(1, TIMEOUT).await;

    relay
        .db
        .execute("select erase_events('{door}', '{1}')", &[])
        .await;
    gate.open();

    assert_eq!(bodies(&relay, "/app", 2).await, "1 4");
    forward
        .wait_log("door/1 was erased and is left out", TIMEOUT)
        .await;
}

//! Replays get a renewed signature in the folder of `dev`, and nothing else does
//! (docs/design/verification.md#renewing-signatures).

use crate::support::dev::{START, stop};
use crate::support::managed_sources::{database, stored};
use crate::support::renewal::{DevSetup, OLD, REMARK, SECRET, output_of};
use hooks_testkit::process::Signal;
use hooks_testkit::{TIMEOUT, sign, until};
use sha2::{Digest as _, Sha256};

const OTHER_SECRET: &str = concat!("whsec_", "fedcba9876543210fedcba9876543210");

#[tokio::test]
async fn forward_renews_only_replays_and_follows_changes_of_the_secret() {
    let setup = DevSetup::start(SECRET).await;
    setup.run("sources add managed --verifier stripe").await;
    until(TIMEOUT, "the token to cover the new source", async || {
        let sql = "select from hooks_relay.tokens where 'managed' = any(scopes)";
        let rows = database(&setup.project).await.query(sql, &[]).await;
        !rows.expect("the tokens").is_empty()
    })
    .await;

    for source in ["managed", "from-file"] {
        let forward = setup.command(&format!("forward {source}")).start();
        forward.wait_log("Ctrl-C to stop", TIMEOUT).await;

        let mut events = Vec::new();
        for secret in [SECRET, OTHER_SECRET] {
            std::fs::write(setup.project.path("secret"), secret).expect("write");
            setup
                .run("sources set-secret managed --secret-file secret --now")
                .await;

            let event = setup.receive(source, secret, OLD).await;
            setup.expect_unchanged(&event).await;

            until(TIMEOUT, "a renewed signature", async || {
                setup.replay_to_listeners(&event).await;
                setup.is_newly_signed(&event, secret).await
            })
            .await;
            events.push(event);
        }
        forward.wait_log(REMARK, TIMEOUT).await;

        // Whoever knew the replaced secret may have forged this event.
        setup.replay_to_listeners(&events[0]).await;
        setup.expect_unchanged(&events[0]).await;
    }

    // The console advises `--sign-with` only for results without a new signature.
    let database = database(&setup.project).await;
    until(TIMEOUT, "a report of a renewal", async || {
        let sql = "select bool_and(is_replay) from hooks_relay.forward_results where is_signed";
        let row = database.query_one(sql, &[]).await.expect("the results");
        row.get::<_, Option<bool>>(0) == Some(true)
    })
    .await;
    stop(setup.dev).await;
}

#[tokio::test]
async fn signature_that_does_not_fit_the_body_is_not_renewed() {
    let setup = DevSetup::start(SECRET).await;
    let mut event = setup.receive("stripe", SECRET, OLD).await;

    event.body.make_ascii_uppercase();
    let hash = Sha256::digest(&event.body).to_vec();
    let forge = "update hooks_relay.events set body = $1, body_sha256 = $2 where source = 'stripe'";
    let database = database(&setup.project).await;
    database
        .execute(forge, &[&event.body, &hash])
        .await
        .expect("forged");

    setup.replay(&event, "").await;
    setup.expect_unchanged(&event).await;
    stop(setup.dev).await;
}

#[tokio::test]
async fn events_of_another_relay_are_not_renewed_even_with_the_same_secret() {
    let setup = DevSetup::start(SECRET).await;
    let other = DevSetup::start(OTHER_SECRET).await;
    let variables = [
        ("HOOKS_SERVER", stored(&other.project, "urls", "subscribe")),
        ("HOOKS_TOKEN", stored(&other.project, "tokens", "listener")),
    ];
    let from_other = |command: &str| setup.command(command).envs(variables.clone());

    for (source, secret) in [("stripe", SECRET), ("from-file", OTHER_SECRET)] {
        let forward = from_other(&format!("forward {source}")).start();
        forward.wait_log("Ctrl-C to stop", TIMEOUT).await;
        let event = other.receive(source, secret, OLD).await;
        setup.expect_unchanged(&event).await;

        other.replay_to_listeners(&event).await;
        setup.expect_unchanged(&event).await;

        output_of(from_other(&format!("replay {}", event.name))).await;
        setup.expect_unchanged(&event).await;
    }

    stop(other.dev).await;
    stop(setup.dev).await;
}

/// Its addresses stay in the folder, although any relay may listen there by now.
#[tokio::test]
async fn nothing_is_renewed_after_dev_was_killed() {
    let setup = DevSetup::start(SECRET).await;
    let forward = setup.command("forward stripe").start();
    forward.wait_log("Ctrl-C to stop", TIMEOUT).await;
    let event = setup.receive("stripe", SECRET, OLD).await;
    setup.expect_unchanged(&event).await;

    setup.dev.signal(Signal::Kill);
    setup.dev.wait_exit(TIMEOUT).await;

    setup.replay_to_listeners(&event).await;
    setup.expect_unchanged(&event).await;
}

#[tokio::test]
async fn backfill_skips_an_expired_event_and_the_suggested_replay_renews_it() {
    let setup = DevSetup::start(SECRET).await;
    let expired = setup.receive("stripe", SECRET, 290).await;
    let expires_at = sign::now() + 10;
    until(START, "the signature to expire", async || {
        sign::now() > expires_at
    })
    .await;
    let recent = setup.receive("stripe", SECRET, OLD).await;

    let forward = setup.command("forward stripe --after 0").start();
    setup.expect_unchanged(&recent).await;

    let line = forward.wait_log("hooksctl replay stripe/1", TIMEOUT).await;
    assert!(!line.contains("--sign-with"), "{line}");

    let (_, command) = line.split_once("hooksctl ").expect("a command");
    setup.run(command.trim()).await;
    assert!(setup.is_newly_signed(&expired, SECRET).await);
    stop(setup.dev).await;
}

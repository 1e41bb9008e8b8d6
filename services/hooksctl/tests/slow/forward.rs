//! `forward`: delivery, retries, the cursor, and the messages.

use crate::support::forward::{bodies, forward, interrupt, strict_receiver};
use crate::support::relay::{
    SECRET, TOKEN, age_everything, as_listener, assert_says, cursor_is, store_demo, stream_relay,
};
use hooks_testkit::process::Launch;
use hooks_testkit::receiver::{Certificate, Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, port, until};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

#[tokio::test]
async fn first_run_starts_with_new_events_and_the_next_one_where_it_began() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"1").await;
    store_demo(&relay, "two", b"2").await;
    let args = ["forward", "demo", "--to", &receiver.url("/hook")];

    let first = as_listener(&relay).launch(&args).start();
    first
        .wait_log(
            "starting with new events; 2 earlier ones: --after 0",
            TIMEOUT,
        )
        .await;
    until(TIMEOUT, "the cursor", async || cursor_is(&relay, 2)).await;
    interrupt(first).await;

    store_demo(&relay, "three", b"3").await;
    let _second = as_listener(&relay).launch(&args).start();
    receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(bodies(&receiver), ["3"]);
}

#[tokio::test]
async fn every_target_has_its_own_cursor() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"1").await;
    let forwards_only = async |sequence: &str, path: &str, more: &[&str]| {
        receiver.clear();
        let to = receiver.url(path);
        let forward = as_listener(&relay)
            .launch(&[&["forward", "demo", "--to", &to], more].concat())
            .start();

        // The request alone is not enough: the cursor moves only when `forward` has read the
        // response.
        forward
            .wait_log(&format!("  demo/{sequence}  "), TIMEOUT)
            .await;
        interrupt(forward).await;
        assert_eq!(bodies(&receiver), [sequence], "{path}");
    };

    forwards_only("1", "/a", &["--after", "0"]).await;
    forwards_only("1", "/b", &["--after", "0"]).await;

    store_demo(&relay, "two", b"2").await;
    forwards_only("2", "/a", &[]).await;

    // The cursor of /a does not apply to /b.
    forwards_only("2", "/b", &[]).await;

    forwards_only("2", "/c", &["--after", "1", "--name", "shared"]).await;
    store_demo(&relay, "three", b"3").await;
    forwards_only("3", "/d", &["--name", "shared"]).await;
}

#[tokio::test]
async fn exit_on_error_exits_with_1_after_the_first_failure() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/hook", Script::status(503).body("later"));
    store_demo(&relay, "one", b"1").await;

    let to = receiver.url("/hook");
    let output = as_listener(&relay)
        .run(&[
            "forward",
            "demo",
            "--to",
            &to,
            "--after",
            "0",
            "--exit-on-error",
        ])
        .await;

    assert_says(
        &output,
        1,
        &[
            "demo/1 got status 503",
            "later",
            "The next run continues after demo/0",
        ],
    );
    assert_eq!(receiver.requests().len(), 1);
}

#[tokio::test]
async fn unreachable_target_is_reported_once_and_gets_the_event_later() {
    let relay = stream_relay("").await;
    let free = port::free();
    store_demo(&relay, "one", b"1").await;
    let to = format!("127.0.0.1:{free}/hook?token=hunter2");

    let forward = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &to, "--after", "0"])
        .start();
    forward
        .wait_log(&format!("nothing is listening on port {free}"), TIMEOUT)
        .await;

    let receiver = Receiver::start_on(([127, 0, 0, 1], free).into()).await;
    let request = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(request.target(), "/hook?token=hunter2");

    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 1)).await;
    let logs = interrupt(forward).await;
    assert_eq!(logs.matches("nothing is listening").count(), 1, "{logs}");
    assert!(!logs.contains("hunter2"), "{logs}");
}

#[tokio::test]
async fn long_outage_does_not_use_up_the_retries() {
    let relay = stream_relay("").await;
    let free = port::free();
    store_demo(&relay, "one", b"1").await;
    let to = format!("127.0.0.1:{free}/hook");

    let forward = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &to, "--after", "0"])
        .start();
    forward.wait_log("nothing is listening", TIMEOUT).await;

    // Time itself is the condition here: the outage must outlast the 10 s for retries.
    tokio::time::sleep(Duration::from_secs(10)).await;
    let receiver = Receiver::start_on(([127, 0, 0, 1], free).into()).await;
    let starting = Script::status(500).body("still starting");
    receiver.respond_in_turn("/hook", [starting, Script::status(200)]);

    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 1)).await;
    assert_eq!(bodies(&receiver), ["1", "1"]);
}

#[tokio::test]
async fn event_is_sent_again_after_a_closed_connection() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond_in_turn(
        "/hook",
        [Script::close(), Script::reset(), Script::status(200)],
    );
    store_demo(&relay, "one", b"1").await;

    let forward = forward(&relay, &receiver, &[]);
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 1)).await;

    assert_eq!(bodies(&receiver), ["1", "1", "1"]);
    assert!(interrupt(forward).await.contains("1 delivered."));
}

#[tokio::test]
async fn event_that_crashes_the_application_does_not_hold_back_the_next() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/hook", |request| {
        if request.body == b"poison" {
            Script::close()
        } else {
            Script::status(200)
        }
    });
    store_demo(&relay, "one", b"poison").await;
    store_demo(&relay, "two", b"fine").await;

    let _forward = forward(&relay, &receiver, &[]);
    until(TIMEOUT, "the cursor to pass both", async || {
        cursor_is(&relay, 2)
    })
    .await;

    assert_eq!(bodies(&receiver), ["poison", "poison", "poison", "fine"]);
}

#[tokio::test]
async fn events_wait_for_an_application_that_starts_behind_a_proxy() {
    let relay = stream_relay("").await;
    for n in 1..=5 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }

    // Docker's proxy, and one that speaks HTTP.
    for (while_down, options, attempts, message) in [
        (
            Script::close(),
            &[][..],
            3,
            "will send as soon as it responds",
        ),
        (
            Script::status(502),
            &["--max-attempts", "1"],
            1,
            "the target is down; waiting",
        ),
    ] {
        let receiver = Receiver::start().await;
        receiver.respond("/hook", while_down);

        let forward = forward(&relay, &receiver, options);
        forward.wait_log(message, TIMEOUT).await;
        let requests = receiver.wait_for(attempts + 2, TIMEOUT).await;
        for probe in &requests[attempts..] {
            assert_eq!(probe.method(), "OPTIONS");
            assert_eq!(probe.header("webhook-signature"), None);
        }

        // An application need not know the method of a probe.
        receiver.respond_with("/hook", |request| {
            Script::status(if request.method() == "POST" { 200 } else { 405 })
        });
        forward.wait_log("  demo/5  ", TIMEOUT).await;

        assert_eq!(bodies(&receiver)[attempts..], ["1", "2", "3", "4", "5"]);
        let logs = interrupt(forward).await;
        assert!(logs.contains("5 delivered."), "{logs}");
    }
}

#[tokio::test]
async fn event_that_crashes_an_application_behind_a_proxy_is_still_skipped() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    // After a crash, the application is down until one probe has failed.
    let is_down = AtomicBool::new(false);
    receiver.respond_with("/hook", move |request| {
        if request.body == b"poison" {
            is_down.store(true, Ordering::SeqCst);
        }
        if !is_down.load(Ordering::SeqCst) {
            return Script::status(200);
        }
        if request.method() == "OPTIONS" {
            is_down.store(false, Ordering::SeqCst);
        }
        Script::close()
    });
    store_demo(&relay, "one", b"poison").await;
    store_demo(&relay, "two", b"fine").await;

    let forward = forward(&relay, &receiver, &["--max-attempts", "1"]);
    until(TIMEOUT, "the cursor to pass both", async || {
        cursor_is(&relay, 2)
    })
    .await;

    assert_eq!(bodies(&receiver), ["poison", "poison", "fine", "fine"]);
    let logs = interrupt(forward).await;
    assert!(logs.contains("1 delivered, 1 given up."), "{logs}");
}

#[tokio::test]
async fn large_body_is_fetched_separately() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    let body: Vec<u8> = (0..3_000_000u32).map(|n| (n % 251) as u8).collect();
    store_demo(&relay, "large", &body).await;

    let _forward = forward(&relay, &receiver, &[]);
    let request = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert!(request.body == body, "{} bytes came", request.body.len());

    let output = as_listener(&relay)
        .run(&["events", "show", "demo/1"])
        .await
        .expect_success();
    assert!(
        output.stdout.contains("2.9 MiB") && output.stdout.contains("--body"),
        "{}",
        output.stdout
    );
}

#[tokio::test]
async fn events_show_lists_duplicates() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;
    let show = async || {
        as_listener(&relay)
            .run(&["events", "show", "demo/1"])
            .await
            .expect_success()
            .stdout
    };

    assert!(!show().await.contains("Duplicates"));

    relay
        .db
        .query("select record_duplicate('demo', 1, null)", &[])
        .await;
    let shown = show().await;
    assert!(
        shown.contains("Duplicates     1, received at 20"),
        "{shown}"
    );
}

#[tokio::test]
async fn sign_with_delivers_events_of_any_age() {
    const LOCAL: &str = "whsec_bG9jYWwtc2VjcmV0LWxvY2FsLXNlY3JldA==";
    let relay = stream_relay("").await;
    let receiver = strict_receiver(LOCAL).await;
    let file = relay.config.add_file("local-secret", format!("{LOCAL}\n"));
    for n in 1..=3 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }
    age_everything(&relay).await;
    store_demo(&relay, "id-4", b"4").await;

    let signer = format!("standard-webhooks:@{}", file.display());
    let forward = forward(&relay, &receiver, &["--sign-with", &signer]);
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 4)).await;
    store_demo(&relay, "id-5", b"5").await;
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 5)).await;

    assert_eq!(bodies(&receiver), ["1", "2", "3", "4", "5"]);
    assert!(interrupt(forward).await.contains("5 delivered."));
}

#[tokio::test]
async fn suggested_command_signs_with_only_a_server_and_a_token() {
    const LOCAL: &str = "whsec_bG9jYWwtc2VjcmV0LWxvY2FsLXNlY3JldA==";
    let relay = stream_relay("").await;
    let receiver = strict_receiver(LOCAL).await;
    store_demo(&relay, "one", b"1").await;
    age_everything(&relay).await;
    let to = receiver.url("/hook");
    let suggested =
        format!("replay demo/1 --to {to} --sign-with standard_webhooks:env:WEBHOOK_SECRET");

    // This folder has no hooks.yaml.
    let folder = tempfile::tempdir().expect("a folder");
    for command in [
        format!("forward demo --after 0 --to {to}"),
        format!("replay demo/1 --to {to}"),
    ] {
        let args: Vec<&str> = command.split(' ').collect();
        let process = Launch::binary("hooksctl")
            .args(args)
            .dir(folder.path())
            .home(folder.path())
            .env(
                "HOOKS_SERVER",
                format!("http://{}", relay.address(Program::Subscribe)),
            )
            .env("HOOKS_TOKEN", TOKEN)
            .start();
        process.wait_log(&suggested, TIMEOUT).await;
    }

    let args: Vec<&str> = suggested.split(' ').collect();
    as_listener(&relay)
        .run_with(&args, &[("WEBHOOK_SECRET", LOCAL)])
        .await
        .expect_success();
}

#[tokio::test]
async fn numbers_skipped_by_a_failover_are_not_reported_as_events() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"1").await;
    relay.db.execute("select raise_heads(true)", &[]).await;
    store_demo(&relay, "two", b"2").await;

    let forward = forward(&relay, &receiver, &[]);
    receiver.wait_for(2, TIMEOUT).await;
    let logs = interrupt(forward).await;

    assert!(!logs.contains("left out"), "{logs}");
}

#[tokio::test]
async fn revoked_token_ends_forward_with_an_explanation() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"1").await;
    let forward = forward(&relay, &receiver, &[]);
    receiver.wait_for(1, TIMEOUT).await;

    relay
        .db
        .execute("update tokens set revoked_at = now()", &[])
        .await;
    let status = forward.wait_exit(TIMEOUT).await;

    assert_eq!(status.code(), Some(4), "{}", forward.logs());
    let logs = forward.logs();
    assert!(
        logs.contains("expired or revoked") && !logs.contains(TOKEN) && !logs.contains(SECRET),
        "{logs}"
    );
}

/// A self-signed certificate is rejected unless an option accepts it.
#[tokio::test]
async fn self_signed_certificate_is_accepted_with_an_option() {
    let relay = stream_relay("").await;
    let certificate = Certificate::from_openssl();
    let pem = relay
        .config
        .add_file("target.pem", certificate.pem())
        .display()
        .to_string();
    let other = relay
        .config
        .add_file("other.pem", Certificate::from_openssl().pem())
        .display()
        .to_string();
    let receiver = Receiver::start_tls(certificate).await;
    store_demo(&relay, "one", b"1").await;
    let to = receiver.url("/hook");
    let args = [
        "forward",
        "demo",
        "--to",
        &to,
        "--after",
        "0",
        "--exit-on-error",
    ];

    let output = as_listener(&relay).run(&args).await;
    assert_says(&output, 1, &["TLS", "--cacert FILE", "--insecure"]);

    let output = as_listener(&relay)
        .run(&[&args[..], &["--cacert", &other]].concat())
        .await;
    assert_says(&output, 1, &["TLS"]);
    assert!(receiver.requests().is_empty());

    for trust in [&["--cacert", pem.as_str()][..], &["--insecure"]] {
        receiver.clear();
        as_listener(&relay)
            .run(&[&["replay", "demo/1", "--to", &to], trust].concat())
            .await
            .expect_success();
        let forward = forward(&relay, &receiver, trust);
        let requests = receiver.wait_for(2, TIMEOUT).await;
        assert!(
            requests.iter().all(|request| request.body == b"1"),
            "{trust:?}"
        );
        interrupt(forward).await;
    }
}

#[tokio::test]
async fn event_that_is_interrupted_before_its_response_is_sent_again() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond_in_turn("/hook", [Script::hang(), Script::status(200)]);
    store_demo(&relay, "one", b"1").await;

    let first = forward(&relay, &receiver, &[]);
    receiver.wait_for(1, TIMEOUT).await;
    let logs = interrupt(first).await;
    assert!(
        logs.contains("0 delivered. The next run continues after demo/0."),
        "{logs}"
    );

    let _second = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &receiver.url("/hook")])
        .start();
    receiver.wait_for(2, TIMEOUT).await;
    assert_eq!(bodies(&receiver), ["1", "1"]);
}

#[tokio::test]
async fn event_with_5xx_is_retried_and_then_skipped() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/hook", |request| {
        Script::status(if request.body == b"poison" { 500 } else { 200 })
    });
    store_demo(&relay, "one", b"poison").await;
    store_demo(&relay, "two", b"fine").await;

    let forward = forward(&relay, &receiver, &["--max-attempts", "2"]);
    until(TIMEOUT, "the cursor to pass both", async || {
        cursor_is(&relay, 2)
    })
    .await;

    assert_eq!(bodies(&receiver), ["poison", "poison", "fine"]);

    forward.wait_log("given up after 2 attempts", TIMEOUT).await;
    forward
        .wait_log("hooksctl replay demo/1 --to", TIMEOUT)
        .await;
}

#[tokio::test]
async fn replayed_event_is_sent_once() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"1").await;
    let forward = forward(&relay, &receiver, &[]);
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 1)).await;

    receiver.respond("/hook", Script::status(500));
    let replay =
        "with head as (update replay_head set last_number = last_number + 1 returning last_number)
        insert into replay_requests (number, source, sequence, received_at)
        select last_number, source, sequence, received_at from events, head";
    relay.db.execute(replay, &[]).await;
    relay.db.execute("notify hooks, '!replay'", &[]).await;
    forward
        .wait_log("hooksctl replay demo/1 --to", TIMEOUT)
        .await;

    // A retry would come before the next event.
    receiver.respond("/hook", Script::status(200));
    store_demo(&relay, "two", b"2").await;
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 2)).await;
    assert_eq!(bodies(&receiver), ["1", "1", "2"]);
}

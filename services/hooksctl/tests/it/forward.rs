//! `forward`: delivery, retries, the cursor, and the messages.

use crate::support::forward::{bodies, forward, interrupt, strict_receiver};
use crate::support::relay::{SECRET, as_listener, cursor_is, store_demo, stream_relay};
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test]
async fn events_arrive_with_their_headers_and_the_next_run_continues() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_demo(&relay, "one", b"{\"n\":1}").await;

    let first_run = as_listener(&relay)
        .launch(&[
            "forward",
            "demo",
            "--to",
            &receiver.url("/hook?x=1"),
            "--after",
            "0",
        ])
        .start();
    let first = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(first.method(), "POST");
    assert_eq!(first.target(), "/hook?x=1");
    assert_eq!(first.body.as_slice(), &b"{\"n\":1}"[..]);
    assert_eq!(first.header("x-hooks-source"), Some("demo"));
    assert_eq!(first.header("x-hooks-sequence"), Some("1"));
    assert_eq!(first.header("x-hooks-provider-id"), Some("one"));
    assert_eq!(first.header("webhook-id"), Some("one"));

    first_run.wait_log("1 event behind", TIMEOUT).await;

    // An event that arrives while `forward` runs.
    store_demo(&relay, "two", b"2").await;
    receiver.wait_for(2, TIMEOUT).await;
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 2)).await;
    let logs = interrupt(first_run).await;
    assert!(
        logs.contains("2 delivered. The next run continues after demo/2."),
        "{logs}"
    );

    // An event that arrives in between. The next run continues after the last one.
    store_demo(&relay, "three", b"3").await;
    let _again = as_listener(&relay)
        .launch(&["forward", "demo", "--to", &receiver.url("/hook?x=1")])
        .start();
    receiver.wait_for(3, TIMEOUT).await;
    assert_eq!(bodies(&receiver), ["{\"n\":1}", "2", "3"]);
}

#[tokio::test]
async fn rejected_events_do_not_hold_back_the_next() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    let scripts = [
        Script::status(400).body("Message timestamp too old\nmore"),
        Script::redirect("/elsewhere"),
        Script::hang(),
        Script::status(204),
    ];
    receiver.respond_in_turn("/hook", scripts);
    for n in 1..=4 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }

    let forward = forward(&relay, &receiver, &["--json", "--attempt-timeout", "4s"]);
    until(TIMEOUT, "the cursor to pass all", async || {
        cursor_is(&relay, 4)
    })
    .await;
    let logs = interrupt(forward).await;

    assert_eq!(bodies(&receiver), ["1", "2", "3", "4"]);

    let lines: Vec<serde_json::Value> = logs
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
        .collect();
    let statuses: Vec<_> = lines.iter().map(|line| line["status"].as_u64()).collect();
    assert_eq!(statuses, [Some(400), Some(302), None, Some(204)]);

    let outcomes: Vec<_> = lines
        .iter()
        .filter_map(|line| line["outcome"].as_str())
        .collect();
    assert_eq!(outcomes, ["given_up", "given_up", "given_up", "delivered"]);
    assert_eq!(lines[0]["error"], "Message timestamp too old");
    assert!(
        lines[1]["error"]
            .as_str()
            .is_some_and(|text| text.contains("/elsewhere")),
        "{}",
        lines[1]
    );
    for n in 1..=3 {
        assert!(
            logs.contains(&format!(
                "hooksctl replay demo/{n} --to {}",
                receiver.url("/hook")
            )),
            "{logs}"
        );
    }
    assert!(
        logs.contains("1 delivered, 3 given up. The next run continues after demo/4."),
        "{logs}"
    );
}

#[tokio::test]
async fn suggested_command_delivers_skipped_events_to_a_strict_receiver() {
    let relay = stream_relay("").await;
    let receiver = strict_receiver(SECRET).await;
    for n in 1..=5 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }

    // One in between is still fresh.
    let age = "update events set provider_timestamp = now() - interval '1 day'
        where sequence in (1, 2, 4)";
    relay.db.execute(age, &[]).await;

    let forward = forward(&relay, &receiver, &[]);
    let line = forward.wait_log("hooksctl replay", TIMEOUT).await;
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 5)).await;
    interrupt(forward).await;
    assert_eq!(bodies(&receiver), ["3", "5"]);

    let command = &line[line.find("hooksctl").expect("a command")..];
    assert!(
        command.starts_with("hooksctl replay demo/1..2,4 --to http://"),
        "{command}"
    );

    let words: Vec<&str> = command.split(' ').skip(1).chain(["--yes"]).collect();
    as_listener(&relay).run(&words).await.expect_success();
    assert_eq!(bodies(&receiver), ["3", "5", "1", "2", "4"]);
}

#[tokio::test]
async fn events_deleted_by_retention_are_reported() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    for n in 1..=6 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }
    relay
        .db
        .execute("delete from events where sequence between 3 and 5", &[])
        .await;
    let file = relay.config.add_file("local-secret", SECRET);
    let signer = format!("standard-webhooks:@{}", file.display());

    for (runs, signed) in [(1, &[][..]), (2, &["--sign-with", &signer])] {
        let to = receiver.url("/hook");
        let args = [&["forward", "demo", "--to", &to, "--after", "2"], signed].concat();
        let forward = as_listener(&relay).launch(&args).start();
        forward
            .wait_log(
                "retention deleted 3 events before they were delivered: demo/3..5",
                TIMEOUT,
            )
            .await;
        assert_eq!(receiver.wait_for(runs, TIMEOUT).await[runs - 1].body, b"6");

        until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 6)).await;
        assert!(!interrupt(forward).await.contains("left out"));
    }

    let tail = as_listener(&relay)
        .run(&["tail", "demo", "--after", "2", "-n", "1"])
        .await
        .expect_success();
    assert!(
        tail.stderr
            .contains("retention deleted 3 events in between: demo/3..5"),
        "{}",
        tail.stderr
    );
}

#[tokio::test]
async fn forward_reconnects_after_a_server_restart() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    let address = relay.address(Program::Subscribe);
    let forward = forward(&relay, &receiver, &[]);
    forward.wait_log("waiting for events", TIMEOUT).await;

    relay.subscribe().signal(Signal::Kill);
    relay.subscribe().wait_exit(TIMEOUT).await;
    forward.wait_log("reconnecting", TIMEOUT).await;

    store_demo(&relay, "one", b"1").await;
    let (name, value) = relay.db.env_for("subscribe");
    let _again = hooks_testkit::process::Launch::binary("hooks-subscribe")
        .args([
            "--listen",
            &address.to_string(),
            "--admin-listen",
            "127.0.0.1:0",
        ])
        .config(relay.config.path())
        .env(name, value)
        .start_ready(TIMEOUT)
        .await;

    receiver.wait_for(1, TIMEOUT).await;
    forward.wait_log("connected again", TIMEOUT).await;
    assert_eq!(
        forward.logs().matches("reconnecting").count(),
        1,
        "{}",
        forward.logs()
    );
}

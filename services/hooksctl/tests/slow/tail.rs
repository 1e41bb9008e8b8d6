//! `tail` and `events`: reading events.

use crate::support::relay::{
    SECRET, age_everything, as_listener, assert_says, store_demo, store_in, stream_relay,
};
use crate::support::tail::parse_lines;
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Signal;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::relay::Program;
use serde_json::Value;
use time::{Duration, OffsetDateTime};

fn stale_event() -> NewEvent<'static> {
    NewEvent {
        signed_at: Some(OffsetDateTime::now_utc() - Duration::DAY),
        event_type: Some("größe"),
        ..NewEvent::of("demo")
    }
}

fn sequences(output: &str) -> Vec<i64> {
    let sequence = |event: &Value| event["sequence"].as_i64().expect("a number");
    parse_lines(output).iter().map(sequence).collect()
}

#[tokio::test]
async fn after_starts_with_the_next_event_even_if_it_is_stale() {
    let relay = stream_relay("").await;
    relay.db.append_copies(&stale_event(), 350).await;
    store_demo(&relay, "fresh", b"{}").await;

    for (limit, expected) in [("5", 101..=105), ("251", 101..=351)] {
        for filter in [&[][..], &["--where", r#"{"method": "POST"}"#]] {
            let tail = ["tail", "demo", "--after", "100", "--limit", limit, "--json"];
            let tail = [&tail, filter].concat();
            let output = as_listener(&relay).run(&tail).await.expect_success();

            assert_eq!(sequences(&output.stdout), Vec::from_iter(expected.clone()));
        }
    }
}

#[tokio::test]
async fn stale_events_keep_their_place_across_a_reconnect() {
    let relay = stream_relay("").await;
    let proxy = Proxy::to(relay.address(Program::Subscribe)).await;
    store_demo(&relay, "one", b"{}").await;
    let tail = as_listener(&relay)
        .launch(&["tail", "demo", "--limit", "6", "--json"])
        .env("HOOKS_SERVER", format!("http://{}", proxy.addr()))
        .start();
    tail.wait_log("\"sequence\":1", TIMEOUT).await;

    // Event 2 arrives while tail is away, and 3 and 4 while its new stream is being requested.
    proxy.refuse().await;
    proxy.cut().await;
    tail.wait_log("reconnecting", TIMEOUT).await;
    relay.db.append(&stale_event()).await;

    let gate = Gate::closed();
    let opens_stream = At::bytes(|bytes| bytes.starts_with(b"GET /subscribe/demo?"));
    let paused = proxy.pause_when(opens_stream, gate.clone());
    proxy.pass().await;
    paused.wait(TIMEOUT).await;
    relay.db.append(&stale_event()).await;
    store_demo(&relay, "four", b"{}").await;
    gate.open();

    tail.wait_log("\"sequence\":4", TIMEOUT).await;
    relay.db.append(&stale_event()).await;
    store_demo(&relay, "six", b"{}").await;

    assert!(tail.wait_exit(TIMEOUT).await.success(), "{}", tail.logs());
    let output = tail.stdout();
    assert_eq!(sequences(&output), [1, 2, 3, 4, 5, 6]);

    // Event 3 was fetched and event 5 was streamed, but a program can't tell.
    let events = parse_lines(&output);
    let members =
        |event: &Value| Vec::from_iter(event.as_object().expect("an event").keys().cloned());
    assert_eq!(members(&events[2]), members(&events[4]));
    assert!(output.is_ascii(), "{output}");
}

#[tokio::test]
async fn cursor_beyond_the_newest_event_is_reported_and_kept() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"{}").await;
    let tail = as_listener(&relay)
        .launch(&["tail", "demo", "--after", "2", "--limit", "1", "--json"])
        .start();
    tail.wait_log("ahead of the newest event", TIMEOUT).await;

    store_demo(&relay, "two", b"{}").await;
    store_demo(&relay, "three", b"{}").await;

    assert!(tail.wait_exit(TIMEOUT).await.success(), "{}", tail.logs());
    assert_eq!(sequences(&tail.stdout()), [3]);
}

#[tokio::test]
async fn numbers_that_a_restore_has_skipped_are_not_reported_as_deleted() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"{}").await;
    let raised = relay
        .try_ctl_on_database(&["admin", "after-restore", "--real"])
        .await;
    raised.expect_success();
    let next = store_demo(&relay, "two", b"{}").await;
    assert!(next > 1_000_000, "{next}");

    let tail = ["tail", "demo", "--after", "1", "--limit", "1", "--json"];
    let output = as_listener(&relay).run(&tail).await.expect_success();

    assert_eq!(sequences(&output.stdout), [next]);
    assert!(!output.stderr.contains("deleted"), "{}", output.stderr);
}

#[tokio::test]
async fn latest_shows_only_new_events_and_the_default_shows_stale_ones() {
    let relay = stream_relay("").await;
    store_demo(&relay, "old", b"old").await;
    age_everything(&relay).await;

    let latest = as_listener(&relay)
        .launch(&["tail", "demo", "--after", "latest", "--json"])
        .start();
    let all = as_listener(&relay).launch(&["tail", "demo"]).start();
    all.wait_log("demo/1", TIMEOUT).await;
    hooks_testkit::until(TIMEOUT, "both to listen", async || {
        let row = relay
            .db
            .query_one("select count(*) from listeners where source = 'demo'", &[])
            .await;
        row.get::<_, i64>(0) == 2
    })
    .await;

    store_demo(&relay, "new", b"new").await;
    latest.wait_log("\"sequence\":2", TIMEOUT).await;
    all.wait_log("demo/2", TIMEOUT).await;

    for (tail, lines) in [(latest, 1), (all, 2)] {
        tail.signal(Signal::Int);
        assert_eq!(tail.wait_exit(TIMEOUT).await.code(), Some(130));
        assert_eq!(tail.stdout().lines().count(), lines, "{}", tail.stdout());
    }
}

#[tokio::test]
async fn several_sources_are_followed_at_the_same_time() {
    let stripe = format!("  stripe:\n    verifier: standard_webhooks\n    secret: {SECRET}\n");
    let relay = stream_relay(&stripe).await;
    store_demo(&relay, "one", b"1").await;
    store_in(&relay, "stripe", "two", b"2").await;

    for sources in [&["stripe", "demo"][..], &["--all"]] {
        let tail = as_listener(&relay)
            .run(&[&["tail", "-n", "2"], sources].concat())
            .await
            .expect_success();
        let mut lines: Vec<&str> = tail
            .stdout
            .lines()
            .filter_map(|line| line.split_whitespace().nth(1))
            .collect();
        lines.sort_unstable();
        assert_eq!(lines, ["demo/1", "stripe/1"]);
        assert!(
            tail.stderr
                .contains("last event: demo/1\nlast event: stripe/1"),
            "{}",
            tail.stderr
        );
    }

    // Live events, whichever source they are from.
    let began = std::time::SystemTime::now();
    let tail = as_listener(&relay)
        .launch(&["tail", "demo", "stripe", "--after", "latest"])
        .start();
    hooks_testkit::until(TIMEOUT, "both to be followed", async || {
        let row = relay
            .db
            .query_one(
                "select count(*) from listeners where since >= $1",
                &[&began],
            )
            .await;
        row.get::<_, i64>(0) == 2
    })
    .await;

    for (source, id) in [("stripe", "three"), ("demo", "four"), ("stripe", "five")] {
        let sequence = store_in(&relay, source, id, b"{}").await;
        tail.wait_log(&format!("{source}/{sequence}"), TIMEOUT)
            .await;
    }

    let missing = as_listener(&relay).run(&["tail", "demo", "nosuch"]).await;
    assert_says(&missing, 3, &["nosuch"]);
    assert_says(&as_listener(&relay).run(&["tail"]).await, 2, &["SOURCE"]);

    let output = as_listener(&relay)
        .run(&["tail", "demo", "stripe", "--after", "5"])
        .await;
    assert_says(&output, 2, &["works with one source"]);
}

#[tokio::test]
async fn closed_pipe_ends_tail_quietly() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;

    let exe = hooks_testkit::process::binary("hooksctl");
    let output = tokio::task::spawn_blocking({
        let env = as_listener(&relay).env();
        move || {
            std::process::Command::new("sh")
                .args(["-c", "\"$0\" tail demo | head -n 1"])
                .arg(exe)
                .env_clear()
                .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
                .envs(env)
                .output()
                .expect("run sh")
        }
    });

    // `head` closes the pipe after the first line, and the second event finds it closed.
    hooks_testkit::until(TIMEOUT, "tail to listen", async || {
        let row = relay
            .db
            .query_one("select count(*) from listeners", &[])
            .await;
        row.get::<_, i64>(0) == 1
    })
    .await;
    store_demo(&relay, "two", b"2").await;
    let output = tokio::time::timeout(TIMEOUT, output)
        .await
        .expect("it ends")
        .expect("it ran");

    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        !stderr.contains("panicked") && !stderr.contains("Broken pipe"),
        "{stderr}"
    );
}

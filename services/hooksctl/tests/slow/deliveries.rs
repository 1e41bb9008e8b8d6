//! `deliveries`, and `replay` by the relay.

use crate::support::relay::{
    add_subscription, as_admin, as_listener, assert_says, push_relay, show_delivery, store_demo,
    wait_for_deliveries, whole_relay, yaml,
};
use hooks_push_api::Debounce;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use serde_json::json;

#[tokio::test]
async fn quick_start_shows_the_refused_connection_however_late_the_worker_is() {
    let builder = Relay::builder(&yaml("")).with_admin();
    let mut relay = builder.start(&[Program::Ingest, Program::Inspector]).await;
    let list = ["deliveries", "list"];
    assert_says(
        &relay.ctl(&list).await,
        0,
        &["no subscription", "subscriptions add"],
    );

    let nobody = format!("http://localhost:{}/webhooks", port::free());
    add_subscription(&relay, "first-app", &nobody, &[]).await;
    store_demo(&relay, "first", b"{}").await;

    let early = relay.ctl(&list).await;
    assert_says(&early, 0, &["events are waiting", "deliveries list --wait"]);
    assert!(!early.stderr.contains("subscriptions add"), "{early:?}");
    let shown = relay.ctl(&["deliveries", "show", "demo/1"]).await;
    assert!(shown.stdout.contains("has taken it yet"), "{shown:?}");

    let typo = ["deliveries", "list", "--wait", "--source=dmeo"];
    assert_says(&as_admin(&relay).run(&typo).await, 3, &["dmeo"]);

    let waiting = as_admin(&relay).launch(&list).arg("--wait").start();
    waiting.wait_log("Waiting until", TIMEOUT).await;
    relay.start(&[Program::PushWorker]).await;

    assert!(waiting.wait_exit(TIMEOUT).await.success());
    let table = waiting.stdout();
    assert!(
        table.contains("refused") && table.contains("next "),
        "{table}"
    );
}

#[tokio::test]
async fn replaced_and_waiting_deliveries_are_explained_and_can_be_sent() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(200));
    add_subscription(&relay, "a", &receiver.url("/a"), &["--debounce", "1h"]).await;
    store_demo(&relay, "id-1", b"{}").await;
    wait_for_deliveries(&relay, "a", "pending", 1, 0).await;
    store_demo(&relay, "id-2", b"{}").await;
    wait_for_deliveries(&relay, "a", "cancelled", 1, 0).await;

    let run = async |command: &str| {
        let arguments: Vec<_> = command.split(' ').collect();
        as_admin(&relay).run(&arguments).await
    };
    for (command, says) in [
        ("deliveries list", "Replaced by demo/2"),
        ("deliveries list", "Waiting for newer events"),
        ("deliveries show demo/1", "Replaced by demo/2"),
        ("deliveries show demo/1", "show demo/2 --subscription a"),
        ("deliveries show demo/2", "unless a newer event replaces it"),
        ("events list --subscription a", "Replaced by demo/2"),
    ] {
        let text = run(command).await.expect_success().stdout;
        assert!(text.contains(says), "{command}: {text}");
    }

    for list in ["deliveries list", "deliveries list -s a", "events list"] {
        let command = format!("{list} --state=replaced --json");
        let output = run(&command).await.expect_success();
        let only: serde_json::Value = serde_json::from_str(&output.stdout).expect("one object");
        assert_eq!(only["sequence"], 1, "{command}");
    }

    let event = as_listener(&relay).run(&["events", "show", "demo/1"]).await;
    assert!(
        event.stdout.contains("Replaced by demo/2 for a"),
        "{event:?}"
    );

    let output = run("deliveries retry --all --yes").await;
    assert_says(&output, 3, &["no matching delivery"]);

    let replay = "replay demo/1 --subscription a";
    let output = run("deliveries retry demo/1").await;
    assert_says(&output, 4, &["replaced by demo/2", replay]);
    assert_says(&output, 4, &[Debounce::RESEND_WARNING]);

    run(replay).await.expect_success();
    wait_for_deliveries(&relay, "a", "delivered", 1, 1).await;

    run("deliveries retry demo/2").await.expect_success();
    wait_for_deliveries(&relay, "a", "delivered", 2, 1).await;
}

#[tokio::test]
async fn sending_a_failed_delivery_again_warns_only_with_debounce() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(500));
    let url = receiver.url("/a");
    let options = ["--retry", "none", "--debounce", "1s"];
    add_subscription(&relay, "latest", &url, &options).await;
    add_subscription(&relay, "plain", &url, &["--retry", "none"]).await;
    store_demo(&relay, "id-1", b"{}").await;

    for (name, warns) in [("latest", true), ("plain", false)] {
        wait_for_deliveries(&relay, name, "failed", 1, 1).await;

        for (command, warning) in [
            ("deliveries show demo/1", Debounce::RESEND_WARNING),
            ("deliveries retry --dry-run", Debounce::BULK_RETRY_NOTE),
            ("replay demo/1 --dry-run", Debounce::RESEND_WARNING),
            ("deliveries retry demo/1", Debounce::RESEND_WARNING),
        ] {
            let mut arguments: Vec<_> = command.split(' ').collect();
            arguments.extend(["--subscription", name]);
            let output = as_admin(&relay).run(&arguments).await;

            let text = format!("{}{}", output.stdout, output.stderr);
            let has_warning = text.contains(warning);
            assert_eq!(has_warning, warns, "{command}: {text}");
        }
    }
}

#[tokio::test]
async fn redirect_names_its_target_and_can_count_as_success() {
    let relay = push_relay("  retry: {schedule: [1h]}\n").await;
    let receiver = Receiver::start().await;
    receiver.respond(
        "/exec",
        Script::redirect(receiver.url("/echo?user_content_key=s3cret")),
    );
    add_subscription(&relay, "a", &receiver.url("/exec"), &[]).await;

    store_demo(&relay, "id-1", b"{}").await;
    let pending = wait_for_deliveries(&relay, "a", "pending", 1, 1).await;
    let explanation = show_delivery(&relay, &pending[0]).await;
    assert!(
        explanation.contains(&format!("redirects to {} ", receiver.url("")))
            && !explanation.contains("/echo"),
        "{explanation}"
    );

    let test = as_admin(&relay)
        .run(&["subscriptions", "test", "a"])
        .await
        .stdout;
    assert!(
        test.contains(&receiver.url("/echo")) && test.contains("exempt the webhook's path"),
        "{test}"
    );
    assert!(!test.contains("s3cret"), "{test}");

    as_admin(&relay)
        .run(&[
            "subscriptions",
            "update",
            "a",
            "--success-statuses",
            "302,409",
        ])
        .await
        .expect_success();
    assert!(
        as_admin(&relay)
            .run(&["subscriptions", "show", "a"])
            .await
            .stdout
            .contains("2xx, 302, 409")
    );

    as_admin(&relay)
        .run(&["subscriptions", "test", "a"])
        .await
        .expect_success();

    as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1"])
        .await
        .expect_success();
    wait_for_deliveries(&relay, "a", "delivered", 1, 2).await;
    assert!(receiver.requests_to("/echo").is_empty());

    as_admin(&relay)
        .run(&["subscriptions", "update", "a", "--unset=success_statuses"])
        .await
        .expect_success();
    assert_eq!(
        as_admin(&relay).json(&["subscriptions", "show", "a"]).await[0]["success_statuses"],
        json!([])
    );
}

#[tokio::test]
async fn events_are_listed_by_subscription_and_state_in_both_orders() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(500));
    add_subscription(&relay, "a", &receiver.url("/a"), &["--retry", "none"]).await;
    for n in 1..=2 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }
    wait_for_deliveries(&relay, "a", "failed", 2, 1).await;

    for (command, code, parts) in [
        ("events list demo --asc -n 1", 0, ["demo/1", "Given up: a"]),
        (
            "events list -s a --state undelivered -n 1",
            0,
            ["demo/2", "Given up: a"],
        ),
        ("events list -s a --asc -n 1", 0, ["demo/1", "Given up: a"]),
        (
            "events list demo --state cancelled",
            0,
            ["No events", "these options"],
        ),
        ("subscriptions test a", 1, ["500", "The body of a test"]),
    ] {
        let args: Vec<&str> = command.split(' ').collect();
        let output = relay.try_ctl_with(&args, &[]).await;

        assert_eq!(output.code(), code, "{output:?}");
        let text = output.stdout + &output.stderr;
        assert!(
            parts.iter().all(|part| text.contains(part)),
            "{command}: {text}"
        );
    }
}

#[tokio::test]
async fn change_of_the_order_warns_first_and_does_not_stop_a_script() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(500));
    add_subscription(&relay, "a", &receiver.url("/a"), &["--retry", "1h"]).await;
    store_demo(&relay, "id-1", br#"{"customer": 1}"#).await;
    wait_for_deliveries(&relay, "a", "pending", 1, 1).await;

    let update = [
        "subscriptions",
        "update",
        "a",
        "--ordering-key",
        "customer",
        "--name",
        "b",
    ];
    let output = as_admin(&relay).run(&update).await;

    // The old name shows that the warning precedes the change.
    assert_says(&output, 0, &["warning: a: newer events can overtake"]);
    assert_eq!(output.stderr.matches("overtake").count(), 1);
    let has_key = "select ordering_key is not null from subscriptions where name = 'b'";
    relay.db.wait_for(has_key, "true").await;
}

#[tokio::test]
async fn bulk_retry_with_debounce_ends_the_problem_and_sends_nothing_old() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    let options = ["--retry", "none", "--debounce", "1s"];
    for name in ["text", "json"] {
        add_subscription(&relay, name, &receiver.url("/a"), &options).await;
    }
    for (status, state) in [(500, "failed"), (200, "delivered")] {
        receiver.respond("/a", Script::status(status));
        store_demo(&relay, &format!("id-{status}"), b"{}").await;
        for name in ["text", "json"] {
            wait_for_deliveries(&relay, name, state, 1, 1).await;
        }
    }
    let has_problem = async || {
        let report = as_admin(&relay).run(&["doctor", "--json"]).await;
        report.stdout.contains("1 delivery was given up.")
    };
    assert!(has_problem().await);
    receiver.clear();

    let retry = |name: &'static str| ["deliveries", "retry", "--subscription", name, "--yes"];
    let output = as_admin(&relay).run(&retry("text")).await;
    assert_says(&output, 0, &["0 deliveries", "Marked 1 as replaced"]);
    let result = as_admin(&relay).json(&retry("json")).await;
    assert_eq!(result[0]["count"], 0);
    assert_eq!(result[0]["replaced"], 1);

    assert!(!has_problem().await);
    let replaced = wait_for_deliveries(&relay, "text", "cancelled", 1, 1).await;
    let explanation = show_delivery(&relay, &replaced[0]).await;
    assert!(explanation.contains("Replaced by demo/2"), "{explanation}");
    assert!(receiver.requests().is_empty());
}

#[tokio::test]
async fn named_deliveries_are_retried_together_and_cancelled_newest_first() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/a"), &["--retry", "1h"]).await;
    receiver.respond("/a", Script::status(400));
    for n in 1..=3 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }

    wait_for_deliveries(&relay, "a", "pending", 3, 1).await;
    let names = ["demo/2", "demo/3", "demo/1"];

    // The command stops waiting when most have failed, so it may not see the third attempt.
    let retry = [&["deliveries", "retry", "--yes"][..], &names].concat();
    let output = as_admin(&relay).run(&retry).await;
    assert_says(&output, 1, &["3 deliveries: 0 delivered"]);
    wait_for_deliveries(&relay, "a", "pending", 3, 2).await;

    let cancel = [&["deliveries", "cancel"][..], &names].concat();
    as_admin(&relay).run(&cancel).await.expect_success();
    let audited = "select string_agg(sequence::text, ' ' order by audit.id)
        from audit join deliveries on deliveries.id = audit.subject";
    relay.db.wait_for(audited, "3 2 1").await;
}

#[tokio::test]
async fn status_fails_until_the_failed_deliveries_are_cancelled() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(500));
    add_subscription(&relay, "a", &receiver.url("/a"), &["--retry", "none"]).await;
    for n in 1..=3 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }
    wait_for_deliveries(&relay, "a", "failed", 3, 1).await;

    let output = as_admin(&relay).run(&["status"]).await;
    assert_says(&output, 1, &[]);
    assert!(
        output.stdout.contains("hooksctl subscriptions show a"),
        "{output:?}"
    );
    let output = as_admin(&relay).run(&["subscriptions", "show", "a"]).await;
    assert!(output.stdout.contains("Next step"), "{}", output.stdout);

    as_admin(&relay)
        .run(&["deliveries", "cancel", "demo/1"])
        .await
        .expect_success();
    let output = as_admin(&relay)
        .run(&[
            "deliveries",
            "cancel",
            "-s",
            "a",
            "--state",
            "given-up",
            "-y",
        ])
        .await;
    assert_says(&output, 0, &["cancelled 2"]);

    let output = as_admin(&relay).run(&["status"]).await.expect_success();
    assert!(
        output.stdout.contains("Nothing needs attention."),
        "{}",
        output.stdout
    );
}

#[tokio::test]
async fn state_selects_by_the_words_that_lists_print() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/down", Script::status(500));
    let down = receiver.url("/down");
    add_subscription(&relay, "once", &down, &["--retry=none", "--where=n=1"]).await;
    add_subscription(&relay, "queue", &down, &["--retry=1h", "--ordering-key=k"]).await;
    store_demo(&relay, "one", br#"{"k": 1, "n": 1}"#).await;
    store_demo(&relay, "two", br#"{"k": 1, "n": 2}"#).await;
    wait_for_deliveries(&relay, "once", "failed", 1, 1).await;
    wait_for_deliveries(&relay, "queue", "pending", 1, 1).await;
    wait_for_deliveries(&relay, "queue", "pending", 2, 0).await;
    let admin = as_admin(&relay);

    for (state, deliveries, events) in [
        ("waiting", 1, vec![2]),
        ("retrying", 1, vec![1]),
        ("given-up", 1, vec![1]),
        ("backlog", 2, vec![2, 1]),
        ("failures", 2, vec![1]),
        ("delivered", 0, vec![]),
    ] {
        let listed = admin.json(&["deliveries", "list", "--state", state]).await;
        assert_eq!(listed.len(), deliveries, "{state}: {listed:?}");

        let listed = admin
            .json(&["events", "list", "demo", "--state", state])
            .await;
        let sequences: Vec<_> = listed.iter().map(|event| &event["sequence"]).collect();
        assert_eq!(json!(sequences), json!(events), "{state}");
    }

    let retry = ["deliveries", "retry", "--state=failures", "--dry-run"];
    let plan = admin.run(&retry).await.expect_success().stdout;
    assert!(plan.starts_with("1 retrying and 1 given up"), "{plan}");

    let cancel = [
        "deliveries",
        "cancel",
        "-s",
        "queue",
        "--state=waiting",
        "-y",
    ];
    assert_eq!(admin.json(&cancel).await[0]["cancelled"], 1);
    let left = admin.json(&["deliveries", "list", "--state=backlog"]).await;
    assert_eq!((left.len(), &left[0]["sequence"]), (1, &json!(1)));

    // It meant only "given up", and would now look like "failing".
    let output = admin.run(&["deliveries", "list", "--state=failed"]).await;
    assert_says(&output, 2, &["invalid value", "failures"]);
}

#[tokio::test]
async fn event_is_called_deleted_only_if_the_inspector_has_none() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    store_demo(&relay, "one", b"{}").await;
    let id = &wait_for_deliveries(&relay, "a", "delivered", 1, 1).await[0];

    // The receiver plays an inspector that has the delivery, but not its event.
    let path = format!("/api/deliveries/{id}");
    let delivery = relay.get(ADMIN, &path).await.text();
    receiver.respond(&path, Script::status(200).body(delivery));

    for (status, expected) in [(404, "deleted, received"), (500, "type unknown, received")] {
        receiver.respond("/api/events/demo/1", Script::status(status));
        let output = as_admin(&relay)
            .run_with(
                &["deliveries", "show", id],
                &[("HOOKS_INSPECTOR", &receiver.url(""))],
            )
            .await;
        assert!(output.stdout.contains(expected), "{output:?}");
    }
}

#[tokio::test]
async fn pending_deliveries_are_cancelled_and_a_pause_is_explained() {
    let relay = push_relay("  retry: {schedule: [1h]}\n").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(503).header("Retry-After", "7200"));
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    for n in 1..=3 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }

    let pending = wait_for_deliveries(&relay, "a", "pending", 3, 1).await;
    let explanation = show_delivery(&relay, &pending[0]).await;
    assert!(
        explanation.contains("Retry-After")
            && explanation.contains("responded with 503 Service Unavailable"),
        "{explanation}"
    );

    as_admin(&relay)
        .run(&["subscriptions", "pause", "a", "-r", "too loud"])
        .await
        .expect_success();
    let explanation = show_delivery(&relay, &pending[0]).await;
    for part in [
        "The subscription is paused by the API token",
        "too loud",
        "hooksctl subscriptions resume a",
    ] {
        assert!(explanation.contains(part), "no {part:?} in {explanation}");
    }

    let output = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1"])
        .await;
    assert_says(&output, 4, &["paused"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "demo/3"])
        .await;
    assert_says(&output, 0, &["cancelled dlv_"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", &pending[0]])
        .await;
    assert_says(
        &output,
        4,
        &["only one that is waiting, retrying or given up"],
    );

    let output = as_admin(&relay)
        .run(&[
            "deliveries",
            "cancel",
            "-s",
            "a",
            "--state",
            "given-up",
            "--dry-run",
        ])
        .await
        .expect_success();
    assert_eq!(output.stdout.trim(), "0 deliveries given up");

    let plan = as_admin(&relay)
        .json(&["deliveries", "cancel", "-s", "a", "--dry-run"])
        .await
        .remove(0);
    assert_eq!(plan["count"], 2);

    let later = as_admin(&relay)
        .json(&[
            "deliveries",
            "cancel",
            "-s",
            "a",
            "--until",
            "1h",
            "--dry-run",
        ])
        .await
        .remove(0);
    assert_eq!(later["count"], 0);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "-s", "a"])
        .await;
    assert_says(&output, 2, &["2 deliveries in the backlog", "--yes"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "-s", "a", "-y"])
        .await;
    assert_says(&output, 0, &["cancelled 2"]);

    let list = as_admin(&relay)
        .run(&["deliveries", "list", "--state", "cancelled", "-n", "2"])
        .await
        .expect_success();
    assert_eq!(
        list.stdout.matches("Cancelled").count(),
        2,
        "{}",
        list.stdout
    );
    assert!(list.stderr.contains("There are more"), "{}", list.stderr);
}

#[tokio::test]
async fn relay_replays_events_to_listeners_and_subscriptions() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    store_demo(&relay, "one", b"{\"n\":1}").await;
    wait_for_deliveries(&relay, "a", "delivered", 1, 1).await;

    let listener = as_listener(&relay)
        .launch(&["tail", "demo", "--after", "latest", "--json"])
        .start();
    until(TIMEOUT, "the listener", async || {
        let row = relay
            .db
            .query_one("select count(*) from listeners", &[])
            .await;
        row.get::<_, i64>(0) == 1
    })
    .await;

    let done = as_admin(&relay)
        .run(&["replay", "demo/1", "--listeners"])
        .await;
    assert_says(&done, 0, &["demo/1 sent to 1 listener"]);
    let done = as_admin(&relay)
        .run(&["replay", "demo/1", "--subscription", "a"])
        .await;
    assert_says(&done, 0, &["1 event of demo to a: 1 delivered"]);

    let arrived = receiver.wait_for(2, TIMEOUT).await;
    assert_eq!(arrived[1].header("x-hooks-replay"), Some("1"));

    listener.wait_log("\"replay\":true", TIMEOUT).await;

    let output = as_admin(&relay).run(&["replay", "demo/1"]).await;
    assert_says(&output, 2, &["--to <URL>", "--subscription", "--listeners"]);

    let both = as_admin(&relay)
        .run(&["replay", "demo/1", "--to", "3000", "--listeners"])
        .await;
    assert_says(&both, 2, &["cannot be used with"]);

    let missing = as_admin(&relay)
        .run(&["replay", "demo/99", "--subscription", "all"])
        .await;
    assert_says(&missing, 3, &["no event demo/99"]);

    let many = as_admin(&relay)
        .run(&["replay", "-y", "demo/1..9999", "--listeners"])
        .await;
    assert_says(&many, 2, &["single events"]);

    // Some of the numbers do not exist.
    store_demo(&relay, "two", b"{\"n\":2}").await;
    wait_for_deliveries(&relay, "a", "delivered", 2, 1).await;

    let all = as_admin(&relay)
        .run(&[
            "replay",
            "-y",
            "demo",
            "--since",
            "1h",
            "--subscription",
            "a",
        ])
        .await
        .expect_success();
    assert_says(&all, 0, &["2 events of demo to a: 2 delivered"]);
    wait_for_deliveries(&relay, "a", "delivered", 2, 2).await;
}

//! Credentials, paths and scripts: in `subscriptions`, in `hooks.yaml`, and in `forward` and
//! `replay`.

use crate::support::destinations::{SCRIPT, assert_prints, file, store_three};
use crate::support::relay::{
    SECRET, add_subscription, as_admin, as_listener, assert_says, cursor_is, push_relay,
    store_demo, store_in, stream_relay, whole_relay, yaml,
};
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Certificate, Receiver};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn saving_warns_of_a_script_that_fails() {
    let declared = "  subscriptions:\n    a: {source: demo, url: 'http://127.0.0.1:9/', \
        transform_file: a.js}\n";
    let relay = push_relay(declared).await;
    let write = |name: &str| {
        file(
            &relay,
            "a.js",
            &format!("addHandler('transform', () => ({{body: process.env.{name}}}));"),
        )
    };
    let warns = async |command: &[&str], event: &str| {
        let warning = format!("the script fails for {event}");
        let output = as_admin(&relay).run(command).await;
        assert_prints(&output, 0, &["warning: ", &warning, "--header"]);
    };

    let script = write("ONE");
    warns(
        &["subscriptions", "apply", "--yes", "--show-secrets"],
        "a sample",
    )
    .await;
    warns(
        &[
            "subscriptions",
            "add",
            "demo",
            "http://127.0.0.1:9/",
            "--name",
            "b",
            "--transform",
            &script,
        ],
        "a sample",
    )
    .await;

    store_demo(&relay, "one", b"{}").await;
    write("TWO");
    warns(&["subscriptions", "apply", "--yes"], "demo/1").await;
    warns(
        &["subscriptions", "update", "b", "--transform", &script],
        "demo/1",
    )
    .await;
}

#[tokio::test]
async fn only_apply_needs_variables_and_files_and_its_plan_has_no_secret() {
    let certificate = Certificate::self_signed(&["localhost"]);
    let pem = certificate.pem();
    let receiver = Receiver::start_tls(certificate).await;
    let entry = "  subscriptions:\n    a:\n      source: demo\n      url: ${URL}\n";
    let declared = format!(
        "{entry}      headers: {{X-Key: '${{KEY}}'}}\n      tls: {{ca_file: ca.pem}}\n      \
         transform_file: a.js\n"
    );

    // All four services start.
    let relay = push_relay(&declared).await;
    as_admin(&relay)
        .run(&["sources", "check"])
        .await
        .expect_success();

    let unset = as_admin(&relay).run(&["subscriptions", "apply"]).await;
    assert_prints(&unset, 2, &["push.subscriptions.a.url", "URL is not set"]);
    assert!(!unset.stderr.contains("restart"), "{unset:?}");

    let url = receiver.url("/hunter");
    let apply = async |key: &str, more: &[&str]| {
        as_admin(&relay)
            .run_with(
                &[&["subscriptions", "apply"], more].concat(),
                &[("URL", &url), ("KEY", key)],
            )
            .await
    };

    let output = apply("hunter1", &[]).await;
    assert_prints(&output, 2, &["push.subscriptions.a.transform_file", "a.js"]);

    file(&relay, "ca.pem", &pem);
    file(&relay, "a.js", "function handler(");
    let output = apply("hunter1", &[]).await;
    assert_prints(
        &output,
        2,
        &["push.subscriptions.a.transform_file", "line 1"],
    );

    file(&relay, "a.js", SCRIPT);
    let output = apply("hunter1", &["--dry-run", "--json"]).await;
    assert_prints(&output, 1, &[r#""X-Key":"***""#]);

    let output = apply("hunter1", &["--yes", "--show-secrets"]).await;
    let shown_url = receiver.url("/***");
    let step = format!("+ a: demo to {shown_url}, with headers, tls, transform");
    assert_prints(&output, 0, &[&step]);
    assert_prints(&apply("hunter1", &[]).await, 0, &["nothing to do"]);

    let output = apply("hunter2", &["--dry-run", "--json"]).await;
    assert_prints(&output, 1, &[r#""patch":{"headers":{"X-Key":"***"}}"#]);

    let output = apply("hunter2", &["--yes"]).await;
    assert_prints(&output, 0, &["~ a: headers changed\n"]);

    store_demo(&relay, "one", b"{\"n\":1}").await;
    let sent = receiver.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(sent.header("x-key"), Some("hunter2"));
    assert_eq!(sent.json(), json!({"text": "got 1"}));

    relay.config.rewrite(&yaml(&format!(
        "{entry}      transform: 'return `${{n}}`'\n"
    )));
    let output = apply("", &[]).await;
    assert_prints(
        &output,
        2,
        &["push.subscriptions.a.transform:", "transform_file"],
    );

    relay.config.rewrite(&yaml(entry));
    let output = apply("", &["--yes"]).await;
    assert_prints(
        &output,
        0,
        &["headers removed, tls removed, transform removed"],
    );
}

#[tokio::test]
async fn debounce_is_set_exported_applied_and_removed() {
    let relay = push_relay("").await;
    let push = async |args: &[&str]| {
        as_admin(&relay)
            .run(&[&["subscriptions"], args].concat())
            .await
    };
    let options = ["--debounce=30s", "--ordering-key=id", "--header=X-A: b"];
    add_subscription(&relay, "site", &relay.receiver.url("/"), &options).await;

    let shown = push(&["show", "site"]).await;
    assert_prints(
        &shown,
        0,
        &["Waits 30 s, then sends the newest event of each key."],
    );

    for (option, advice) in [
        ("--debounce=30", "from 1s to 1h"),
        ("--debounce=2h", "from 1s to 1h"),
        ("--ordered", "choose `ordered`"),
    ] {
        let output = push(&["update", "site", option]).await;
        assert!(
            output.code() != 0 && output.stderr.contains(advice),
            "{output:?}"
        );
    }

    let export = push(&["export"]).await.stdout;
    for (setting, plan) in [
        ("debounce: 30000ms", "nothing to do"),
        ("", r#"debounce "30s" → null"#),
        ("debounce: 60s", r#"debounce null → "1m""#),
    ] {
        let path = file(
            &relay,
            "export.yaml",
            &export.replace("debounce: 30s", setting),
        );
        assert_prints(&push(&["apply", &path, "--yes"]).await, 0, &[plan]);
    }

    push(&["update", "site", "--unset=debounce"])
        .await
        .expect_success();
    assert!(!push(&["export"]).await.stdout.contains("debounce"));
}

#[tokio::test]
async fn doctor_warns_of_an_expired_certificate() {
    let relay = whole_relay("").await;
    let valid = file(
        &relay,
        "valid.pem",
        &Certificate::self_signed(&["localhost"]).pem(),
    );
    let expired = file(
        &relay,
        "expired.pem",
        &Certificate::expired(&["localhost"]).pem(),
    );
    add_subscription(
        &relay,
        "fine",
        "https://localhost:9/",
        &["--cacert", &valid],
    )
    .await;
    add_subscription(
        &relay,
        "old",
        "https://localhost:9/",
        &["--cacert", &expired],
    )
    .await;

    let report = as_admin(&relay).run(&["doctor", "--json"]).await.stdout;
    assert!(
        report.contains("old: A CA certificate expired on 2002-01-01"),
        "{report}"
    );
    assert!(!report.contains("fine: A CA"), "{report}");
}

#[tokio::test]
async fn replay_sends_only_the_output_of_a_script() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_three(&relay).await;
    let script = file(&relay, "a.js", SCRIPT);
    let to = receiver.url("/hook");
    let replay = async |events: &str, more: &[&str]| {
        let args = [
            &["replay", "-y", events, "--to", &to, "--transform", &script],
            more,
        ]
        .concat();
        as_listener(&relay)
            .run_with(&args, &[("KEY", "hunter2")])
            .await
    };

    let options = [
        "--preserve-path",
        "--header",
        "X-A: hunter1",
        "--header",
        "X-B: env:KEY",
    ];
    let output = replay("demo/1..3", &options).await;

    let suggested = format!(
        "replay demo/3 --to {to} --header 'X-A: VALUE' --header 'X-B: env:KEY' --transform \
         {script} --preserve-path\n"
    );
    let summary = "1 delivered, 1 cancelled, not accepted: demo/3";
    assert_prints(
        &output,
        1,
        &[
            "cancelled by the script",
            "line 4",
            "console.log: saw 1",
            summary,
            &suggested,
        ],
    );

    let [sent] = &receiver.requests()[..] else {
        panic!("not one request")
    };
    assert_eq!(sent.target(), "/hook/eu?x=1");
    assert_eq!(sent.json(), json!({"text": "got 1"}));
    assert_eq!(sent.header("x-a"), Some("hunter1"));
    assert_eq!(sent.header("x-b"), Some("hunter2"));
    assert_eq!(sent.header("webhook-signature"), None);

    receiver.clear();
    let output = replay("demo/2", &["--json"]).await;
    assert_prints(&output, 0, &[r#""outcome":"cancelled""#]);

    for signer in ["auto", &format!("standard_webhooks:{SECRET}")] {
        let output = replay("demo/1", &["--sign-with", signer]).await;
        assert_says(&output, 2, &["never signed as the provider"]);
    }
    let output = replay("demo/1", &["--header", "Host: hunter"]).await;
    assert_prints(&output, 2, &["--header", "Host"]);
    assert!(receiver.requests().is_empty());

    replay("demo/1", &["--sign-with", "github:env:KEY"])
        .await
        .expect_success();
    assert!(
        receiver.requests()[0]
            .header("x-hub-signature-256")
            .is_some()
    );
}

#[tokio::test]
async fn forward_continues_after_cancelled_and_unsendable_events() {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    store_three(&relay).await;
    store_in(&relay, "demo/..%2fadmin", "unsafe", b"{\"n\":4}").await;
    store_demo(&relay, "last", b"{\"n\":5}").await;
    let script = file(&relay, "a.js", SCRIPT);
    let to = receiver.url("/hook");

    let args = [
        "forward",
        "demo",
        "--to",
        &to,
        "--after",
        "0",
        "--transform",
        &script,
        "--preserve-path",
    ];
    let forward = as_listener(&relay).launch(&args).start();
    until(TIMEOUT, "the cursor to move", async || cursor_is(&relay, 5)).await;
    forward.signal(Signal::Int);
    forward.wait_exit(TIMEOUT).await;

    assert!(
        forward
            .logs()
            .contains("2 delivered, 1 cancelled, 2 given up."),
        "{}",
        forward.logs()
    );

    let bodies: Vec<_> = receiver
        .requests()
        .iter()
        .map(|request| request.json())
        .collect();
    assert_eq!(bodies, [json!({"text": "got 1"}), json!({"text": "got 5"})]);
}

#[tokio::test]
async fn export_applies_without_changes_and_neither_prints_a_secret() {
    let relay = push_relay("").await;
    store_demo(&relay, "one", b"{}").await;

    let certificate = Certificate::self_signed(&["localhost"]);
    let pem = file(
        &relay,
        "both.pem",
        &(certificate.pem() + &certificate.key_pem()),
    );
    let script = file(
        &relay,
        "a.js",
        "function handler(hunter) { return hunter; }",
    );
    let secrets = [
        "--header",
        "X-Key: hunter",
        "--basic-auth",
        "${me}:hunter",
        "--transform",
        &script,
        "--cert",
        &pem,
    ];
    add_subscription(&relay, "true", "https://localhost:9/a?key=hunter", &secrets).await;

    let chat = "http://127.0.0.1:9/api/v1/external/slack_incoming/hunter";
    add_subscription(
        &relay,
        "chat",
        chat,
        &["--rate", "0.1", "--where", "type=a"],
    )
    .await;
    add_subscription(
        &relay,
        "keyed",
        "http://127.0.0.2:9/hooks/hunter0123456789",
        &[],
    )
    .await;
    add_subscription(
        &relay,
        "letters",
        "http://127.0.0.2:9/hooks/catch/1234567/2abc9xy/",
        &[],
    )
    .await;
    add_subscription(&relay, "plain", "http://127.0.0.1:9/plain", &[]).await;

    let export = as_admin(&relay).run(&["subscriptions", "export"]).await;
    assert_prints(
        &export,
        0,
        &["rate: 0.1\n", "url: http://127.0.0.1:9/***\n"],
    );
    assert!(!export.stdout.contains("2abc9xy") && !export.stdout.contains("/plain"));

    let whole = as_admin(&relay)
        .run(&["subscriptions", "export", "--show-urls"])
        .await;
    assert!(whole.stdout.contains("/hooks/catch/1234567/2abc9xy/"));
    assert!(!export.stdout.contains("PRIVATE KEY"));

    let plan = async |old: &str, new: &str, more: &[&str]| {
        let path = file(&relay, "export.yaml", &export.stdout.replace(old, new));
        as_admin(&relay)
            .run(&[&["subscriptions", "apply", &path, "--dry-run"], more].concat())
            .await
    };

    let output = plan("", "", &[]).await;
    assert_prints(&output, 0, &["nothing to do: 5 subscriptions"]);

    for more in [&[][..], &["--json"]] {
        let output = plan("http://127.0.0.1:9/***", &format!("{chat}2"), more).await;
        assert_prints(&output, 1, &["url", ":9/***"]);
    }
    let keyed = plan("rate: 0.1", "ordering_key: missing", &[]).await;
    assert_prints(&keyed, 1, &["rate 0.1 → null"]);

    let keyed = plan("plain:", "plain:\n      ordering_key: missing", &[]).await;
    assert_prints(&keyed, 1, &["warning: plain: "]);

    for (old, new) in [
        ("127.0.0.2", "127.0.0.3"),
        ("source: demo", "source: hooks.system"),
    ] {
        assert_prints(&plan(old, new, &[]).await, 2, &["none is stored"]);
    }
}

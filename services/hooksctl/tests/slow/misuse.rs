//! Usage errors: each has a clear message and its own exit code.

use crate::support::relay::{as_listener, assert_says, store_demo, stream_relay};
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, port};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

#[tokio::test]
async fn unknown_source_and_wrong_tokens_have_different_errors() {
    let relay = stream_relay("").await;
    relay.db.add_token("hk_pat", "pat", &["other"]).await;
    relay.db.add_token("hk_other", "listener", &["other"]).await;
    let to = "http://127.0.0.1:9/";
    let forward = async |source: &str, token: &str| {
        as_listener(&relay)
            .run_with(&["forward", source, "--to", to], &[("HOOKS_TOKEN", token)])
            .await
    };

    assert_says(&forward("nosuch", "hk_pat").await, 3, &["nosuch", "404"]);

    let output = forward("demo", "hk_unknown").await;
    assert_says(&output, 4, &["401", "hooksctl tokens add"]);

    for token in ["hk_pat", "hk_other"] {
        let output = forward("demo", token).await;
        assert_says(&output, 4, &["403", "listener token", "source `demo`"]);
        assert!(!output.stderr.contains(token), "{}", output.stderr);
    }
    assert_says(&forward("demo", "").await, 2, &["no token", "HOOKS_TOKEN"]);
}

#[tokio::test]
async fn tls_on_one_side_only_is_explained() {
    let relay = stream_relay("").await;
    let listen = async |url: &str| {
        let env = [("HOOKS_SERVER", url), ("HOOKS_TOKEN", "hk_x")];
        run("hooksctl", &["events", "list", "demo"], &env, b"").await
    };

    let plain = relay.address(Program::Subscribe);
    let output = listen(&format!("https://{plain}")).await;
    assert_says(&output, 5, &["http://", "--server"]);

    // A TLS server responds to a request without TLS with an alert, then closes the connection.
    let server = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let address = server.local_addr().expect("its address");
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = server.accept().await {
            let mut request = [0; 1];
            let _ = stream.read_exact(&mut request).await;
            let _ = stream.write_all(b"\x15\x03\x03\x00\x02\x02\x46").await;
        }
    });
    let output = listen(&format!("http://{address}")).await;
    assert_says(&output, 5, &["https://", "--server"]);
}

#[tokio::test]
async fn arguments_are_checked_before_any_request() {
    let nowhere = format!("http://127.0.0.1:{}", port::free());
    let ctl = async |args: &[&str]| {
        run(
            "hooksctl",
            args,
            &[("HOOKS_SERVER", &nowhere), ("HOOKS_TOKEN", "hk_x")],
            b"",
        )
        .await
    };
    let to = ["--to", "http://127.0.0.1:9/"];
    let cases: [(&[&str], &str); 19] = [
        (
            &["forward", "demo", "--to", "webhooks"],
            "http://localhost:3000/webhooks",
        ),
        (&["forward", "demo", "--to", "ftp://x/"], "--to"),
        (
            &["forward", "demo", to[0], to[1], "--after", "newest"],
            "latest",
        ),
        (
            &["forward", "demo", to[0], to[1], "--after", "-5"],
            "latest",
        ),
        (
            &["forward", "demo", to[0], to[1], "--attempt-timeout", "5"],
            "30d",
        ),
        (
            &["forward", "demo", to[0], to[1], "--sign-with", "stripe"],
            "--sign-with",
        ),
        (
            &["replay", "demo/9..5", to[0], to[1]],
            "ends before it begins",
        ),
        (&["replay", "demo", to[0], to[1]], "demo/5..9"),
        (
            &["replay", "demo/1", "--since", "2h", to[0], to[1]],
            "in one way only",
        ),
        (
            &["forward", "demo", to[0], to[1], "--name", "a/b"],
            "--name",
        ),
        (
            &[
                "forward",
                "demo",
                to[0],
                "https://127.0.0.1:9/",
                "--cacert",
                "/nowhere.pem",
            ],
            "/nowhere.pem",
        ),
        (
            &["tail", "demo", "--server", "localhost:8081"],
            "HOOKS_SERVER",
        ),
        (
            &["tokens", "add", "--scope", "demo", "--expires-in", "366d"],
            "at most 365d",
        ),
        (
            &["tokens", "add", "--scope", "de mo"],
            "the name of a source",
        ),
        (
            &["tokens", "add", "--scope", "demo", "--name", "a\u{202e}b"],
            "U+202E",
        ),
        (
            &["users", "invites", "add", "--expires-in", "91d"],
            "at most 90d",
        ),
        (&["subscriptions", "set-secret", "a"], "--generate-secret"),
        (
            &[
                "sources",
                "set-secret",
                "a",
                "--from-provider",
                "--generate-secret",
            ],
            "cannot be used with",
        ),
        (
            &["sources", "set-secret", "a", "--from-provider", "--now"],
            "cannot be used with",
        ),
    ];

    for (args, part) in cases {
        assert_says(&ctl(args).await, 2, &[part]);
    }
}

/// Options with the same meaning have the same name everywhere.
#[tokio::test]
async fn options_have_the_same_names_in_all_commands() {
    let cases: [(&[&str], &[&str]); 11] = [
        (&["audit", "list"], &["--since <TIME>", "--until <TIME>"]),
        (&["events", "list"], &["--since <TIME>", "--until <TIME>"]),
        (&["deliveries", "show"], &["-s, --subscription <NAME>"]),
        (
            &["deliveries", "retry"],
            &["-s, --subscription <NAME>", "--until <TIME>"],
        ),
        (
            &["deliveries", "cancel"],
            &["-s, --subscription <NAME>", "--until <TIME>"],
        ),
        (
            &["tokens", "add"],
            &["-s, --scope <", "--expires-in <DURATION>"],
        ),
        (
            &["users", "invites", "add"],
            &["-s, --scope <", "--expires-in <DURATION>"],
        ),
        (&["admin", "init"], &["--expires-in <DURATION>"]),
        (&["users", "update"], &["-s, --scope <"]),
        (&["tokens", "list"], &["--all"]),
        (&["users", "invites", "list"], &["--all"]),
    ];

    for (command, parts) in cases {
        let help = run("hooksctl", &[command, &["--help"]].concat(), &[], b"")
            .await
            .expect_success();
        for part in parts {
            assert!(
                help.stdout.contains(part),
                "{command:?} has no `{part}`:\n{}",
                help.stdout
            );
        }
    }
}

#[tokio::test]
async fn unreachable_or_wrong_server_is_named() {
    let receiver = Receiver::start().await;
    receiver.respond(
        "/subscribe/demo/events",
        Script::status(200).body("<html>a page</html>"),
    );
    let url = receiver.url("");
    let args = [
        "events", "list", "demo", "--server", &url, "--token", "hk_t",
    ];
    let output = run("hooksctl", &args, &[], b"").await;
    assert_says(&output, 1, &["not JSON", &url]);

    receiver.respond_elsewhere(Script::redirect("https://elsewhere.example/?key=s3cret"));
    let args = [
        "events", "show", "demo/1", "--server", &url, "--token", "hk_t",
    ];
    let output = run("hooksctl", &args, &[], b"").await;
    assert_says(
        &output,
        1,
        &["https://elsewhere.example/ (302)", "--server"],
    );

    let nowhere = format!("http://127.0.0.1:{}", port::free());
    let args = [
        "events", "list", "demo", "--server", &nowhere, "--token", "hk_t",
    ];
    let output = run("hooksctl", &args, &[], b"").await;
    assert_says(
        &output,
        5,
        &[&nowhere, "--server", "hooksctl dev", "refused"],
    );
}

#[tokio::test]
async fn invalid_cursor_file_is_an_error() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;
    let folder = relay.config.dir().join(".local/state/hooks");
    std::fs::create_dir_all(&folder).expect("make the folder");
    let host = relay
        .url(Program::Subscribe)
        .trim_start_matches("http://")
        .replace(':', "_");
    std::fs::write(
        folder.join(format!("cursor-{host}-demo@app")),
        "not a number",
    )
    .expect("spoil it");

    let forward = as_listener(&relay)
        .launch(&[
            "forward",
            "demo",
            "--to",
            "http://127.0.0.1:9/",
            "--name",
            "app",
        ])
        .start();
    let status = forward.wait_exit(TIMEOUT).await;

    assert_eq!(status.code(), Some(1));
    assert!(
        forward.logs().contains("--after") && forward.logs().contains("cursor-"),
        "{}",
        forward.logs()
    );
}

#[tokio::test]
async fn short_help_is_short_and_long_help_says_what_a_command_talks_to() {
    for (command, talks_to) in [
        (&["dev"][..], ""),
        (&["receive"], ""),
        (&["sources", "check"], ""),
        (&["completions"], ""),
        (
            &["doctor"],
            "Talks to the database if HOOKS_DATABASE_URL is set",
        ),
        (&["tokens", "add"], "otherwise to the inspector"),
        (&["login"], "Talks to the inspector"),
        (&["users", "update"], "Talks to the inspector"),
        (&["admin", "check-bodies"], "Talks to the database"),
        (&["migrate"], "Talks to the database"),
    ] {
        let help = async |option| {
            run("hooksctl", &[command, &[option]].concat(), &[], b"")
                .await
                .expect_success()
        };
        let short = help("-h").await.stdout;
        assert!(short.lines().count() <= 24, "{command:?}: {short}");
        assert!(
            short.contains("--json") && !short.contains("--server") && !short.contains("Talks to"),
            "{short}"
        );

        let long = help("--help").await.stdout;
        let text = long.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(talks_to), "{command:?}: {text}");
    }

    let groups = run("hooksctl", &["--help"], &[], b"")
        .await
        .expect_success()
        .stdout;
    assert!(
        groups.contains("\nLook         events         Find, show, export and erase events\n"),
        "{groups}"
    );

    for args in [&["help", "options"][..], &["options"]] {
        let options = run("hooksctl", args, &[], b"")
            .await
            .expect_success()
            .stdout;
        assert!(
            options.contains("HOOKS_SERVER") && options.contains("Exit codes"),
            "{options}"
        );
    }

    for shell in ["bash", "zsh", "fish"] {
        let script = run("hooksctl", &["completions", shell], &[], b"")
            .await
            .expect_success();
        assert!(script.stdout.contains("forward"), "{shell}");
    }
}

#[tokio::test]
async fn configuration_errors_have_key_paths_and_lines() {
    let relay = stream_relay("").await;
    let good = as_listener(&relay)
        .run(&["sources", "check"])
        .await
        .expect_success();
    assert!(
        good.stdout.contains("demo") && good.stderr.contains("is valid (1 source)"),
        "{good:?}"
    );

    let check = async |yaml: &str| {
        let file = relay
            .config
            .add_file("bad.yaml", yaml)
            .display()
            .to_string();
        as_listener(&relay).run(&["sources", "check", &file]).await
    };
    let output = check(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: ${HOOKS_TEST_UNSET}\n",
    )
    .await;
    assert_says(
        &output,
        1,
        &["bad.yaml:4", "sources.demo.secret", "HOOKS_TEST_UNSET"],
    );

    let output = check(
        "sources:\n  demo:\n    verifier: standard_webhooks\n    secret: ''\n    colour: red\n",
    )
    .await;
    assert_says(
        &output,
        1,
        &["sources.demo.secret", "empty", "sources.demo.colour"],
    );

    let output = check("sources: [\n").await;
    assert_says(&output, 1, &["bad.yaml", "not valid YAML"]);

    let output =
        check("sources:\n  demo:\n    verifier: standard_webhooks\n    secret: not base64!\n")
            .await;
    assert_says(&output, 1, &["sources.demo"]);
    assert!(!output.stderr.contains("not base64!"), "{}", output.stderr);
}

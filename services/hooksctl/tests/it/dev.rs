//! `dev`: from an empty folder to a running relay, and the errors that prevent a start.

use crate::support::dev::{Project, RUNNING, START, install, service_pid, stop};
use crate::support::relay::assert_says;
use hooks_testkit::process::{Signal, is_running};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use std::net::TcpListener;

#[tokio::test]
async fn dev_starts_a_relay_in_an_empty_folder_and_stops_it() {
    let project = Project::new();
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;

    let logs = dev.logs();
    for secret in ["passwords", "demo_secret", "secret_keys", "tokens"] {
        let text = project.read(&format!(".hooks/{secret}")).expect(secret);
        for word in text.split_whitespace().filter(|word| word.len() > 20) {
            assert!(!logs.contains(word), "{secret} shows in the output");
        }
    }

    assert!(
        project
            .read("hooks.yaml")
            .expect("the file")
            .contains("\n  record_error_responses: true\n")
    );

    // The other commands find services, token and database automatically.
    let sent = project.run(&["send", "demo"]).await.expect_success();
    assert!(sent.stdout.contains("demo/1 accepted"), "{}", sent.stdout);

    let tail = project
        .run(&["tail", "demo", "-n", "1"])
        .await
        .expect_success();
    assert!(tail.stdout.contains("  demo/1  "), "{}", tail.stdout);

    project
        .run(&["admin", "check-bodies"])
        .await
        .expect_success();
    project
        .run(&["admin", "check-bodies"])
        .await
        .expect_success();
    check_cursor_file(&project).await;

    // The keys come from the folder, too.
    let output = project.run(&["admin", "reencrypt"]).await;
    assert_says(&output, 0, &["0 encrypted again"]);

    check_tokens_of_the_inspector(&project).await;

    let second = project.run(&["dev", "--ports", "0"]).await;
    assert_eq!(second.code(), 4, "{second:?}");
    assert!(
        second
            .stderr
            .contains("another `hooksctl dev` runs in this folder"),
        "{}",
        second.stderr
    );

    let services: Vec<u32> = ["ingest", "subscribe", "inspector", "push-worker"]
        .iter()
        .filter_map(|s| service_pid(&project, s))
        .collect();
    assert_eq!(services.len(), 4);

    stop(dev).await;
    assert!(services.iter().all(|pid| !is_running(*pid)));

    // The data and the tokens stay.
    let dev = project.dev();
    dev.wait_log(RUNNING, START).await;
    let list = project
        .run(&["events", "list", "demo", "--json"])
        .await
        .expect_success();
    assert_eq!(list.stdout.lines().count(), 1);

    stop(dev).await;

    // Without the folder, as in a new clone, it starts afresh. The other project removes the old
    // data.
    let old = Project::new();
    std::fs::rename(project.path(".hooks"), old.path(".hooks")).expect("move the folder");
    let dev = project.start(&[]).await;
    assert_eq!(
        project
            .run(&["events", "list", "demo", "--json"])
            .await
            .expect_success()
            .stdout,
        ""
    );
    stop(dev).await;
}

/// Checks that the cursor is saved in the project's folder. Another folder's relay has the same
/// address but other events.
async fn check_cursor_file(project: &Project) {
    let receiver = Receiver::start().await;
    let forward = project
        .launch(&[
            "forward",
            "demo",
            "--to",
            &receiver.url("/"),
            "--after",
            "0",
            "--name",
            "app",
        ])
        .start();
    receiver.wait_for(1, TIMEOUT).await;

    until(TIMEOUT, "the cursor", async || {
        match project.read(".hooks/cursor-demo@app").as_deref() {
            Some("1\n") => Ok(()),
            Some(_) => Err("elsewhere"),
            None => Err("there is none"),
        }
    })
    .await;

    forward.signal(Signal::Int);
    assert_eq!(forward.wait_exit(TIMEOUT).await.code(), Some(130));
}

/// Without HOOKS_DATABASE_URL, the inspector manages tokens. The request uses the token in
/// `.hooks/tokens`.
async fn check_tokens_of_the_inspector(project: &Project) {
    let add = [
        "tokens",
        "add",
        "--scope",
        "demo",
        "--name",
        "guest",
        "--expires-in",
        "1h",
        "--json",
    ];
    let output = project.run(&add).await.expect_success();
    let created: serde_json::Value = serde_json::from_str(output.stdout.trim()).expect("JSON");
    assert!(
        created["plaintext"]
            .as_str()
            .is_some_and(|token| token.starts_with("hk_")),
        "{created}"
    );

    let id = created["id"].as_str().expect("an id").to_owned();
    let list = project.run(&["tokens", "list"]).await.expect_success();
    let guest = list
        .stdout
        .lines()
        .find(|line| line.contains("guest"))
        .expect("in the list")
        .to_owned();
    assert!(
        guest.contains(&id) && guest.contains("  20") && guest.ends_with('Z'),
        "{guest}"
    );
    assert!(
        project
            .run(&["tokens", "show", &id])
            .await
            .expect_success()
            .stdout
            .contains("guest")
    );

    project
        .run(&["tokens", "revoke", &id])
        .await
        .expect_success();
    let list = project.run(&["tokens", "list"]).await.expect_success();
    assert!(!list.stdout.contains("guest"), "{}", list.stdout);

    let sources = project
        .run(&["sources", "list", "--json"])
        .await
        .expect_success();
    assert!(sources.stdout.contains("\"demo\""), "{}", sources.stdout);

    // Invites and tokens for an unknown source are created, with a warning.
    for command in [
        &["users", "invites", "add", "--scope", "demo,dmeo"][..],
        &["tokens", "add", "--name", "t", "--scope", "dmeo"],
    ] {
        let created = project.run(command).await.expect_success();
        assert!(
            created.stderr.contains("no source named dmeo;"),
            "{}",
            created.stderr
        );
    }
}

#[tokio::test]
async fn missing_postgresql_taken_port_and_invalid_configuration_fail_early() {
    let project = Project::new();
    let none = project
        .launch(&["dev", "--ports", "0"])
        .env("HOOKS_PG_BINDIR", "/nowhere")
        .start();
    assert_eq!(none.wait_exit(TIMEOUT).await.code(), Some(1));
    let message = none.logs();
    assert!(
        message.contains("is not installed")
            && message.contains("install")
            && message.contains("HOOKS_DATABASE_URL"),
        "{message}"
    );

    let (base, _taken) = taken_port();
    let port = base + 1;
    let output = project.run(&["dev", "--ports", &base.to_string()]).await;
    assert_eq!(output.code(), 1, "{output:?}");
    assert!(
        output.stderr.contains(&port.to_string()) && output.stderr.contains("--ports"),
        "{}",
        output.stderr
    );

    std::fs::write(
        project.0.path().join("hooks.yaml"),
        "sources:\n  a: {verifier: nosuch, secret: x}\n",
    )
    .expect("write");
    let output = project.run(&["dev", "--ports", "0"]).await;
    assert_eq!(output.code(), 1, "{output:?}");
    assert!(output.stderr.contains("sources.a"), "{}", output.stderr);
    assert!(
        !output.stderr.contains("started (process"),
        "{}",
        output.stderr
    );
}

#[tokio::test]
async fn errors_of_cargo_dev_suggest_cargo_dev() {
    let project = Project::new();
    let (base, _taken) = taken_port();

    for (ports, hint) in [(base, "cargo dev --ports 0"), (0, "postgres://… cargo dev")] {
        let dev = project
            .launch(&["dev", "--from-cargo", "--ports", &ports.to_string()])
            .env("HOOKS_PG_BINDIR", "/nonexistent")
            .start();

        assert!(!dev.wait_exit(TIMEOUT).await.success());
        let output = dev.logs();
        assert!(
            output.contains(hint) && !output.contains("hooksctl"),
            "{output}"
        );
    }
}

#[tokio::test]
async fn missing_programs_are_listed_with_the_build_command() {
    let project = Project::new();
    let elsewhere = tempfile::tempdir().expect("a folder");
    let alone = install("hooksctl", elsewhere.path());

    let output = tokio::process::Command::new(alone)
        .arg("dev")
        .current_dir(project.0.path())
        .output()
        .await;
    let output = output.expect("run it");

    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{message}");
    assert!(
        message.contains("hooks-ingest") && message.contains("cargo build"),
        "{message}"
    );
}

/// A free port, and a listener that occupies the port after it.
fn taken_port() -> (u16, TcpListener) {
    for _ in 0..100 {
        let base = hooks_testkit::port::free();
        let bind = |port: u16| TcpListener::bind(("127.0.0.1", port));
        if let (Ok(_), Ok(taken)) = (bind(base), bind(base + 1)) {
            return (base, taken);
        }
    }
    panic!("no two free ports in a row");
}

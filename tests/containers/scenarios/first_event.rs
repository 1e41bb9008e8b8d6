//! The first steps of a new user, and the checks for production.

use crate::engine::{docker, try_docker, until_slowly};
use crate::report::say;
use crate::stack::Stack;
use hooks_testkit::http;
use hooks_testkit::process::{Launch, run};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, sign, until};
use serde_json::Value;
use std::time::{Duration, Instant};

const SERVICES: [&str; 4] = ["ingest", "subscribe", "push-worker", "inspector"];

/// Runs `docker compose up`, the profile `demo`, and `hooksctl forward` on this machine.
pub async fn fresh_stack_is_healthy_and_forwards_demo_events() {
    let stack = Stack::new(&[]);
    let began = Instant::now();
    stack.up(&[]).await;
    say(format_args!(
        "healthy after {:.1} s",
        began.elapsed().as_secs_f64()
    ));
    let token = stack.token().await;

    let laptop = Receiver::start().await;
    let forward = Launch::binary("hooksctl")
        .args(["forward", "demo", "--to", &laptop.url("/hook")])
        .env("HOOKS_SERVER", format!("http://{}", stack.subscribe()))
        .env("HOOKS_TOKEN", token)
        .start();
    stack
        .compose(&[
            "--profile",
            "demo",
            "up",
            "-d",
            "--no-build",
            "--no-recreate",
            "demo",
        ])
        .await;

    let requests = laptop.wait_for(3, Duration::from_secs(30)).await;
    for (request, sequence) in requests.iter().zip(1..) {
        assert_eq!(
            request.header("x-hooks-sequence"),
            Some(format!("{sequence}").as_str())
        );
        assert!(
            request.header("webhook-signature").is_some(),
            "the provider's headers are forwarded"
        );
        assert_eq!(request.json()["type"], "demo.greeting");
    }

    drop(forward);
    measure_idle(&stack).await;
}

/// The stack of a user who has set nothing, and so gets generated secrets.
fn as_shipped() -> Stack {
    Stack::new(&[])
        .set("HOOKS_CONFIG_FILE", "./deploy/hooks.yaml")
        .set("DEMO_WEBHOOK_SECRET", "")
}

/// The secrets that docker-compose.yml has as defaults, with their variables.
const PUBLIC_SECRETS: [(&str, &str); 4] = [
    (
        "HOOKS_BOOTSTRAP_TOKEN",
        "hk_development-only-bootstrap-token",
    ),
    (
        "DEMO_WEBHOOK_SECRET",
        "whsec_ZGV2ZWxvcG1lbnQtb25seS1kZW1vLXNlY3JldA==",
    ),
    ("GITHUB_WEBHOOK_SECRET", "development-only-github"),
    ("POSTGRES_PASSWORD", "development-only-postgres"),
];

/// The generated secrets work and last, and those from the repository let nobody in.
pub async fn generated_secrets_replace_the_public_ones() {
    let stack = as_shipped();
    stack.up(&["ingest", "inspector"]).await;
    let mut secrets = Vec::new();
    for (variable, public) in PUBLIC_SECRETS {
        let generated = stack.secret(variable).await;
        assert_eq!(
            lets_in(&stack, variable, public).await,
            Ok(false),
            "{variable}"
        );
        secrets.push((variable, generated));
    }

    stack.compose(&["down", "--timeout", "1"]).await;
    stack.up(&["ingest", "inspector"]).await;

    let logs = stack.compose(&["logs"]).await;
    for (variable, generated) in &secrets {
        assert_eq!(
            lets_in(&stack, variable, generated).await,
            Ok(true),
            "{variable}"
        );
        assert!(!logs.contains(generated), "the logs contain {variable}");
    }
}

/// Tries a value for one of [`PUBLIC_SECRETS`]. Fails if it is neither accepted nor rejected.
async fn lets_in(stack: &Stack, variable: &str, value: &str) -> Result<bool, String> {
    if variable == "POSTGRES_PASSWORD" {
        let url = format!("postgres://hooks:{value}@postgres/hooks");
        let log_in = ["exec", "-T", "postgres", "psql", &url, "-c", "select"];
        return match stack.try_compose(&log_in).await {
            Ok(_) => Ok(true),
            Err(error) if error.contains("password authentication failed") => Ok(false),
            Err(error) => Err(error),
        };
    }

    let response = if variable == "HOOKS_BOOTSTRAP_TOKEN" {
        let bearer = format!("Bearer {value}");
        http::get(
            stack.inspector(),
            "/api/users",
            &[("Authorization", &bearer)],
        )
        .await
    } else {
        let (path, headers) = if variable == "DEMO_WEBHOOK_SECRET" {
            let headers = sign::standard_webhooks(value, "msg_1", sign::now(), b"{}");
            ("/ingest/demo", headers)
        } else {
            ("/ingest/github", sign::github(value, "1", "ping", b"{}"))
        };
        let bytes = http::request("POST", path, &sign::borrowed(&headers), b"{}");
        http::exchange(stack.ingest(), &bytes).await
    };
    match response.status {
        200..300 => Ok(true),
        401 => Ok(false),
        status => Err(format!("status {status}")),
    }
}

/// The README's way with the shipped configuration: no token and no hooksctl on this machine.
pub async fn readme_leads_from_up_to_a_delivery_at_the_host() {
    let stack = as_shipped();
    stack.up(&["--scale", "push-worker=4"]).await;
    let welcome = until_slowly(TIMEOUT, "the first steps", async || {
        let logs = stack
            .compose(&["logs", "--no-log-prefix", "--no-color", "welcome"])
            .await;
        if logs.contains("forward demo") {
            Ok(logs)
        } else {
            Err(logs)
        }
    })
    .await;

    assert!(welcome.contains("hooksctl send demo"), "{welcome}");
    sign_in_links_work_once(&stack, &welcome).await;

    let application = Receiver::start_on(([0, 0, 0, 0], 0).into()).await;
    push_reaches_the_host(&stack, &application).await;
    forward_continues_after_a_restart(&stack, &application).await;
    forward_runs_with_and_without_a_terminal(&stack, &application).await;
    script_runs_in_the_image(&stack, &application).await;
    managed_source_accepts_events(&stack).await;
    other_commands_work(&stack).await;
}

/// Returns the text from the first `start` to the end of its line.
fn line_from(text: &str, start: &str) -> String {
    let position = text.find(start).unwrap_or_else(|| panic!("{text}"));
    text[position..]
        .lines()
        .next()
        .unwrap_or_default()
        .to_owned()
}

/// Runs a shell command on this machine, and returns its output.
async fn shell(command: &str) -> String {
    run("/bin/sh", &["-c", command], &[], b"")
        .await
        .expect_success()
        .stdout
}

async fn sign_in_links_work_once(stack: &Stack, welcome: &str) {
    for link in [
        line_from(welcome, "http://localhost"),
        line_from(&stack.hooksctl(&["open"]).await, "http://localhost"),
    ] {
        let (page, code) = link.split_once('?').expect("a code");
        let origin = page.trim_end_matches("/enter");
        let sign_in = format!("curl -si -H 'Origin: {origin}' -d '{code}' {page}");
        assert!(
            shell(&sign_in).await.to_lowercase().contains("set-cookie"),
            "{link}"
        );
        assert!(
            !shell(&sign_in).await.to_lowercase().contains("set-cookie"),
            "a link works once"
        );
    }
}

async fn send_demo(stack: &Stack) {
    stack.hooksctl(&["send", "demo"]).await;
}

async fn push_reaches_the_host(stack: &Stack, application: &Receiver) {
    let port = application.address().port();
    let local = format!("http://localhost:{port}/");
    for args in [
        &["subscriptions", "add", "demo", &local][..],
        &["forward", "demo", "--to", &local],
    ] {
        let error = stack
            .try_hooksctl(args)
            .await
            .expect_err("localhost is the container");
        assert!(error.contains("host.docker.internal"), "{error}");
    }

    stack
        .hooksctl(&[
            "subscriptions",
            "add",
            "demo",
            &format!("http://host.docker.internal:{port}/pushed"),
        ])
        .await;

    send_demo(stack).await;
    let request = application.wait_for(1, TIMEOUT).await.remove(0);
    assert_eq!(request.json()["type"], "demo.greeting");
}

/// The second run of `forward` continues after the event that the first one has sent.
async fn forward_continues_after_a_restart(stack: &Stack, application: &Receiver) {
    let port = application.address().port();
    for sequence in 1..=2 {
        let name = format!("hooks-it-forward-{port}-{sequence}");
        let to = format!("{port}/forwarded");
        let after: &[&str] = if sequence == 1 {
            &["--after", "0"]
        } else {
            &[]
        };
        let forward = [
            "run",
            "--rm",
            "-d",
            "--no-deps",
            "--name",
            &name,
            "hooksctl",
            "forward",
            "demo",
            "--to",
            &to,
        ];

        stack.compose(&[&forward, after].concat()).await;
        until(TIMEOUT, "a forwarded event", async || {
            application.requests_to("/forwarded").len() >= sequence
        })
        .await;

        let _ = try_docker(&["stop", &name], &[]).await;
        send_demo(stack).await;
    }

    let forwarded = application.requests_to("/forwarded");
    let sequences: Vec<_> = forwarded
        .iter()
        .filter_map(|request| request.header("x-hooks-sequence"))
        .collect();
    assert_eq!(sequences, ["1", "2"]);
}

/// Under `docker compose run`, `forward` outlives the end of its input, and reads `r` from a
/// terminal.
async fn forward_runs_with_and_without_a_terminal(stack: &Stack, application: &Receiver) {
    let port = application.address().port();
    let container = |path: &str| format!("hooks-it-forward-{port}-{path}");
    let forward = |path: &str| {
        stack
            .launch_compose(&["run", "--rm", "--no-deps", "--name", &container(path)])
            .args(["hooksctl", "forward", "demo", "--after", "latest"])
            .arg(format!("--to={port}/{path}"))
    };
    application.respond_in_turn("/terminal", [Script::status(400), Script::status(200)]);

    let piped = forward("piped").start();
    piped.wait_log("Ctrl-C to stop", TIMEOUT).await;
    let terminal = forward("terminal").terminal(100).start();
    terminal.wait_log("Ctrl-C to stop", TIMEOUT).await;

    send_demo(stack).await;
    terminal.wait_log("r + Enter sends", TIMEOUT).await;
    terminal.write("r\n");
    terminal.wait_log("sent again", TIMEOUT).await;

    send_demo(stack).await;
    for (path, requests) in [("/piped", 2), ("/terminal", 3)] {
        until(TIMEOUT, &format!("the next event at {path}"), async || {
            application.requests_to(path).len() == requests
        })
        .await;
    }

    docker(&["stop", &container("piped"), &container("terminal")]).await;
}

/// The inspector encrypts the secret, and both ingest and hooksctl decrypt it.
async fn managed_source_accepts_events(stack: &Stack) {
    stack
        .hooksctl(&[
            "sources",
            "add",
            "billing",
            "--verifier",
            "stripe",
            "--generate-secret",
        ])
        .await;

    let sent = stack.hooksctl(&["send", "billing"]).await;
    assert!(sent.contains("billing/1 accepted"), "{sent}");
    stack
        .hooksctl(&["tail", "billing", "--after", "0", "--limit", "1"])
        .await;
}

async fn other_commands_work(stack: &Stack) {
    for command in [
        "events list demo",
        "deliveries list",
        "sources check",
        "tokens list",
        "users list",
    ] {
        stack
            .hooksctl(&command.split(' ').collect::<Vec<_>>())
            .await;
    }

    for command in [
        &["admin", "init", "--force"][..],
        &["users", "invites", "add"],
    ] {
        let link = stack.hooksctl(command).await;
        assert!(link.contains("http://localhost:"), "{link}");
    }

    let report = stack.hooksctl(&["doctor", "--json"]).await;
    assert!(!report.contains("skipped"), "{report}");

    for (address, name) in [(stack.ingest(), "ingest"), (stack.subscribe(), "subscribe")] {
        assert!(
            shell(&format!("curl -sf http://{address}/"))
                .await
                .contains(name)
        );
    }
}

/// The inspector checks a script, and the push-worker runs it. Both start a child process within
/// the container's limits.
async fn script_runs_in_the_image(stack: &Stack, application: &Receiver) {
    let port = application.address().port();
    let url = format!("http://host.docker.internal:{port}/transformed");
    stack
        .hooksctl(&[
            "subscriptions",
            "add",
            "demo",
            &url,
            "--name",
            "transformed",
        ])
        .await;

    // The container of hooksctl cannot read this file.
    let script = stack.root().join("docs/transformations/discord.js");
    stack
        .operate(&[
            "subscriptions",
            "update",
            "transformed",
            "--transform",
            &script.to_string_lossy(),
        ])
        .await;

    stack
        .hooksctl(&["send", "demo", "--data", r#"{"text": "Hello"}"#])
        .await;
    until(TIMEOUT, "a transformed event", async || {
        !application.requests_to("/transformed").is_empty()
    })
    .await;

    assert_eq!(
        application.requests_to("/transformed")[0].json()["content"],
        "Hello"
    );
}

/// Prints what the idle stack uses, for the README. There is no limit to check.
async fn measure_idle(stack: &Stack) {
    stack.compose(&["--profile", "demo", "stop", "demo"]).await;

    let queries = "select sum(xact_commit + xact_rollback) from pg_stat_database";
    let before: f64 = stack.psql(queries).await.parse().unwrap_or_default();
    let began = Instant::now();

    let mut lines = Vec::new();
    for _ in 0..3 {
        let ids = stack.compose(&["ps", "-q"]).await;
        let mut args = vec![
            "stats",
            "--no-stream",
            "--format",
            "{{.Name}} {{.CPUPerc}} {{.MemUsage}}",
        ];
        args.extend(ids.lines());
        lines.push(try_docker(&args, &[]).await.unwrap_or_default());
    }
    let after: f64 = stack.psql(queries).await.parse().unwrap_or_default();

    say(format_args!(
        "idle: {:.1} transactions/s",
        (after - before) / began.elapsed().as_secs_f64()
    ));
    for line in lines.last().into_iter().flat_map(|text| text.lines()) {
        say(format_args!("idle: {line}"));
    }
}

/// With `HOOKS_ENVIRONMENT=production`, no service starts with a default secret. With new secrets,
/// every service starts. This also checks the JSON logs.
pub async fn production_rejects_development_secrets() {
    let stack = Stack::new(&[]).set("HOOKS_ENVIRONMENT", "production");
    let error = stack
        .try_compose(&["run", "--rm", "-T", "migrate"])
        .await
        .expect_err("migrate fails");

    for name in [
        "HOOKS_BOOTSTRAP_TOKEN",
        "HOOKS_DATABASE_URL",
        "HOOKS_INGEST_PASSWORD",
    ] {
        assert!(
            error.contains(name),
            "the error does not name {name}: {error}"
        );
    }

    for service in SERVICES {
        let result = stack
            .try_compose(&["run", "--rm", "-T", "--no-deps", service])
            .await;
        let error = result.expect_err("a service does not start");
        assert!(
            error.contains("DATABASE_URL"),
            "{service} does not name its database URL: {error}"
        );
        assert!(
            !error.contains("postgres://"),
            "{service} prints a secret: {error}"
        );
    }

    let hardened = [
        ("POSTGRES_PASSWORD", "a"),
        ("HOOKS_INGEST_PASSWORD", "correct-horse-1"),
        ("HOOKS_SUBSCRIBE_PASSWORD", "correct-horse-2"),
        ("HOOKS_PUSH_WORKER_PASSWORD", "correct-horse-3"),
        ("HOOKS_INSPECTOR_PASSWORD", "correct-horse-4"),
        ("HOOKS_MAINTENANCE_PASSWORD", "correct-horse-5"),
        ("HOOKS_BOOTSTRAP_TOKEN", "hk_a-token-of-somebody-s-own"),
        (
            "HOOKS_SECRET_KEYS",
            "k1:MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=",
        ),
        ("DEMO_WEBHOOK_SECRET", "whsec_c29tZWJvZHktcy1vd24tc2VjcmV0"),
        ("GITHUB_WEBHOOK_SECRET", "somebody's own"),
    ];
    let mut stack = Stack::new(&[])
        .set("HOOKS_ENVIRONMENT", "production")
        .set("HOOKS_LOG_FORMAT", "json");
    for (name, value) in hardened {
        stack = stack.set(name, value);
    }
    stack.up(&SERVICES).await;

    for (args, expected) in [
        (&["open"][..], "no sign-in links"),
        (&["subscriptions", "list"], "no token"),
    ] {
        let error = stack
            .try_hooksctl(args)
            .await
            .expect_err("only in development");
        assert!(error.contains(expected), "{error}");
    }

    for service in SERVICES {
        let logs = stack
            .compose(&["logs", "--no-log-prefix", "--no-color", service])
            .await;
        assert!(!logs.is_empty(), "{service} logs nothing");
        // Compose prints an escape sequence before each line, even without a terminal.
        for line in logs
            .lines()
            .map(|line| line.trim_start_matches("\u{1b}[2K"))
        {
            let record: Value = serde_json::from_str(line)
                .unwrap_or_else(|error| panic!("{service}: {error}: {line}"));
            for field in ["time", "level", "service", "message"] {
                assert!(record[field].is_string(), "{service}: no {field} in {line}");
            }
        }
    }
}

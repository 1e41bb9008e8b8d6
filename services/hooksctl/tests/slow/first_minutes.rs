//! What a new user sees: the output of `dev`, the link that signs in, and the address that takes
//! any request.

use crate::support::dev::{Project, START, stop};
use crate::support::relay::assert_says;
use crate::support::screen::{self, COLUMNS};
use hooks_inspector_api::shell::quoted;
use hooks_testkit::http::{RawResponse, exchange, request};
use hooks_testkit::process::Service;
use hooks_testkit::receiver::{Receiver, Request, Script};
use hooks_testkit::{TIMEOUT, port, sign, until};
use std::net::SocketAddr;

const STRIPE_SECRET: &str = "whsec_secret_of_the_tests";

fn socket_address(url: &str) -> SocketAddr {
    let port = url
        .rsplit(':')
        .next()
        .and_then(|rest| rest.split('/').next())
        .expect("a port");
    ([127, 0, 0, 1], port.parse().expect("a number")).into()
}

/// Waits for the line in which a URL follows `label`, and returns that URL.
async fn url_after(dev: &Service, label: &str) -> String {
    until(TIMEOUT, label, async || {
        dev.logs()
            .lines()
            .filter_map(|line| line.trim_start().strip_prefix(label))
            .filter_map(|rest| rest.split_whitespace().next())
            .find(|word| word.starts_with("http"))
            .map(str::to_owned)
            .ok_or("no such line")
    })
    .await
}

async fn send(url: &str, method: &str, headers: &[(&str, &str)], body: &[u8]) -> RawResponse {
    let address = socket_address(url);
    let path = url.splitn(4, '/').nth(3).unwrap_or_default();
    let host = format!("localhost:{}", address.port());
    let headers = [&[("Host", host.as_str()), ("Connection", "close")], headers].concat();
    exchange(
        address,
        &request(method, &format!("/{path}"), &headers, body),
    )
    .await
}

/// Opens a sign-in link and presses the button.
async fn enter(link: &str) -> RawResponse {
    assert_eq!(send(link, "GET", &[], b"").await.status, 200);

    let (page, code) = link.split_once("?code=").expect("a code");
    let form = [("Content-Type", "application/x-www-form-urlencoded")];
    send(page, "POST", &form, format!("code={code}").as_bytes()).await
}

/// Replaces the path of hooksctl, which is in quotes if it has a space.
fn without_program_path(text: &str) -> String {
    let path = hooks_testkit::process::binary("hooksctl");
    text.replace(&quoted(&path.to_string_lossy()), "hooksctl")
}

/// Replaces numbers, codes and keys, which differ each time.
fn masked(text: &str) -> String {
    let mut out = String::new();
    for word in text.split_inclusive([' ', '\n', '\'', '?']) {
        let word = match word {
            word if word.starts_with("code=") => "code=CODE ",
            word if word.starts_with("key=") => &format!("key=KEY{}", &word[word.len() - 1..]),
            word => word,
        };
        out.push_str(&word.replace(|c: char| c.is_ascii_digit(), "0"));
    }
    out
}

#[tokio::test]
async fn dev_says_how_to_begin_and_shows_what_happens() {
    let project = Project::new();
    let dev = project.start(&[]).await;

    let logs = dev.logs();
    let ports: Vec<&str> = logs
        .split("http://localhost:")
        .skip(1)
        .map(|rest| &rest[..5])
        .collect();
    assert!(
        ports.iter().all(|port| port.parse::<u16>().is_ok()),
        "five digits: {logs}"
    );

    let text = masked(&without_program_path(&logs));
    let expected = "
  Open       http://localhost:00000/enter?code=CODE         signs you in (works once)
  Config     hooks.yaml (created)                                              changes apply at once

Try it, with a terminal for each command. Your app can replace the first:
  hooksctl receive 0000
  hooksctl forward demo --to localhost:0000/webhooks
  hooksctl send demo

Ctrl-C stops everything. Your data stays in .hooks/.";
    let lines: Vec<&str> = text.lines().map(str::trim_end).collect();
    let versions = masked(concat!(
        "hooks ",
        env!("CARGO_PKG_VERSION"),
        ", PostgreSQL 15"
    ));
    assert!(
        lines[0].starts_with("✓ Ready in ") && lines[0].ends_with(&versions),
        "{text}"
    );
    assert!(lines.join("\n").contains(expected), "{text}");

    project
        .run(&[
            "subscriptions",
            "add",
            "demo",
            "http://127.0.0.1:9/",
            "--name",
            "shop",
        ])
        .await
        .expect_success();
    project.run(&["send", "demo"]).await.expect_success();
    dev.wait_log("demo.greeting", TIMEOUT).await;
    dev.wait_log("connection refused, next attempt in", TIMEOUT)
        .await;

    let urls = project.read(".hooks/urls").expect("written");
    let ingest = urls.lines().find_map(|line| line.strip_prefix("ingest "));
    let demo = format!("{}/ingest/demo", ingest.expect("its address"));
    for _ in 0..3 {
        assert_eq!(send(&demo, "POST", &[], b"{}").await.status, 401);
    }

    dev.wait_log("rejected   header webhook-signature is missing", TIMEOUT)
        .await;
    let hint = without_program_path(&dev.wait_log("sources explain", TIMEOUT).await);
    assert_eq!(hint.trim(), "hooksctl sources explain demo");
    dev.wait_log("2 more, for the same reason", START).await;

    // A saved file and a normal end are no reason for warnings.
    let config = project.read("hooks.yaml").expect("created");
    std::fs::write(project.path("hooks.yaml"), format!("{config}\n# saved\n")).expect("save");
    dev.wait_log("the configuration has changed", TIMEOUT).await;

    until(TIMEOUT, "events after the change", async || {
        let sent = project.run(&["send", "demo"]).await;
        if sent.status.success() {
            Ok(())
        } else {
            Err(sent.stderr)
        }
    })
    .await;
    let before = dev.logs();
    dev.wait_log("demo/2", TIMEOUT).await;
    assert!(!before.contains("  ! "), "{before}");

    let logs = stop(dev).await;
    assert!(!logs.contains("  ! ") && !logs.contains("WARN"), "{logs}");
}

/// The arguments of each hooksctl command that ends a line of the text.
fn printed_commands(text: &str) -> Vec<Vec<String>> {
    without_program_path(text)
        .lines()
        .filter_map(|line| line.split_once("  hooksctl "))
        .map(|(_, command)| command.split(' ').map(str::to_owned).collect())
        .collect()
}

/// Runs the printed commands in their order. Each must succeed.
async fn follow(project: &Project, text: &str) {
    let commands = printed_commands(text);
    assert!(!commands.is_empty(), "{text}");

    for command in commands {
        let service = project.launch(&[]).args(command).start();
        let status = service.wait_exit(TIMEOUT).await;
        assert!(status.success(), "{text}\n{}", service.logs());
    }
}

#[tokio::test]
async fn commands_of_the_banner_get_an_event_to_the_receiver() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let banner = without_program_path(&dev.logs()).replace("3000", &port::free().to_string());
    let [receive, forward, send] = printed_commands(&banner)
        .try_into()
        .expect("three commands");
    let start = |command: Vec<String>| project.launch(&[]).args(command).start();

    let receiver = start(receive);
    let forward = start(forward);
    forward.wait_log("waiting for events", TIMEOUT).await;
    assert!(start(send).wait_exit(TIMEOUT).await.success());

    receiver.wait_log("demo.greeting", TIMEOUT).await;
    stop(dev).await;
}

#[tokio::test]
async fn commands_after_subscribing_to_a_source_of_the_file_get_an_event_to_the_receiver() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let receiver = Receiver::start().await;

    let url = receiver.url("/webhooks");
    let add = ["subscriptions", "add", "demo", &url, "--name", "app"];
    let added = project.run(&add).await.expect_success();
    follow(&project, &added.stderr).await;

    assert_eq!(receiver.requests_to("/webhooks").len(), 1);
    stop(dev).await;
}

/// Responds as a handler that checks Stripe's signature, and then reads `data.object`.
fn stripe_handler(request: &Request) -> Script {
    let signature = request.header("stripe-signature").unwrap_or_default();
    let time = signature.trim_start_matches("t=").split(',').next();
    let time = time.and_then(|text| text.parse().ok()).unwrap_or(0);
    let expected = sign::stripe(STRIPE_SECRET, time, &request.body);

    if !expected.iter().any(|(_, value)| value == signature) {
        return Script::status(400);
    }
    let has_object = request.json()["data"]["object"]["id"].is_string();
    Script::status(if has_object { 200 } else { 500 })
}

#[tokio::test]
async fn commands_after_adding_a_subscription_get_an_event_to_a_stripe_handler() {
    let project = Project::new();
    let dev = project.start(&[]).await;
    let handler = Receiver::start().await;
    handler.respond_elsewhere_with(stripe_handler);

    std::fs::write(project.path("secret"), STRIPE_SECRET).expect("write");
    let add = ["sources", "add", "stripe", "--secret-file", "secret"];
    let added = project.run(&add).await.expect_success();
    let listen = "stripe listen --forward-to http://localhost:";
    assert!(added.stderr.contains(listen), "{added:?}");

    for (name, options, suggestion) in [
        ("empty", &[][..], "send stripe"),
        ("stored", &[], "replay stripe/1"),
        ("earlier", &["--after", "0"], "Check that they arrive"),
    ] {
        let url = handler.url(&format!("/{name}"));
        let add = ["subscriptions", "add", "stripe", &url, "--name", name];
        let added = project
            .run(&[&add, options].concat())
            .await
            .expect_success();
        assert!(added.stderr.contains(suggestion), "{added:?}");

        follow(&project, &added.stderr).await;

        let delivered = ["deliveries", "list", "-s", name, "--state", "delivered"];
        let listed = project.run(&delivered).await.expect_success();
        assert!(listed.stdout.contains("stripe/1"), "{name}: {listed:?}");
    }
    stop(dev).await;
}

/// Adds a provider's source with a wrong secret, sends a sample, and then sets the right secret.
async fn correct_secret_after_a_sample(project: &Project, provider: &str, secret: &str) {
    std::fs::write(project.path("wrong"), "whsec_with_a_typing_error").expect("write");
    std::fs::write(project.path("right"), secret).expect("write");

    for command in [
        &["sources", "add", provider, "--secret-file", "wrong"][..],
        &["send", provider],
        &["sources", "set-secret", provider, "--secret-file", "right"],
    ] {
        project.run(command).await.expect_success();
    }
}

#[tokio::test]
async fn suggested_commands_get_a_sample_with_a_wrong_secret_to_a_github_handler() {
    const RIGHT: &str = "the-secret-of-the-handler";
    let project = Project::new();
    let dev = project.start(&[]).await;
    let handler = Receiver::start().await;
    handler.respond("/", Script::status(404));
    handler.respond_with("/webhooks", |request| {
        let expected = sign::github(RIGHT, "", "", &request.body);
        let signature = request.header("x-hub-signature-256");
        let is_signed = expected
            .iter()
            .any(|(_, value)| Some(&**value) == signature);
        Script::status(if is_signed { 200 } else { 401 })
    });

    correct_secret_after_a_sample(&project, "github", RIGHT).await;

    let replay = async |path: &str| {
        let url = handler.url(path);
        project.run(&["replay", "github/1", "--to", &url]).await
    };
    let not_found = replay("").await;
    assert!(
        format!("{not_found:?}").contains("--to has no path"),
        "{not_found:?}"
    );

    let rejected = replay("/webhooks").await;
    assert!(!rejected.status.success());
    follow(&project, &(rejected.stdout + &rejected.stderr)).await;

    let url = handler.url("/webhooks");
    let add = ["subscriptions", "add", "github", &url, "--name", "app"];
    let added = project.run(&add).await.expect_success();
    let (first_test, _offer) = added
        .stderr
        .split_once("github has stored 1 event")
        .expect("an offer of the stored event");
    follow(&project, first_test).await;

    let delivered = ["deliveries", "list", "--state", "delivered"];
    let listed = project.run(&delivered).await.expect_success();
    assert!(listed.stdout.contains("github/2"), "{listed:?}");
    stop(dev).await;
}

#[tokio::test]
async fn command_of_stripe_quotes_the_address_and_whoami_suggests_no_login() {
    let project = Project::new();
    let dev = project.start(&[]).await;

    let url = "http://localhost:1/$(id)";
    let add = ["sources", "add", "stripe", "--public-url", url];
    let added = project.run(&add).await.expect_success();
    let listen = format!("--forward-to '{url}'");
    assert!(added.stderr.contains(&listen), "{added:?}");

    let whoami = project.run(&["whoami"]).await;
    assert!(
        whoami.stderr.contains("don't have to sign in"),
        "{whoami:?}"
    );
    stop(dev).await;
}

#[tokio::test]
async fn first_commands_fit_into_80_columns() {
    let project = Project::new();
    let dev = project
        .launch(&["dev", "--ports", "0"])
        .called_by_name()
        .terminal(COLUMNS)
        .start();
    dev.wait_log("Your data stays in .hooks/.", START).await;

    // Text on the right stays in its column, however long the version is.
    let version = env!("CARGO_PKG_VERSION");
    let first = screen::shown(&dev).replace(
        &format!("hooks {version}"),
        &format!("{:>1$}", "hooks X.Y.Z", "hooks ".len() + version.len()),
    );
    let expected = "
✓ Ready in N s                                      hooks X.Y.Z, PostgreSQL VERSION

  Open       http://localhost:PORT/enter?code=CODE
             signs you in (works once)
  Config     hooks.yaml (created)                          changes apply at once

Try it, with a terminal for each command. Your app can replace the first:
  hooksctl receive 3000
  hooksctl forward demo --to localhost:PORT/webhooks
  hooksctl send demo

Ctrl-C stops everything. Your data stays in .hooks/.";
    assert_eq!(first, expected.trim_start(), "\n{first}\n");

    let (code, help) = screen::run(project.launch(&["--help"])).await;
    assert_eq!(code, 0, "\n{help}\n");
    assert_eq!(
        help.as_str(),
        include_str!("first_minutes_help.txt").trim_end(),
        "\n{help}\n"
    );

    until(TIMEOUT, "the first run of maintenance", async || {
        !project
            .run(&["doctor"])
            .await
            .stdout
            .contains("Maintenance")
    })
    .await;

    let (code, summary) = screen::run(project.launch(&["doctor"])).await;
    let summary = summary.replace(version, "X.Y.Z");
    let expected = "
✓ Configuration   hooks.yaml, 1 source
✓ Database        PostgreSQL VERSION, clock in step, schema current
✓ Services        ingest, subscribe, push-worker, inspector (X.Y.Z)
✓ Stream          demo responds in N ms
✓ Problems        none
Nothing needs attention.";
    assert_eq!(code, 0, "\n{summary}\n");
    assert_eq!(summary.as_str(), expected.trim_start(), "\n{summary}\n");

    stop(dev).await;

    let (code, refusal) = screen::run(project.launch(&["send", "demo"])).await;
    let expected = "
error: the relay is not running
  start it:          hooksctl dev
  or use another:    hooksctl send demo --ingest https://…";
    assert_eq!(code, 5, "\n{refusal}\n");
    assert_eq!(refusal.as_str(), expected.trim_start(), "\n{refusal}\n");

    let (code, summary) = screen::run(project.launch(&["doctor"])).await;
    let expected = "
✓ Configuration   hooks.yaml, 1 source
✕ Services        not running
                    hooksctl dev
1 problem";
    assert_eq!(code, 5, "\n{summary}\n");
    assert_eq!(summary.as_str(), expected.trim_start(), "\n{summary}\n");
}

#[tokio::test]
async fn command_of_the_first_page_sends_the_first_event() {
    let project = Project::new();
    let dev = project.start(&[]).await;

    let link = url_after(&dev, "Open").await;
    let signed_in = enter(&link).await;
    let cookie = signed_in
        .header("set-cookie")
        .and_then(|cookie| cookie.split(';').next())
        .expect("a cookie");

    let home = link.split("enter?").next().expect("an address");
    let page = send(home, "GET", &[("Cookie", cookie)], b"").await.text();
    let (_, rest) = page
        .split_once("<pre id=\"send\">")
        .unwrap_or_else(|| panic!("{page}"));
    let (command, _) = rest.split_once("</pre>").expect("an end");
    assert!(command.ends_with("hooksctl send demo"), "{command}");

    project.run(&["send", "demo"]).await.expect_success();
    dev.wait_log("demo/1", TIMEOUT).await;
    stop(dev).await;
}

#[tokio::test]
async fn link_of_dev_signs_in_once_and_is_in_no_log() {
    let project = Project::new();
    let dev = project.start(&["--verbose"]).await;
    let first = url_after(&dev, "Open").await;

    let response = enter(&first).await;
    assert_eq!(response.status, 303, "{}", response.text());
    assert_eq!(
        response.header("location"),
        Some("/"),
        "{}",
        response.text()
    );
    assert_eq!(send(&first, "GET", &[], b"").await.status, 410);

    let open = project.run(&["open"]).await.expect_success();
    let second = open.stdout.trim().to_owned();
    assert_ne!(first, second);
    assert_eq!(enter(&second).await.status, 303);

    let logs = stop(dev).await;
    let code = |link: &str| link.split_once("code=").expect("a code").1.to_owned();
    assert_eq!(
        logs.matches(&code(&first)).count(),
        1,
        "only the greeting has it: {logs}"
    );
    assert!(!logs.contains(&code(&second)), "{logs}");

    let output = project.run(&["open"]).await;
    assert_says(&output, 5, &["the relay is not running", "hooksctl dev"]);
}

#[tokio::test]
async fn existing_configuration_is_kept_and_its_first_source_is_shown() {
    let project = Project::new();
    let yaml = "sources:\n  github: {verifier: github, secret: a-secret-of-the-tests}\n";
    std::fs::write(project.path("hooks.yaml"), yaml).expect("write");

    let dev = project.start(&[]).await;

    let logs = dev.logs();
    assert!(
        logs.contains("send github") && logs.contains("forward github --to localhost:3000"),
        "{logs}"
    );
    assert!(
        !logs.contains("(created)") && !logs.contains("curl"),
        "{logs}"
    );
    assert_eq!(project.read("hooks.yaml").as_deref(), Some(yaml));
    stop(dev).await;
}

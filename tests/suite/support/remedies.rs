//! Takes the remedy from a message, and applies it.

use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Output;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};

/// The code between backticks that begins with `start`.
pub fn code<'a>(text: &'a str, start: &str) -> &'a str {
    let mut codes = text.split('`').skip(1).step_by(2);
    let found = codes.find(|code| code.starts_with(start));
    found.unwrap_or_else(|| panic!("no `{start}…` in: {text}"))
}

/// Runs the command that a message suggests after `purpose`.
pub async fn follow(relay: &Relay, text: &str, purpose: &str) -> Output {
    let line = text.lines().find(|line| line.contains(purpose));
    let line = line.unwrap_or_else(|| panic!("no `{purpose}` in: {text}"));
    let (_, command) = line.split_once("hooksctl ").expect("a command");

    let mut words = Vec::new();
    for (index, part) in command.split('\'').enumerate() {
        let is_quoted = index % 2 == 1;
        if is_quoted {
            words.push(part);
        } else {
            words.extend(part.split_whitespace());
        }
    }
    relay.ctl(&words).await
}

/// Waits until `sources explain` shows a rejected request, and returns what it prints.
pub async fn explanation(relay: &Relay, source: &str) -> String {
    until(TIMEOUT, "a rejected request", async || {
        let explain = ["sources", "explain", source];
        let output = relay.try_ctl_with(&explain, &[]).await;
        if output.code() != 1 {
            return Err(output.stderr);
        }
        Ok(output.stdout)
    })
    .await
}

/// Submits a form of the web pages, and returns the page.
pub async fn submit(relay: &Relay, path: &str, form: &str) -> String {
    let authorization = format!("Bearer {ADMIN}");
    let headers = [
        ("Authorization", authorization.as_str()),
        ("Content-Type", "application/x-www-form-urlencoded"),
    ];
    let bytes = request("POST", path, &headers, form.as_bytes());
    exchange(relay.address(Program::Inspector), &bytes)
        .await
        .text()
}

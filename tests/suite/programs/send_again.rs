//! `r` in `hooksctl forward`, in a real shell with job control under tmux.

use crate::support::{TOKEN, shop_relay, store_event};
use hooks_testkit::process::{Signal, binary};
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::process::Command;
use tempfile::TempDir;

const FORWARD: &str = "\"$HOOKSCTL\" forward shop --to $TO --after 0";
const OFFER: &str = "r + Enter";

/// A relay, a handler that responds with 422 at first, and bash in a terminal of 80 columns.
struct DevSetup {
    relay: Relay,
    home: TempDir,
}

impl DevSetup {
    /// Starts everything, and types `command`.
    async fn run(command: &str) -> Self {
        let relay = shop_relay().start(&Program::ALL).await;
        relay.db.add_token(TOKEN, "listener", &["shop"]).await;
        let home = tempfile::tempdir().expect("a folder");
        let setup = Self { relay, home };
        setup.respond_with(422);

        let shell = "PS1='ready> ' exec bash --norc";
        setup.tmux(&["new-session", "-d", "-x", "80", "-y", "100", shell]);
        setup.wait_for_last_line("ready>").await;
        setup.enter(command);
        setup
    }

    fn tmux(&self, args: &[&str]) -> String {
        let output = Command::new("tmux")
            .args(["-S", "socket", "-f", "/dev/null"])
            .args(args)
            .current_dir(self.home.path())
            .env_clear()
            .envs(self.relay.hooksctl(TOKEN).env())
            .envs([("LC_ALL", "C.UTF-8"), ("SHELL", "/bin/sh")])
            .env("PATH", std::env::var("PATH").expect("a PATH"))
            .env("HOME", self.home.path())
            .env("HOOKSCTL", binary("hooksctl"))
            .env("TO", self.relay.receiver.url("/"))
            .output()
            .expect("tmux is installed");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn enter(&self, line: &str) {
        self.tmux(&["send-keys", line, "Enter"]);
    }

    fn press(&self, key: &str) {
        self.tmux(&["send-keys", key]);
    }

    /// Waits until the screen meets a condition, and returns the screen.
    async fn wait_until(&self, what: &str, is_met: impl Fn(&str) -> bool) -> String {
        until(TIMEOUT, what, async || {
            let screen = self.tmux(&["capture-pane", "-p", "-J"]);
            if is_met(screen.trim_end()) {
                Ok(screen)
            } else {
                Err(screen)
            }
        })
        .await
    }

    async fn wait_for(&self, text: &str) -> String {
        self.wait_until(text, |screen| screen.contains(text)).await
    }

    async fn wait_for_last_line(&self, line: &str) -> String {
        self.wait_until(line, |screen| screen.lines().next_back() == Some(line))
            .await
    }

    async fn wait_for_offer(&self, counts: &str, sequence: i64) -> String {
        let line = format!("{counts} · {OFFER} sends shop/{sequence} again");
        self.wait_for_last_line(&line).await
    }

    fn respond_with(&self, status: u16) {
        self.relay.receiver.respond("/", Script::status(status));
    }

    async fn store(&self, sequence: i64) {
        let body = sequence.to_string();
        let stored = store_event(&self.relay, "shop", &[], body.as_bytes()).await;
        assert_eq!(stored, sequence);
    }

    /// The events that the handler has got, such as `1 2 2`.
    fn received(&self) -> String {
        let requests = self.relay.receiver.requests();
        let numbers: Vec<&str> = requests
            .iter()
            .filter_map(|request| request.header("x-hooks-sequence"))
            .collect();
        numbers.join(" ")
    }
}

impl Drop for DevSetup {
    fn drop(&mut self) {
        self.tmux(&["kill-server"]);
    }
}

#[tokio::test]
async fn r_sends_the_newest_event_first_and_the_rest_get_one_command_on_exit() {
    let setup = DevSetup::run(FORWARD).await;
    for sequence in 1..=4 {
        setup.store(sequence).await;
    }
    setup.wait_for_offer("0 delivered, 4 given up", 4).await;

    // Even a 500 gets only one attempt.
    setup.respond_with(500);
    setup.enter("r");
    setup.wait_for("· sent again").await;
    setup.wait_for_offer("0 delivered, 4 given up", 4).await;

    setup.respond_with(200);
    setup.enter("r");
    setup.wait_for_offer("1 delivered, 3 given up", 3).await;
    setup.enter("r");
    let screen = setup.wait_for_offer("2 delivered, 2 given up", 2).await;
    assert_eq!(screen.matches(OFFER).count(), 1, "{screen}");
    assert_eq!(screen.matches("· sent again").count(), 3, "{screen}");
    assert_eq!(setup.received(), "1 2 3 4 4 4 3");

    let reported = "select count(*) from forward_results where status = 200";
    setup.relay.db.wait_for(reported, "2").await;

    setup.press("C-c");
    let screen = setup.wait_for_last_line("ready>").await;
    assert!(screen.contains("continues after shop/4."), "{screen}");
    assert!(screen.contains("replay shop/1..2 --to"), "{screen}");
    assert_eq!(screen.matches("replay shop/").count(), 1, "{screen}");
}

#[tokio::test]
async fn r_takes_a_number_and_other_input_is_explained() {
    let setup = DevSetup::run(FORWARD).await;
    for sequence in 1..=3 {
        setup.store(sequence).await;
    }
    setup.wait_for_offer("0 delivered, 3 given up", 3).await;

    // An event that fails again becomes the last failure.
    setup.enter("r 2");
    setup.wait_for_offer("0 delivered, 3 given up", 2).await;

    setup.respond_with(200);
    setup.enter("r 1");
    setup.wait_for_offer("1 delivered, 2 given up", 2).await;
    setup.enter("r shop/1");
    setup.wait_for_offer("2 delivered, 2 given up", 2).await;

    for (line, explanation) in [
        ("retry", "or r 3 for event"),
        ("r 4", "shop/4 has not been forwarded yet"),
        ("r other/1", "only the events of shop"),
    ] {
        setup.enter(line);
        setup.wait_for(explanation).await;
    }
    assert_eq!(setup.received(), "1 2 3 2 1 1");
}

#[tokio::test]
async fn erased_and_replayed_events_are_no_longer_offered() {
    let setup = DevSetup::run(FORWARD).await;
    setup.store(1).await;
    setup.store(2).await;
    setup.wait_for_offer("0 delivered, 2 given up", 2).await;
    setup.respond_with(200);

    setup.relay.ctl(&["replay", "shop/2", "--listeners"]).await;
    setup.wait_for_offer("1 delivered, 1 given up", 1).await;

    let erase = ["events", "erase", "shop/1", "--yes"];
    setup.relay.ctl(&erase).await;
    setup.enter("r");
    setup.wait_for("shop/1 was erased").await;

    setup.enter("r");
    setup.wait_for("there is no event to send again").await;
    assert_eq!(setup.received(), "1 2 2");
}

#[tokio::test]
async fn r_ends_the_retries_of_an_event_that_it_delivers() {
    let setup = DevSetup::run(&format!("{FORWARD} --max-attempts 0")).await;
    setup.relay.receiver.respond_with("/", |request| {
        let is_replay = request.header("x-hooks-replay").is_some();
        Script::status(if is_replay { 200 } else { 500 })
    });
    setup.store(1).await;
    setup.wait_for("trying shop/1 again").await;

    setup.enter("r");

    setup.wait_for_last_line("1 delivered").await;
    setup.press("C-c");
    setup.wait_for("continues after shop/1.").await;
}

#[tokio::test]
async fn offer_outlasts_the_end_of_input_and_a_silent_relay() {
    let setup = DevSetup::run(FORWARD).await;
    setup.store(1).await;
    setup.wait_for_offer("0 delivered, 1 given up", 1).await;
    setup.press("C-d");

    setup.relay.subscribe().signal(Signal::Stop);
    setup.enter("r");
    setup.wait_for("shop/1 was not sent again").await;
    setup.relay.subscribe().signal(Signal::Cont);

    setup.respond_with(200);
    setup.enter("r");
    setup.wait_for_last_line("1 delivered").await;
}

#[tokio::test]
async fn background_job_keeps_forwarding_and_leaves_the_input_to_the_shell() {
    let setup = DevSetup::run(&format!("{FORWARD} &")).await;
    setup.wait_for("Ctrl-C to stop").await;

    // The job begins in the background, and later returns there while it waits for input.
    for sequence in 1..=2 {
        setup.enter(&format!("echo shell-$((0 + {sequence}))"));
        setup.wait_for(&format!("shell-{sequence}")).await;
        setup.respond_with(422);
        setup.store(sequence).await;
        setup.wait_for(&format!("replay shop/{sequence} ")).await;

        setup.enter("fg");
        let counts = format!("{} delivered, 1 given up", sequence - 1);
        setup.wait_for_offer(&counts, sequence).await;
        setup.respond_with(200);
        setup.enter("r");
        let counts = format!("{sequence} delivered");
        setup.wait_for_last_line(&counts).await;

        setup.press("C-z");
        setup.wait_for_last_line("ready>").await;
        setup.enter("bg");
    }

    assert_eq!(setup.received(), "1 1 2 2");
}

#[tokio::test]
async fn without_a_keyboard_nothing_is_read_and_each_event_gets_its_command() {
    for ending in ["<&-", "</dev/null", "< <(yes r)", "| cat", "--json"] {
        let setup = DevSetup::run(&format!("{FORWARD} {ending}")).await;
        setup.store(1).await;
        setup.wait_for("replay shop/1 ").await;

        setup.enter("r");
        setup.store(2).await;
        let screen = setup.wait_for("replay shop/2 ").await;
        assert!(!screen.contains(OFFER), "{ending}: {screen}");

        setup.press("C-c");
        let screen = setup.wait_for_last_line("ready>").await;
        assert!(!screen.contains("shop/1..2"), "{ending}: {screen}");
        assert_eq!(setup.received(), "1 2", "{ending}");
    }
}

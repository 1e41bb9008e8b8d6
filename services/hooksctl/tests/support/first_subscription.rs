//! Stored events, and the answers to the question whether a subscription should get them.

use super::relay::{as_admin, store_demo, wait_for_deliveries};
use super::screen::COLUMNS;
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::Relay;

/// Stores an event for each text, which is its id and its body.
pub async fn store(relay: &Relay, bodies: &[&str]) {
    for body in bodies {
        store_demo(relay, body, body.as_bytes()).await;
    }
}

/// The bodies that a subscription's handler has got, once `count` deliveries are complete.
pub async fn received(relay: &Relay, name: &str, count: usize) -> Vec<String> {
    wait_for_deliveries(relay, name, "delivered", count, 1).await;
    let requests = relay.receiver.requests_to(&format!("/{name}"));
    let bodies = requests.iter().map(|request| &request.body);
    bodies
        .map(|body| String::from_utf8_lossy(body).into_owned())
        .collect()
}

/// Runs a command on a terminal, and types the answer to each question. Returns the screen.
pub async fn answer(relay: &Relay, args: &[&str], dialogue: &[(&str, &str)]) -> String {
    let command = as_admin(relay).launch(args).terminal(COLUMNS).start();
    for (question, answer) in dialogue {
        command.wait_log(question, TIMEOUT).await;
        command.write(answer);
    }

    let status = command.wait_exit(TIMEOUT).await;
    assert!(status.success(), "{}", command.logs());
    command.logs()
}

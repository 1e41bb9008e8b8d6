//! Starts and interrupts `forward`, and reads what its receiver got.

use super::relay::as_listener;
use hooks_testkit::process::{Service, Signal};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::Relay;
use hooks_testkit::{TIMEOUT, sign};

/// Forwards all stored events to `/hook` of the receiver.
pub fn forward(relay: &Relay, receiver: &Receiver, more: &[&str]) -> Service {
    let to = receiver.url("/hook");
    as_listener(relay)
        .launch(&[&["forward", "demo", "--to", &to, "--after", "0"], more].concat())
        .start()
}

pub async fn interrupt(forward: Service) -> String {
    forward.signal(Signal::Int);
    assert_eq!(forward.wait_exit(TIMEOUT).await.code(), Some(130));
    forward.logs()
}

/// The bodies of all requests except probes.
pub fn bodies(receiver: &Receiver) -> Vec<String> {
    receiver
        .requests()
        .iter()
        .filter(|request| request.method() != "OPTIONS")
        .map(|request| String::from_utf8_lossy(&request.body).into_owned())
        .collect()
}

/// An application that checks signatures as the providers' libraries do. It rejects old or wrong
/// ones with 401.
pub async fn strict_receiver(secret: &'static str) -> Receiver {
    let receiver = Receiver::start().await;
    receiver.respond_with("/hook", move |request| {
        let id = request.header("webhook-id").unwrap_or_default();
        let at = request
            .header("webhook-timestamp")
            .and_then(|text| text.parse().ok())
            .unwrap_or(0);
        let expected = sign::standard_webhooks(secret, id, at, &request.body);
        let is_signed = expected
            .iter()
            .all(|(name, value)| request.head.header_all(name) == [value.as_bytes()]);

        Script::status(if is_signed && sign::now() - at < 300 {
            200
        } else {
            401
        })
    });
    receiver
}

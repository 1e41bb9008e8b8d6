//! A webhook receiver for the container suite: `receiver <address:port>`. It returns 200 for every
//! request and records a line about it. `GET /ledger` returns these lines.
//! `PUT /control?delay=<milliseconds>&status=<code>` changes the later responses. With
//! `fail_every=<n>`, the first attempt of every nth event gets 500, and with `reject_path=<path>`,
//! every request for that path.

use hooks_testkit::receiver::{Receiver, Request, Script};
use parking_lot::Mutex;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::time::Duration;

#[derive(Debug)]
struct Behaviour {
    delay_ms: AtomicU64,
    status: AtomicU16,
    fail_every: AtomicU64,
    reject_path: Mutex<String>,
}

impl Behaviour {
    fn status_for(&self, request: &Request) -> u16 {
        let header = request.header("x-hooks-sequence").unwrap_or_default();
        let sequence: u64 = header.parse().unwrap_or(0);
        let fail_every = self.fail_every.load(Ordering::Relaxed);

        let fails_once = sequence.checked_rem(fail_every) == Some(0);
        let is_first_attempt = request.header("x-hooks-attempt") == Some("1");
        let is_down = self.reject_path.lock().as_str() == request.path();
        if is_down || (fails_once && is_first_attempt) {
            return 500;
        }
        self.status.load(Ordering::Relaxed)
    }
}

#[tokio::main]
async fn main() {
    let address = std::env::args()
        .nth(1)
        .expect("usage: receiver <address:port>");
    let receiver = Receiver::start_on(address.parse().expect("an address and port")).await;

    let behaviour = Arc::new(Behaviour {
        delay_ms: AtomicU64::new(0),
        status: AtomicU16::new(200),
        fail_every: AtomicU64::new(0),
        reject_path: Mutex::default(),
    });
    let ledger = Arc::new(Mutex::new(String::new()));
    let shared = ledger.clone();
    receiver.respond_elsewhere_with(move |request| match (request.method(), request.path()) {
        ("GET", "/ledger") => Script::status(200).body(shared.lock().clone()),
        ("PUT", "/control") => control(&behaviour, request),
        ("OPTIONS", _) => Script::status(behaviour.status.load(Ordering::Relaxed)),
        _ => {
            let status = behaviour.status_for(request);
            shared.lock().push_str(&line(request));
            Script::status(status).delay(Duration::from_millis(
                behaviour.delay_ms.load(Ordering::Relaxed),
            ))
        }
    });

    std::future::pending::<()>().await;
}

fn control(behaviour: &Behaviour, request: &Request) -> Script {
    let (_, query) = request.target().split_once('?').unwrap_or_default();
    for (key, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        match key {
            "delay" => behaviour
                .delay_ms
                .store(value.parse().unwrap_or(0), Ordering::Relaxed),
            "status" => behaviour
                .status
                .store(value.parse().unwrap_or(200), Ordering::Relaxed),
            "fail_every" => behaviour
                .fail_every
                .store(value.parse().unwrap_or(0), Ordering::Relaxed),
            "reject_path" => value.clone_into(&mut *behaviour.reject_path.lock()),
            _ => return Script::status(400),
        }
    }
    Script::status(200)
}

fn line(request: &Request) -> String {
    let header = |name: &str| request.header(name).unwrap_or_default();
    let entry = json!({
        "path": request.path(),
        "event": header("x-hooks-event-id"),
        "sequence": header("x-hooks-sequence"),
        "delivery": header("x-hooks-delivery"),
        "attempt": header("x-hooks-attempt"),
        "traceparent": header("traceparent"),
        "tracestate": header("tracestate"),
    });
    format!("{entry}\n")
}

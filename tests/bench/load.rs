//! Sends signed webhooks of 1.5 KB, to the relay or to another server that accepts them.

use crate::ingest::LoadProfile;
use crate::receiver;
use hooks_testkit::sign;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;

pub const SECRET: &str = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);
/// The header with the time at which a request was made, in microseconds since [`START`].
const SENT_AT: &str = "x-sent-at";
static START: LazyLock<Instant> = LazyLock::new(Instant::now);
static CUSTOM_BODIES: OnceLock<Vec<Vec<u8>>> = OnceLock::new();

/// Makes [`body`] return these lines in turn.
pub fn use_bodies(lines: Option<Arc<str>>) {
    if let Some(lines) = lines {
        CUSTOM_BODIES.get_or_init(|| {
            lines
                .lines()
                .filter(|line| !line.is_empty())
                .map(Vec::from)
                .collect()
        });
    }
}

/// A body from `--bodies`, or one of about 1.5 KB, similar to those of real providers.
pub fn body(number: u64) -> Vec<u8> {
    if let Some(bodies) = CUSTOM_BODIES.get() {
        return bodies[number as usize % bodies.len()].clone();
    }

    static PARTS: LazyLock<Vec<String>> = LazyLock::new(|| {
        let filler: String = (0..31)
            .map(|n| format!(r#""field_{n}":"value # of an ordinary event","#))
            .collect();
        let body = format!(r#"{{"type":"deploy_ended","data":{{{filler}"id":"evt-#"}}}}"#);
        body.split('#').map(str::to_owned).collect()
    });
    PARTS.join(&number.to_string()).into_bytes()
}

/// The bytes of a new signed request, and its event's id.
fn request(source: &str) -> (String, Vec<u8>) {
    let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
    let id = format!("evt-{number}");
    let body = body(number);

    let mut head = format!(
        "POST /ingest/{source} HTTP/1.1\r\nHost: relay\r\nContent-Type: application/json\r\n"
    );
    for (name, value) in sign::standard_webhooks(SECRET, &id, sign::now(), &body) {
        head.push_str(&format!("{name}: {value}\r\n"));
    }
    head.push_str(&format!("{SENT_AT}: {}\r\n", START.elapsed().as_micros()));
    head.push_str(&format!("Content-Length: {}\r\n\r\n", body.len()));

    (id, [head.as_bytes(), &body].concat())
}

/// How long ago the webhook was sent whose delivery has this head.
pub fn milliseconds_since_sent(head: &str) -> f64 {
    let micros = receiver::header(head, SENT_AT).and_then(|text| text.parse().ok());
    let sent_at = Duration::from_micros(micros.expect("the time of sending"));
    (START.elapsed() - sent_at).as_secs_f64() * 1000.0
}

/// The bytes of a new request in the format of another server. `template` is its head, an empty
/// line, and its body, in which `{body}` stands for the event.
fn request_from_template(template: &str) -> Vec<u8> {
    let (head, text) = template
        .split_once("\n\n")
        .expect("an empty line between the head and the body");
    let event = String::from_utf8(body(NEXT_NUMBER.fetch_add(1, Ordering::Relaxed))).expect("JSON");
    let body = text.trim_end().replace("{body}", &event);
    let head = head.replace('\n', "\r\n");
    format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into_bytes()
}

/// A connection that sends one request after the other.
struct Connection {
    stream: TcpStream,
    buffer: Vec<u8>,
}

impl Connection {
    async fn open(address: SocketAddr) -> Self {
        let stream = TcpStream::connect(address)
            .await
            .expect("connect to the measured server");
        stream.set_nodelay(true).expect("nodelay");
        Self {
            stream,
            buffer: Vec::with_capacity(1024),
        }
    }

    /// Sends a request and reads the whole response. Panics unless the status is 2xx.
    async fn send(&mut self, request: &[u8]) {
        self.stream
            .write_all(request)
            .await
            .expect("send a request");

        self.buffer.clear();
        loop {
            let read = self
                .stream
                .read_buf(&mut self.buffer)
                .await
                .expect("a response");
            assert!(read > 0, "the server closed the connection");

            let mut headers = [httparse::EMPTY_HEADER; 32];
            let mut response = httparse::Response::new(&mut headers);
            let parsed = response.parse(&self.buffer).expect("an HTTP response");
            let httparse::Status::Complete(head) = parsed else {
                continue;
            };

            let status = response.code.unwrap_or_default();
            assert!(
                (200..300).contains(&status),
                "the server responded with {status}"
            );

            let length = response
                .headers
                .iter()
                .find(|header| header.name.eq_ignore_ascii_case("content-length"));
            let length =
                length.and_then(|header| std::str::from_utf8(header.value).ok()?.parse().ok());
            if self.buffer.len() >= head + length.unwrap_or(0) {
                return;
            }
        }
    }
}

/// Sends over several connections until `stop` is true. Each waits for the response before it sends
/// the next request. Returns the number of accepted requests.
pub async fn closed_loop(
    address: SocketAddr,
    profile: LoadProfile,
    template: Option<Arc<str>>,
    stop: Arc<AtomicBool>,
) -> u64 {
    let LoadProfile {
        connections,
        sources,
        ..
    } = profile;

    let mut tasks = JoinSet::new();
    for connection in 0..connections {
        let stop = stop.clone();
        let template = template.clone();
        tasks.spawn(async move {
            let mut link = Connection::open(address).await;
            let mut accepted = 0;
            while !stop.load(Ordering::Relaxed) {
                let source = format!(
                    "s{}",
                    (connection + accepted as usize * connections) % sources
                );
                let bytes = match &template {
                    Some(template) => request_from_template(template),
                    None => request(&source).1,
                };

                link.send(&bytes).await;
                accepted += 1;
            }
            accepted
        });
    }

    tasks.join_all().await.into_iter().sum()
}

/// Sends a number of events to the source `s0`, as fast as 16 connections can.
pub async fn burst(address: SocketAddr, events: usize) {
    let left = Arc::new(AtomicU64::new(events as u64));
    let mut connections = JoinSet::new();
    for _ in 0..events.min(16) {
        let left = left.clone();
        connections.spawn(async move {
            let mut link = Connection::open(address).await;
            while take_one(&left) {
                link.send(&request("s0").1).await;
            }
        });
    }

    connections.join_all().await;
}

/// Decrements the counter. Returns false if it is already zero.
fn take_one(counter: &AtomicU64) -> bool {
    counter
        .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
            left.checked_sub(1)
        })
        .is_ok()
}

/// Sends events to the source `s0` on a fixed schedule over 16 connections, however long the
/// responses take. Returns the id of each event and the time of its response.
pub async fn open_loop(
    address: SocketAddr,
    per_second: u32,
    duration: Duration,
) -> UnboundedReceiver<(String, Instant)> {
    let (accepted, results) = unbounded_channel();
    let mut queues = Vec::new();
    for _ in 0..16 {
        let (queue, mut jobs) = unbounded_channel::<(String, Vec<u8>)>();
        let accepted = accepted.clone();
        let mut link = Connection::open(address).await;
        tokio::spawn(async move {
            while let Some((id, request)) = jobs.recv().await {
                link.send(&request).await;
                let _ = accepted.send((id, Instant::now()));
            }
        });
        queues.push(queue);
    }

    tokio::spawn(async move {
        let began = tokio::time::Instant::now();
        for number in 0..(f64::from(per_second) * duration.as_secs_f64()) as u32 {
            tokio::time::sleep_until(began + Duration::from_secs(1) * number / per_second).await;
            queues[number as usize % queues.len()]
                .send(request("s0"))
                .expect("a connection");
        }
    });

    results
}

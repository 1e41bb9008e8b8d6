//! Reads streams of server-sent events, from the relay or from another server. Each message has one
//! line with data.

use crate::relay::LISTENER;
use hooks_testkit::until;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinSet;

const DATA: &[u8] = b"\ndata:";
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(120);

/// Listeners that count their messages. Dropping the value disconnects them.
#[derive(Debug)]
pub struct Listeners {
    counts: Arc<Counts>,
    _tasks: JoinSet<()>,
}

#[derive(Debug, Default)]
struct Counts {
    connected: AtomicUsize,
    messages: AtomicUsize,
    /// When each read that contained a message ended.
    reads: Mutex<Vec<Instant>>,
}

impl Listeners {
    /// Connects listeners of the source `s0`, and returns when all of them are connected.
    pub async fn connect(address: SocketAddr, listeners: usize, since: &str) -> Self {
        let counts = Arc::<Counts>::default();
        let mut tasks = JoinSet::new();
        for _ in 0..listeners {
            tasks.spawn(count(open(address, since).await, counts.clone()));
        }

        let all = async || counts.connected.load(Ordering::Relaxed) == listeners;
        until(CATCH_UP_TIMEOUT, "the listeners to be connected", all).await;

        Self {
            counts,
            _tasks: tasks,
        }
    }

    /// Waits until they have this many messages together. Returns when messages arrived since the
    /// last call.
    pub async fn wait(&self, messages: usize) -> Vec<Instant> {
        let all = async || self.counts.messages.load(Ordering::Acquire) >= messages;
        until(10 * CATCH_UP_TIMEOUT, "all messages to arrive", all).await;
        std::mem::take(&mut self.counts.reads.lock())
    }
}

async fn open(address: SocketAddr, since: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address)
        .await
        .expect("connect to the stream");

    let request = format!(
        "GET /subscribe/s0?since={since} HTTP/1.1\r\nHost: relay\r\n\
         Accept: text/event-stream\r\nAuthorization: Bearer {LISTENER}\r\n\r\n"
    );
    stream
        .write_all(request.as_bytes())
        .await
        .expect("send the request");
    stream
}

async fn count(mut stream: TcpStream, counts: Arc<Counts>) {
    let mut buffer = vec![0; 64 << 10];
    // The end of the last read, in which a line may have begun.
    let mut carried_over = 0;

    while let Ok(length @ 1..) = stream.read(&mut buffer[carried_over..]).await {
        if carried_over == 0 {
            counts.connected.fetch_add(1, Ordering::Relaxed);
        }

        let end = carried_over + length;
        let messages = memchr::memmem::find_iter(&buffer[..end], DATA).count();
        if messages > 0 {
            counts.reads.lock().push(Instant::now());
            counts.messages.fetch_add(messages, Ordering::Release);
        }

        let rest = end.saturating_sub(DATA.len() - 1);
        buffer.copy_within(rest..end, 0);
        carried_over = end - rest;
    }
}

/// Connects one listener, and returns the id of each event and the time of its arrival.
pub async fn arrivals(address: SocketAddr) -> UnboundedReceiver<(String, Instant)> {
    let mut stream = open(address, "latest").await;
    let mut buffer = Vec::with_capacity(64 << 10);
    stream
        .read_buf(&mut buffer)
        .await
        .expect("the head of the stream");

    let (arrived, results) = unbounded_channel();
    tokio::spawn(async move {
        while !arrived.is_closed() && matches!(stream.read_buf(&mut buffer).await, Ok(1..)) {
            let now = Instant::now();
            while let Some(begin) = memchr::memmem::find(&buffer, DATA).map(|at| at + DATA.len())
                && let Some(length) = memchr::memchr(b'\n', &buffer[begin..])
            {
                let json: serde_json::Value =
                    serde_json::from_slice(&buffer[begin..begin + length]).expect("JSON");
                // Other servers send the body as it is.
                let id = json["provider_id"]
                    .as_str()
                    .or(json["data"]["id"].as_str())
                    .expect("an id");

                let _ = arrived.send((id.to_owned(), now));
                buffer.drain(..begin + length);
            }
        }
    });

    results
}

//! A proxy that makes a server seem far away, and counts round trips. It uses threads, because the
//! timers of the runtime are too coarse.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// The round trip to a database in another availability zone.
pub const DATABASE_DELAY: Duration = Duration::from_millis(2);

/// Counts how often the clients of a proxy send after they have received. Requests that are sent
/// without a response in between are one round trip. Clones share the count.
#[derive(Debug, Clone, Default)]
pub struct RoundTrips(Arc<AtomicU64>);

impl RoundTrips {
    pub fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// Returns a port that leads to `port`, and adds `round_trip`: half in each direction. It does not
/// limit the bandwidth.
pub fn proxy(port: u16, round_trip: Duration, round_trips: RoundTrips) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let proxy_port = listener.local_addr().expect("its address").port();

    spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(("127.0.0.1", port)).expect("connect to the server");
            connect(&client, &server, round_trip / 2, round_trips.clone());
        }
    });

    proxy_port
}

/// Copies in both directions.
fn connect(client: &TcpStream, server: &TcpStream, delay: Duration, round_trips: RoundTrips) {
    let has_response = Arc::new(AtomicBool::new(true));
    let follows_response = has_response.clone();

    let on_request = move || {
        if follows_response.swap(false, Ordering::SeqCst) {
            round_trips.0.fetch_add(1, Ordering::Relaxed);
        }
    };
    let on_response = move || has_response.store(true, Ordering::SeqCst);

    // Both happen at the client's end, where the delay separates requests from their responses.
    copy(client, server, delay, on_request, || {});
    copy(server, client, delay, || {}, on_response);
}

fn copy(
    from: &TcpStream,
    to: &TcpStream,
    delay: Duration,
    after_read: impl Fn() + Send + 'static,
    before_write: impl Fn() + Send + 'static,
) {
    let [mut from, mut to] =
        [from, to].map(|stream| stream.try_clone().expect("a file descriptor"));
    to.set_nodelay(true).expect("nodelay");

    let (sender, pieces) = channel();
    spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            after_read();
            let _ = sender.send((Instant::now() + delay, buffer[..length].to_vec()));
        }
    });

    spawn(move || {
        for (due, bytes) in pieces {
            sleep(due.saturating_duration_since(Instant::now()));
            before_write();
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}

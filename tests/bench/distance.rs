//! A proxy that makes a server seem far away. It uses threads, because the timers of the runtime
//! are too coarse.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// The round trip to a database in another availability zone.
pub const DATABASE_DELAY: Duration = Duration::from_millis(2);

/// Returns a port that leads to `port`, and adds `round_trip`: half in each direction. It does not
/// limit the bandwidth.
pub fn proxy(port: u16, round_trip: Duration) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let proxy_port = listener.local_addr().expect("its address").port();

    spawn(move || {
        for client in listener.incoming().flatten() {
            let server = TcpStream::connect(("127.0.0.1", port)).expect("connect to the server");
            copy(&client, &server, round_trip / 2);
            copy(&server, &client, round_trip / 2);
        }
    });

    proxy_port
}

fn copy(from: &TcpStream, to: &TcpStream, delay: Duration) {
    let [mut from, mut to] =
        [from, to].map(|stream| stream.try_clone().expect("a file descriptor"));
    to.set_nodelay(true).expect("nodelay");

    let (sender, pieces) = channel();
    spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let _ = sender.send((Instant::now() + delay, buffer[..length].to_vec()));
        }
    });

    spawn(move || {
        for (due, bytes) in pieces {
            sleep(due.saturating_duration_since(Instant::now()));
            if to.write_all(&bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}

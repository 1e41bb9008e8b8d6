//! A receiver of deliveries.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// Starts a receiver. It calls `on_request` with the head of every request, and waits for the
/// returned time before it responds with 200.
pub async fn start(on_request: impl Fn(&str) -> Duration + Send + Sync + 'static) -> SocketAddr {
    start_at(0, move |head| (on_request(head), 200)).await
}

/// Starts a receiver that takes this time. Returns its address and the number of its requests.
pub async fn counting(handler_time: Duration) -> (SocketAddr, Arc<AtomicUsize>) {
    let received = Arc::new(AtomicUsize::new(0));
    let count = received.clone();
    let address = start(move |_| {
        count.fetch_add(1, Ordering::Relaxed);
        handler_time
    });
    (address.await, received)
}

/// As [`start`], on this port or, with 0, on any. `on_request` also returns the status.
pub async fn start_at(
    port: u16,
    on_request: impl Fn(&str) -> (Duration, u16) + Send + Sync + 'static,
) -> SocketAddr {
    serve(port, move |head, _| on_request(head)).await
}

/// As [`start_at`], but `on_request` also gets the body.
pub async fn serve(
    port: u16,
    on_request: impl Fn(&str, &[u8]) -> (Duration, u16) + Send + Sync + 'static,
) -> SocketAddr {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket
        .set_reuseaddr(true)
        .and_then(|()| socket.bind(([127, 0, 0, 1], port).into()))
        .expect("a port");
    let listener = socket.listen(4096).expect("a listener");
    let address = listener.local_addr().expect("its address");

    let on_request = Arc::new(on_request);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(respond(stream, on_request.clone()));
        }
    });

    address
}

async fn respond(mut stream: TcpStream, on_request: Arc<impl Fn(&str, &[u8]) -> (Duration, u16)>) {
    let mut buffer = Vec::with_capacity(8192);
    loop {
        let Some(head_end) = memchr::memmem::find(&buffer, b"\r\n\r\n") else {
            match stream.read_buf(&mut buffer).await {
                Ok(1..) => continue,
                _ => return,
            }
        };

        let head = String::from_utf8_lossy(&buffer[..head_end]).to_lowercase();
        let length = header(&head, "content-length").and_then(|text| text.parse().ok());
        let request_end = head_end + 4 + length.unwrap_or(0);
        while buffer.len() < request_end {
            if !matches!(stream.read_buf(&mut buffer).await, Ok(1..)) {
                return;
            }
        }

        let (pause, status) = on_request(&head, &buffer[head_end + 4..request_end]);
        buffer.drain(..request_end);
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }

        let response = format!("HTTP/1.1 {status} \r\nContent-Length: 0\r\n\r\n");
        if stream.write_all(response.as_bytes()).await.is_err() {
            return;
        }
    }
}

/// A header of a request whose head is in lower case.
pub fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

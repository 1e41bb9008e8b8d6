//! A scripted webhook receiver that records every request byte for byte.

mod connection;
mod script;
mod state;
mod tls;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsAcceptor;

pub use script::Script;
pub use state::Request;
pub use tls::Certificate;

use crate::until_done;
use state::{Responder, State};

/// A webhook receiver. Paths without a script return 200 with an empty body. It runs on the runtime
/// of the test that started it. Dropping it closes every connection.
#[derive(Debug)]
pub struct Receiver {
    address: SocketAddr,
    certificate: Option<Certificate>,
    state: Arc<State>,
    accepting: JoinHandle<()>,
}

impl Receiver {
    /// Listens on a free port of 127.0.0.1 without TLS.
    pub async fn start() -> Self {
        crate::admission::enter();
        Self::listen((Ipv4Addr::LOCALHOST, 0).into(), None).await
    }

    /// Listens on `address` without TLS, so that other hosts can reach it.
    pub async fn start_on(address: SocketAddr) -> Self {
        crate::admission::enter();
        Self::listen(address, None).await
    }

    /// Listens on a free port of 127.0.0.1 with TLS and `certificate`.
    pub async fn start_tls(certificate: Certificate) -> Self {
        crate::admission::enter();
        Self::listen((Ipv4Addr::LOCALHOST, 0).into(), Some(certificate)).await
    }

    async fn listen(address: SocketAddr, certificate: Option<Certificate>) -> Self {
        let listener = TcpListener::bind(address).await.expect("bind a receiver");
        let address = listener
            .local_addr()
            .expect("a bound socket has an address");

        let state = Arc::<State>::default();
        let acceptor = certificate.as_ref().map(Certificate::acceptor);
        let accepting = tokio::spawn(accept(listener, acceptor, state.clone()));

        Self {
            address,
            certificate,
            state,
            accepting,
        }
    }

    /// The address that it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The URL of `path`, which starts with a slash. With TLS, the host is `localhost`.
    pub fn url(&self, path: &str) -> String {
        match self.certificate {
            Some(_) => format!("https://localhost:{}{path}", self.address.port()),
            None => format!("http://{}{path}", self.address),
        }
    }

    /// Responds to every later request to `path` with `script`, whatever its query.
    pub fn respond(&self, path: &str, script: Script) {
        self.respond_in_turn(path, [script]);
    }

    /// Responds to the requests to `path` with each script in turn. The last one repeats.
    pub fn respond_in_turn(&self, path: &str, scripts: impl IntoIterator<Item = Script>) {
        self.state
            .set_responder(Some(path), Responder::in_turn(scripts));
    }

    /// Responds to each request to `path` with the script that `choose` returns for it. `choose`
    /// sees the whole body.
    pub fn respond_with(
        &self,
        path: &str,
        choose: impl Fn(&Request) -> Script + Send + Sync + 'static,
    ) {
        self.state
            .set_responder(Some(path), Responder::computed(choose));
    }

    /// Responds to requests to all paths without their own script with `script`.
    pub fn respond_elsewhere(&self, script: Script) {
        self.state.set_responder(None, Responder::in_turn([script]));
    }

    /// Responds to each request to a path without its own script with the script that `choose`
    /// returns for it.
    pub fn respond_elsewhere_with(
        &self,
        choose: impl Fn(&Request) -> Script + Send + Sync + 'static,
    ) {
        self.state.set_responder(None, Responder::computed(choose));
    }

    /// All requests so far, in the order in which they were completely read.
    pub fn requests(&self) -> Vec<Request> {
        self.state.requests().clone()
    }

    /// The requests to `path`, whatever their query.
    pub fn requests_to(&self, path: &str) -> Vec<Request> {
        self.state
            .requests()
            .iter()
            .filter(|request| request.path() == path)
            .cloned()
            .collect()
    }

    /// Deletes the recorded requests.
    pub fn clear(&self) {
        self.state.requests().clear();
    }

    /// Waits for at least `n` requests and returns all requests. Each may take `patience`.
    pub async fn wait_for(&self, n: usize, patience: Duration) -> Vec<Request> {
        let what = format!("{n} requests at the receiver");
        until_done(patience, &what, async || {
            let requests = self.requests();
            let observation = format!("{} requests: {}", requests.len(), first_lines(&requests));
            if requests.len() >= n {
                Ok(requests)
            } else {
                Err(observation)
            }
        })
        .await
    }

    /// How many requests have started but have no complete response yet.
    pub fn in_flight(&self) -> usize {
        self.state.in_flight()
    }

    /// The maximum number of concurrent requests so far.
    pub fn peak_in_flight(&self) -> usize {
        self.state.peak_in_flight()
    }

    /// How many clients disconnected before they had a complete response.
    pub fn hang_ups(&self) -> usize {
        self.state.hang_ups()
    }

    /// How many connections were accepted so far.
    pub fn connections(&self) -> usize {
        self.state.connections()
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// The request lines of the last five requests, for error messages.
fn first_lines(requests: &[Request]) -> String {
    let lines = requests
        .iter()
        .rev()
        .take(5)
        .map(|request| request.head.start_line.as_str());
    lines.collect::<Vec<_>>().join(", ")
}

async fn accept(listener: TcpListener, acceptor: Option<TlsAcceptor>, state: Arc<State>) {
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let Ok((stream, _)) = listener.accept().await else {
            continue;
        };

        let number = state.count_connection();
        connections.spawn(connection::serve(
            stream,
            acceptor.clone(),
            number,
            state.clone(),
        ));
    }
}

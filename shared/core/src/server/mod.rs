//! The HTTP server of every port. It bounds what a client can cost before it has proved who it is (ADR 30):
//! - every head has a time limit;
//! - a connection handles one request at a time;
//! - connections share a memory budget. At its limit, or at that of file descriptors, the oldest one is closed, unless a
//!   handler has called [`trust`].

mod connection;
mod tap;

pub use tap::MAX_HEADERS;

use crate::budget::Budget;
use crate::service::raise_descriptors;
use actix_http::{ConnectionType, HttpService, KeepAlive};
use actix_service::{ServiceFactory, ServiceFactoryExt as _, apply_fn_factory, map_config};
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{AppConfig, Extensions, ServerHandle, Service as _, ServiceRequest, ServiceResponse};
use actix_web::{App, HttpRequest};
use bytes::Bytes;
use connection::{Connection, Responding};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use std::net::TcpListener;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

/// Descriptors for everything but the connections of one port: the database, files, other ports.
const RESERVED_DESCRIPTORS: u64 = 100;
/// Subscribe keeps a duplicate of each socket.
const DESCRIPTORS_PER_CONNECTION: u64 = 2;
/// How long a client may go on sending after a response that closes the connection. Otherwise it would get a reset
/// instead of the response.
const LINGER: Duration = Duration::from_secs(5);

crate::metrics! {
    /// The metrics of the public port of ingest, subscribe and the inspector.
    ServerMetrics in "hooks_http" {
        "Open connections"
        connections: Gauge;
        "Connections without a verified request that were closed to make room for newer ones"
        connections_dropped: Counter;
        "Connections that were closed because the head of a request took too long"
        slow_heads: Counter;
    }
}

/// Prepares a new connection. Handlers find what it inserts with [`HttpRequest::conn_data`].
pub type OnConnect = Arc<dyn Fn(&TcpStream, &mut Extensions) + Send + Sync>;

/// How a port is served.
#[derive(Clone, derive_more::Debug)]
pub struct Options {
    /// The number of threads.
    pub workers: usize,
    /// The memory for all connections that have no trusted request, in bytes. Each takes 24 to about 660 KiB.
    pub stranger_bytes: u64,
    /// The most connections, if the limit of file descriptors allows that many.
    pub max_connections: usize,
    /// How long open requests may take after [`Server::stop`], in seconds.
    pub drain_seconds: u64,
    /// Whether a request goes on after the client has closed its side of the connection.
    pub allows_half_closed: bool,
    #[debug(skip)]
    pub on_connect: Option<OnConnect>,
    pub metrics: ServerMetrics,
}

impl Options {
    /// For a port that only probes and scrapers use.
    pub fn internal() -> Self {
        Self {
            workers: 1,
            stranger_bytes: 8 << 20,
            max_connections: 64,
            drain_seconds: 1,
            allows_half_closed: true,
            on_connect: None,
            metrics: ServerMetrics::register(&Arc::default()),
        }
    }

    /// For a service's public port. Registers the port's metrics.
    pub fn public(metrics: &crate::admin::Metrics, stranger_bytes: u64) -> Self {
        Self {
            workers: std::thread::available_parallelism().map_or(2, usize::from),
            stranger_bytes,
            max_connections: 1_000_000,
            metrics: ServerMetrics::register(metrics),
            ..Self::internal()
        }
    }
}

/// A running server.
#[derive(Debug)]
pub struct Server {
    handle: ServerHandle,
    stopping: CancellationToken,
    running: tokio::task::JoinHandle<std::io::Result<()>>,
}

impl Server {
    /// Serves `app` on the port until [`Self::stop`]. Each thread calls `app` once.
    ///
    /// # Errors
    /// The port cannot be used.
    pub fn start<F, T, B>(listener: TcpListener, options: Options, app: F) -> std::io::Result<Self>
    where
        F: Fn() -> App<T> + Send + Clone + 'static,
        T: ServiceFactory<
                ServiceRequest,
                Config = (),
                Response = ServiceResponse<B>,
                Error = actix_web::Error,
                InitError = (),
            > + 'static,
        B: MessageBody + 'static,
    {
        let fit = raise_descriptors().saturating_sub(RESERVED_DESCRIPTORS) / DESCRIPTORS_PER_CONNECTION;
        let most = usize::try_from(fit).unwrap_or(usize::MAX).min(options.max_connections).max(64);
        let stopping = CancellationToken::new();
        let port = Port {
            budget: Budget::new(options.stranger_bytes),
            crowded: most - most / 8,
            stopping: stopping.clone(),
            options: options.clone(),
        };
        // actix's `HttpServer` accepts no custom stream.
        let server = actix_server::Server::build()
            .disable_signals()
            .workers(options.workers)
            .max_concurrent_connections(most.div_ceil(options.workers))
            .shutdown_timeout(options.drain_seconds)
            .listen("http", listener, move || {
                let (stopping, on_connect) = (port.stopping.clone(), port.options.on_connect.clone());
                let app = app().wrap_fn(move |request, service| {
                    let exchange = Exchange::begin(&request, stopping.clone());
                    let responding = service.call(request);
                    async move { exchange.end(responding.await) }
                });
                let http = HttpService::build()
                    // `Connection::watch` has the time limits.
                    .keep_alive(KeepAlive::Os)
                    .client_request_timeout(Duration::ZERO)
                    .client_disconnect_timeout(LINGER)
                    .h1_allow_half_closed(port.options.allows_half_closed)
                    .on_connect_ext(move |connection: &Connection, data| {
                        data.insert(connection.clone());
                        if let Some(prepare) = &on_connect {
                            connection.with_socket(|socket| prepare(socket, data));
                        }
                    })
                    .h1(map_config(app, |()| AppConfig::default()));
                let port = port.clone();
                apply_fn_factory(http, move |socket: TcpStream, http| {
                    let peer = socket.peer_addr().ok();
                    let connection = port.admit(socket, peer.map(|peer| peer.ip()));
                    let serving = http.call((connection.clone(), peer));
                    let (stopping, metrics) = (port.stopping.clone(), port.options.metrics.clone());
                    async move {
                        connection.watch(serving, stopping, &metrics).await;
                        metrics.connections.dec();
                        Ok::<_, actix_http::error::DispatchError>(())
                    }
                })
                .map_init_err(drop)
            })?
            .run();
        Ok(Self { handle: server.handle(), stopping, running: tokio::spawn(server) })
    }

    /// Accepts no more connections.
    pub async fn pause(&self) {
        self.handle.pause().await;
    }

    /// Closes the port and all idle connections, and waits for open requests, at most [`Options::drain_seconds`].
    pub async fn stop(self) {
        let stopped = self.handle.stop(true);
        self.stopping.cancel();
        stopped.await;
        let _ = self.running.await;
    }
}

/// What the connections of one port share.
#[derive(Clone)]
struct Port {
    budget: Budget,
    /// From this number of connections on, each new one closes an old one. It is below actix's limit, at which new
    /// connections would wait behind those of strangers.
    crowded: usize,
    stopping: CancellationToken,
    options: Options,
}

impl Port {
    fn admit(&self, socket: TcpStream, peer: Option<std::net::IpAddr>) -> Connection {
        let _ = socket.set_nodelay(true);
        if self.options.metrics.connections.inc() as usize >= self.crowded {
            self.budget.cut_one();
        }
        Connection::new(socket, peer, self.budget.clone())
    }
}

/// A request whose handler runs.
struct Exchange {
    connection: Option<Connection>,
    is_upgrade: bool,
    stopping: CancellationToken,
}

impl Exchange {
    fn begin(request: &ServiceRequest, stopping: CancellationToken) -> Self {
        let connection = request.conn_data::<Connection>().cloned();
        connection.iter().for_each(Connection::begin_handling);
        Self { connection, is_upgrade: request.head().upgrade(), stopping }
    }

    fn end<B: MessageBody + 'static>(
        self,
        response: actix_web::Result<ServiceResponse<B>>,
    ) -> actix_web::Result<ServiceResponse<WatchedBody>> {
        let responding = self.connection.as_ref().map(Connection::begin_responding);
        Ok(response?.map_body(|head, body| {
            // actix closes the connection after an upgrade that it did not accept. Tell the client.
            if self.is_upgrade || self.stopping.is_cancelled() {
                head.set_connection_type(ConnectionType::Close);
            }
            WatchedBody { body: body.boxed(), _responding: responding }
        }))
    }
}

/// The body of a response. Its connection learns when actix has taken all of it.
struct WatchedBody {
    body: BoxBody,
    _responding: Option<Responding>,
}

impl MessageBody for WatchedBody {
    type Error = Box<dyn std::error::Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        Pin::new(&mut self.body).poll_next(cx)
    }
}

/// Says that the request has a valid signature, token or session. Until its response is sent, its connection is not
/// closed to make room for others.
pub fn trust(request: &HttpRequest) {
    request.conn_data::<Connection>().into_iter().for_each(Connection::trust);
}

/// Takes the head of the request exactly as it was sent. actix lower-cases header names and loses their order.
pub fn take_head(request: &HttpRequest) -> Option<Vec<u8>> {
    request.conn_data::<Connection>()?.take_head()
}

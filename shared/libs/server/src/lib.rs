//! The HTTP server of every port. It bounds what a client can cost before it has proved who it is
//! (docs/design/ingest.md#bounded-memory):
//! - the *head* of a request (its request line and headers) must arrive within a time limit;
//! - a connection handles one request at a time;
//! - connections share a memory budget. When memory or file descriptors run short, the oldest
//!   connection is *displaced* (closed), unless its handler has called [`trust`].
//!
//! A proxy sends the requests of many clients over one connection, and must know whether it can
//! send another. So a response has `Connection: close` unless the connection is certain to be
//! reusable.

pub mod admission;
pub mod allocator;
pub mod body_memory;
pub mod budget;
mod capacity;
mod connection;
mod malformed;
pub mod quota;
pub mod routes;
mod sandbox;
pub mod signals;
mod tap;

pub use malformed::HeadError;
pub use tap::MAX_HEADERS;

use crate::budget::MemoryBudget;
use actix_http::{ConnectionType, HttpService, KeepAlive, Method};
use actix_service::{ServiceFactory, ServiceFactoryExt as _, apply_fn_factory, map_config};
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{
    AppConfig, Extensions, Payload, ServerHandle, Service as _, ServiceRequest, ServiceResponse,
};
use actix_web::{App, HttpMessage as _, HttpRequest};
use admission::RequestQuotas;
use bytes::Bytes;
use capacity::Capacity;
use connection::{Connection, ResponseGuard};
use futures_util::{StreamExt as _, TryFutureExt as _, stream};
use hooks_net::remote;
use hooks_telemetry::gauge::GaugeGuard;
use ipnet::IpNet;
use parking_lot::RwLock;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use std::net::{IpAddr, TcpListener};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

/// How many connections can wait to be accepted. It is large because all clients reconnect at once
/// after a deployment.
const BACKLOG: i32 = 4096;
/// How long a client may go on sending after a response that closes the connection. Otherwise it
/// would get a reset instead of the response.
const LINGER: Duration = Duration::from_secs(5);
/// How long a client may stop reading a response before it is disconnected, because others may need
/// the response's memory. This is the default `send_timeout` of nginx.
#[cfg(target_os = "linux")]
const UNREAD_TIMEOUT: Duration = Duration::from_secs(60);

/// What a port counts. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct ServerMetrics {
    /// Open connections.
    pub connections: Gauge,
    /// Connections without a trusted request that were closed to make room for newer ones.
    pub connections_dropped: Counter,
    /// Connections that were closed because the head of a request took too long.
    pub slow_heads: Counter,
}

/// Prepares a new connection. Handlers find what it inserts with [`HttpRequest::conn_data`].
pub type OnConnect = Arc<dyn Fn(&TcpStream, &mut Extensions) + Send + Sync>;

/// A callback for a malformed request, which no handler sees. It gets as much of the head as has
/// arrived. Anybody can send such requests, so the callback must be cheap and must not block.
pub type OnMalformed = Arc<dyn Fn(HeadError, &[u8]) + Send + Sync>;

/// How a port is served.
#[derive(Clone, derive_more::Debug)]
pub struct ServerOptions {
    /// The number of threads, if the limit of file descriptors allows that many.
    pub workers: usize,
    /// The memory for all connections that have no trusted request, in bytes. An idle connection
    /// takes 24 KiB, and an upload about 60 KiB.
    pub unauthenticated_bytes: u64,
    /// A connection from one of these proxies is charged to the sender in `X-Forwarded-For`.
    pub trusted_proxies: Vec<IpNet>,
    /// The maximum number of connections, if the limit of file descriptors allows that many.
    pub max_connections: usize,
    /// How long open requests may take after [`Server::stop`], in seconds.
    pub drain_seconds: u64,
    /// Whether a request goes on after the client has closed its side of the connection.
    pub allows_half_closed: bool,
    /// Whether the port serves pages, and sets their security headers itself. If false, every
    /// response gets headers that keep browsers from running it (`sandbox.rs`).
    pub serves_pages: bool,
    /// A function that is called for each new connection.
    #[debug(skip)]
    pub on_connect: Option<OnConnect>,
    /// A function that is called for each request whose head the server rejects.
    #[debug(skip)]
    pub on_malformed: Option<OnMalformed>,
    /// The metrics in which the port counts its connections.
    pub metrics: ServerMetrics,
}

impl ServerOptions {
    /// The options for a port that only health checks and metrics scrapers use.
    pub fn internal() -> Self {
        Self {
            workers: 1,
            unauthenticated_bytes: 8 << 20,
            trusted_proxies: Vec::new(),
            max_connections: 64,
            drain_seconds: 1,
            allows_half_closed: true,
            serves_pages: false,
            on_connect: None,
            on_malformed: None,
            metrics: ServerMetrics::default(),
        }
    }

    /// The options for a port that anybody can reach.
    pub fn public(
        metrics: ServerMetrics,
        unauthenticated_bytes: u64,
        trusted_proxies: &[IpNet],
    ) -> Self {
        Self {
            workers: std::thread::available_parallelism().map_or(2, usize::from),
            unauthenticated_bytes,
            trusted_proxies: trusted_proxies.to_vec(),
            max_connections: 1_000_000,
            metrics,
            ..Self::internal()
        }
    }
}

/// A running server.
#[derive(Debug)]
pub struct Server {
    handle: ServerHandle,
    trusted_proxies: Arc<RwLock<Vec<IpNet>>>,
    stopping: CancellationToken,
    running: tokio::task::JoinHandle<()>,
}

impl Server {
    /// Serves `app` on the port until [`Self::stop`]. Each thread calls `app` once.
    ///
    /// # Errors
    /// The port cannot be used.
    pub fn start<F, T, B>(
        listener: TcpListener,
        options: ServerOptions,
        app: F,
    ) -> std::io::Result<Self>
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
        // A second listen() on the same socket only changes the length of its queue.
        socket2::SockRef::from(&listener).listen(BACKLOG)?;

        let wanted = Capacity {
            workers: options.workers,
            connections: options.max_connections,
        };
        let capacity = wanted.within(raise_descriptors());

        let max_connections = capacity.connections;
        let crowding_threshold = max_connections - max_connections / 8;
        let quotas = RequestQuotas::new(max_connections, crowding_threshold);

        let stopping = CancellationToken::new();
        let trusted_proxies = Arc::new(RwLock::new(options.trusted_proxies.clone()));
        let port = Port {
            trusted_proxies: trusted_proxies.clone(),
            budget: MemoryBudget::new(options.unauthenticated_bytes),
            crowding_threshold,
            stopping: stopping.clone(),
            options: options.clone(),
        };

        // actix's `HttpServer` accepts no custom stream.
        let server = actix_server::Server::build()
            .disable_signals()
            .workers(capacity.workers)
            .max_concurrent_connections(max_connections / capacity.workers)
            .shutdown_timeout(options.drain_seconds)
            .listen("http", listener, move || {
                let stopping = port.stopping.clone();
                let trusted_proxies = port.trusted_proxies.clone();
                let app = app().wrap_fn(move |mut request, service| {
                    charge_to_sender(&request, &trusted_proxies.read());
                    let active_request = ActiveRequest::begin(&mut request, stopping.clone());
                    let responding = service.call(request);
                    async move { active_request.end(responding.await) }
                });

                let serves_pages = port.options.serves_pages;
                let app = app.wrap_fn(move |request, service| {
                    service.call(request).map_ok(move |mut response| {
                        if !serves_pages {
                            sandbox::apply(response.headers_mut());
                        }
                        response
                    })
                });

                let on_connect = port.options.on_connect.clone();
                let quotas = quotas.clone();
                let http = HttpService::build()
                    // `Connection::watch` enforces the time limits.
                    .keep_alive(KeepAlive::Os)
                    .client_request_timeout(Duration::ZERO)
                    .client_disconnect_timeout(LINGER)
                    .h1_allow_half_closed(port.options.allows_half_closed)
                    .on_connect_ext(move |connection: &Connection, data| {
                        data.insert(connection.clone());
                        data.insert(quotas.clone());
                        if let Some(prepare) = &on_connect {
                            connection.with_socket(|socket| prepare(socket, data));
                        }
                    })
                    .h1(map_config(app, |()| AppConfig::default()));

                let port = port.clone();
                apply_fn_factory(http, move |socket: TcpStream, http| {
                    let counted = GaugeGuard::in_gauge(&port.options.metrics.connections);
                    let peer = socket.peer_addr().ok();
                    let connection = port.admit(socket, peer.map(|peer| peer.ip()));
                    let serving = http.call((connection.clone(), peer));

                    let stopping = port.stopping.clone();
                    let metrics = port.options.metrics.clone();
                    let on_malformed = port.options.on_malformed.clone();
                    async move {
                        connection
                            .watch(serving, stopping, &metrics, on_malformed)
                            .await;
                        drop(counted);
                        Ok::<_, actix_http::error::DispatchError>(())
                    }
                })
                .map_init_err(drop)
            })?
            .run();

        let handle = server.handle();
        let stop_on_drop = stopping.clone().drop_guard();
        let running = tokio::spawn(async move {
            if let Err(error) = server.await {
                log::error!("the HTTP server has failed: {error}");
            }
            drop(stop_on_drop);
        });

        Ok(Self {
            handle,
            trusted_proxies,
            stopping,
            running,
        })
    }

    /// Replaces [`ServerOptions::trusted_proxies`] after a reload.
    pub fn set_trusted_proxies(&self, proxies: &[IpNet]) {
        *self.trusted_proxies.write() = proxies.to_vec();
    }

    /// Waits until the server fails or is told to stop.
    pub fn ended(&self) -> impl Future<Output = ()> + use<> {
        self.stopping.clone().cancelled_owned()
    }

    /// Accepts no more connections.
    pub async fn pause(&self) {
        self.handle.pause().await;
    }

    /// Closes the port and all idle connections, and waits for open requests, at most
    /// [`ServerOptions::drain_seconds`].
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
    trusted_proxies: Arc<RwLock<Vec<IpNet>>>,
    budget: MemoryBudget,
    /// Above this number of connections, each new connection displaces an unauthenticated one. The
    /// number is below actix's own limit, at which new clients would have to wait until a
    /// connection closes.
    crowding_threshold: usize,
    stopping: CancellationToken,
    options: ServerOptions,
}

impl Port {
    /// Prepares a new connection, which `metrics.connections` must already include. If the port is
    /// crowded, displaces another connection.
    fn admit(&self, socket: TcpStream, peer: Option<IpAddr>) -> Connection {
        let _ = socket.set_nodelay(true);
        #[cfg(target_os = "linux")]
        let _ = socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(UNREAD_TIMEOUT));

        let open = self.options.metrics.connections.get() as usize;
        if open > self.crowding_threshold {
            self.budget.displace_one();
        }

        let peer = remote::address_for_limits(peer, &self.trusted_proxies.read());
        Connection::new(socket, peer, self.budget.clone())
    }
}

/// The sender's address. `X-Forwarded-For` counts only if it comes from a trusted proxy.
pub fn sender(request: &HttpRequest, trusted_proxies: &[IpNet]) -> Option<IpAddr> {
    let peer = request.peer_addr().map(|address| address.ip());
    let forwarded = request.headers().get_all("x-forwarded-for");
    remote::sender(
        peer,
        forwarded.map(|value| value.as_bytes()),
        trusted_proxies,
    )
}

/// Counts the connection against the sender of its request. Behind a proxy, only the head says who
/// that is.
fn charge_to_sender(request: &ServiceRequest, trusted_proxies: &[IpNet]) {
    if let Some(connection) = request.conn_data::<Connection>() {
        let sender = sender(request.request(), trusted_proxies);
        connection.charge_to(remote::address_for_limits(sender, trusted_proxies));
    }
}

/// A request whose handler runs.
struct ActiveRequest {
    connection: Option<Connection>,
    is_upgrade: bool,
    is_head: bool,
    stopping: CancellationToken,
}

impl ActiveRequest {
    fn begin(request: &mut ServiceRequest, stopping: CancellationToken) -> Self {
        let connection = request.conn_data::<Connection>().cloned();
        if let Some(connection) = &connection {
            connection.begin_handling();
            if connection.has_no_body() {
                // If the request asks for a WebSocket upgrade, actix would wait for an endless
                // body.
                request.set_payload(Payload::None);
            } else if !connection.has_whole_request() {
                read_body_on_demand(request, connection.clone());
            }
        }

        Self {
            connection,
            is_upgrade: request.head().upgrade(),
            is_head: request.method() == Method::HEAD,
            stopping,
        }
    }

    fn end<B: MessageBody + 'static>(
        self,
        response: actix_web::Result<ServiceResponse<B>>,
    ) -> actix_web::Result<ServiceResponse<WatchedBody>> {
        let responding = self.connection.as_ref().map(Connection::begin_responding);
        Ok(response?.map_body(|head, body| {
            if !self.can_reuse_connection(body.size()) {
                head.set_connection_type(ConnectionType::Close);
            }
            WatchedBody {
                body: body.boxed(),
                _responding: responding,
            }
        }))
    }

    /// Whether the connection can take another request after a response of this size.
    fn can_reuse_connection(&self, response_size: BodySize) -> bool {
        // actix closes the connection after an upgrade that it did not accept.
        if self.is_upgrade || self.stopping.is_cancelled() {
            return false;
        }

        // A response to HEAD ends with its headers, so the client could send the next request while
        // actix still waits for the end of the stream.
        if self.is_head && response_size == BodySize::Stream {
            return false;
        }

        // The rest of a request may be malformed, or may never arrive.
        self.connection
            .as_ref()
            .is_some_and(Connection::has_whole_request)
    }
}

/// Wraps the request's body, so that the connection learns when the handler wants more of the body,
/// and when the body has ended.
fn read_body_on_demand(request: &mut ServiceRequest, connection: Connection) {
    let mut body = request.take_payload();
    let metered_body = stream::poll_fn(move |cx| {
        let next = body.poll_next_unpin(cx);
        match next {
            Poll::Pending => connection.want_body(cx),
            Poll::Ready(None) => connection.mark_body_read(),
            Poll::Ready(Some(_)) => {}
        }
        next
    });

    request.set_payload(Payload::Stream {
        payload: Box::pin(metered_body),
    });
}

/// The body of a response. Its connection learns when actix has taken all of it.
struct WatchedBody {
    body: BoxBody,
    _responding: Option<ResponseGuard>,
}

impl MessageBody for WatchedBody {
    type Error = Box<dyn std::error::Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        Pin::new(&mut self.body).poll_next(cx)
    }
}

/// Marks the request as having a valid signature, token or session. Until its response is sent, its
/// connection is not closed to make room for others.
pub fn trust(request: &HttpRequest) {
    if let Some(connection) = request.conn_data::<Connection>() {
        connection.trust();
    }
}

/// Closes the request's connection, so that it gets no response.
pub fn disconnect(request: &HttpRequest) {
    if let Some(connection) = request.conn_data::<Connection>() {
        connection.with_socket(|socket| {
            let _ = socket2::SockRef::from(socket).shutdown(std::net::Shutdown::Both);
        });
    }
}

/// Whether the request's connection was closed to make room for others. Its handler is then
/// dropped.
pub fn was_displaced(request: &HttpRequest) -> bool {
    request
        .conn_data::<Connection>()
        .is_some_and(Connection::was_displaced)
}

/// Takes the head of the request exactly as it was sent. actix lower-cases header names and loses
/// their order.
pub fn take_head(request: &HttpRequest) -> Option<Vec<u8>> {
    request.conn_data::<Connection>()?.take_head()
}

/// Raises the soft limit of open file descriptors to the hard limit and returns it. With the usual
/// soft limit of 1024, a single client with as many idle connections could block all others.
#[cfg(unix)]
pub fn raise_descriptors() -> u64 {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    /// macOS starts with a soft limit of 256 and no hard limit, but may reject anything above this,
    /// its `OPEN_MAX`.
    const MACOS_OPEN_MAX: u64 = 10_240;

    // None means unlimited.
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let set = |current| setrlimit(Resource::Nofile, Rlimit { current, maximum });
    if set(maximum).is_err() && current.is_some_and(|current| current < MACOS_OPEN_MAX) {
        // If this fails too, the limit stays as it is.
        let _ = set(Some(MACOS_OPEN_MAX));
    }

    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// Windows has no limit of open sockets to raise.
#[cfg(windows)]
pub fn raise_descriptors() -> u64 {
    u64::MAX
}

//! Opens and reuses connections to receivers, either to given addresses or through a proxy.

use crate::destination::{Resolver as _, SystemResolver};
use crate::dns_cache::DnsCache;
use crate::pool::{Connection, Pool, PoolKey};
use crate::proxied::ProxiedHosts;
use crate::stream::{Io, Stream, secure};
use crate::{Request, send};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use percent_encoding::percent_decode_str;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::sleep;
use tokio_rustls::TlsConnector;
use url::Url;

/// How long to wait for one address before also trying the next (RFC 8305, section 5).
const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(300);

/// TLS settings that a route can use instead of those of the [`Connector`]. Pooled connections and
/// TLS sessions are shared only between clones of the same client.
#[derive(Clone, derive_more::Debug)]
pub struct TlsClient {
    /// Identifies the client within this process. It is part of [`PoolKey`], which keeps the
    /// connections of different clients apart.
    id: u64,
    #[debug(skip)]
    connector: TlsConnector,
}

impl TlsClient {
    /// Creates a client that shares no connection with any other.
    pub fn new(connector: TlsConnector) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            connector,
        }
    }
}

/// Why a URL can't be connected to. The error doesn't quote the URL, which may contain a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUrl {
    /// It cannot be parsed.
    #[error("is not a URL")]
    Syntax,
    /// It has another scheme.
    #[error("is not an http or https URL")]
    Scheme,
}

/// The destination of a request.
#[derive(Debug, Clone)]
pub struct Route {
    /// Whether the scheme is `https`.
    pub tls: bool,
    /// The route's own TLS settings, or `None` to use those of the [`Connector`]. The connection to
    /// a proxy always uses the connector's settings.
    pub tls_client: Option<TlsClient>,
    /// A host name, or an address without brackets.
    pub host: String,
    /// The port of the URL, or the default of its scheme.
    pub port: u16,
    /// The value of the `Host` header.
    pub authority: String,
    /// The addresses that the caller has resolved and checked. The host name is not resolved again.
    pub addresses: Vec<SocketAddr>,
}

impl Route {
    /// The route to the server of `url`.
    ///
    /// # Errors
    /// When the scheme is not `http` or `https`.
    pub fn to(url: &Url, addresses: Vec<SocketAddr>) -> Result<Self, InvalidUrl> {
        if !matches!(url.scheme(), "http" | "https") {
            return Err(InvalidUrl::Scheme);
        }
        let host = url.host_str().ok_or(InvalidUrl::Scheme)?;
        let port = url.port_or_known_default().ok_or(InvalidUrl::Scheme)?;

        let authority = match url.port() {
            Some(explicit_port) => format!("{host}:{explicit_port}"),
            None => host.to_owned(),
        };
        let bare_host = host.trim_start_matches('[').trim_end_matches(']');

        Ok(Self {
            tls: url.scheme() == "https",
            tls_client: None,
            host: bare_host.to_owned(),
            port,
            authority,
            addresses,
        })
    }

    fn pool_key(&self) -> PoolKey {
        PoolKey {
            tls: self.tls,
            host: self.host.clone(),
            port: self.port,
            tls_client_id: self.tls_client.as_ref().map(|client| client.id),
        }
    }
}

/// Why a connection could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The route has no address.
    #[error("the host has no address")]
    NoAddress,
    /// Connecting failed for every address. Contains the address that got furthest, and its error.
    #[error("cannot connect to {0}: {1}")]
    Tcp(SocketAddr, io::Error),
    /// The TLS handshake failed.
    #[error("TLS failed: {0}")]
    Tls(io::Error),
    /// The name of the proxy did not resolve.
    #[error("cannot resolve its host: {0}")]
    Unresolved(io::Error),
    /// The proxy did not open a tunnel to the receiver.
    #[error("{0}")]
    Tunnel(io::Error),
    /// The failure is the proxy's, not the receiver's.
    #[error("proxy: {0}")]
    Proxy(Box<ConnectError>),
}

/// An HTTP proxy.
#[derive(derive_more::Debug)]
pub struct Proxy {
    route: Route,
    /// The value of the header `Proxy-Authorization`.
    #[debug(skip)]
    credentials: Option<String>,
    hosts: ProxiedHosts,
    /// Resolves the proxy's own name.
    resolver: DnsCache,
}

impl Proxy {
    /// Parses the URL of a proxy, which may have a user and a password. `hosts` says which
    /// receivers are reached through this proxy.
    ///
    /// # Errors
    /// When the text is not an http or https URL.
    pub fn parse(text: &str, hosts: ProxiedHosts) -> Result<Self, InvalidUrl> {
        let url = Url::parse(text).map_err(|_| InvalidUrl::Syntax)?;

        Ok(Self {
            route: Route::to(&url, Vec::new())?,
            credentials: basic_credentials(&url),
            hosts,
            resolver: DnsCache::new(Arc::new(SystemResolver)),
        })
    }

    async fn addresses(&self) -> io::Result<Vec<SocketAddr>> {
        let addresses = self.resolver.lookup(&self.route.host).await?;
        Ok(addresses
            .into_iter()
            .map(|address| SocketAddr::new(address, self.route.port))
            .collect())
    }
}

/// The user and password of a URL as the value of an authorization header, if it has either.
fn basic_credentials(url: &Url) -> Option<String> {
    if url.username().is_empty() && url.password().is_none() {
        return None;
    }

    let mut credentials: Vec<u8> = percent_decode_str(url.username()).collect();
    credentials.push(b':');
    credentials.extend(percent_decode_str(url.password().unwrap_or_default()));
    Some(format!("Basic {}", STANDARD.encode(credentials)))
}

/// Opens connections, and keeps idle ones for a few seconds. The caller sets timeouts.
#[derive(derive_more::Debug)]
pub struct Connector {
    #[debug(skip)]
    tls: TlsConnector,
    proxy: Option<Proxy>,
    pool: Pool,
}

impl Connector {
    /// Creates a connector with an empty pool.
    ///
    /// `tls` applies to the proxy, and to routes without their own client. Environment variables
    /// such as `HTTPS_PROXY` are ignored.
    pub fn new(tls: TlsConnector, proxy: Option<Proxy>) -> Self {
        Self {
            tls,
            proxy,
            pool: Pool::default(),
        }
    }

    fn proxy_for(&self, route: &Route) -> Option<&Proxy> {
        self.proxy
            .as_ref()
            .filter(|proxy| proxy.hosts.includes(&route.host))
    }

    /// Takes an idle connection that leads to one of the route's addresses, or to its proxy.
    pub async fn reuse(&self, route: &Route) -> Option<Connection> {
        let is_valid_peer =
            |peer| self.proxy_for(route).is_some() || route.addresses.contains(&peer);
        self.pool.take(&route.pool_key(), is_valid_peer).await
    }

    /// Returns a connection to the pool.
    pub fn return_to_pool(&self, route: &Route, connection: Connection) {
        self.pool.put(route.pool_key(), connection);
    }

    /// Opens a new connection to the receiver, or to the proxy.
    ///
    /// # Errors
    /// When no address accepts the connection, the TLS handshake fails, or the proxy fails.
    pub async fn connect(&self, route: &Route) -> Result<Connection, ConnectError> {
        if let Some(proxy) = self.proxy_for(route) {
            return self.connect_through_proxy(proxy, route).await;
        }

        let (tcp, peer) = open(&route.addresses).await?;
        let stream = self.secure_if_https(route, tcp).await?;
        Ok(Connection { stream, peer })
    }

    async fn connect_through_proxy(
        &self,
        proxy: &Proxy,
        route: &Route,
    ) -> Result<Connection, ConnectError> {
        let Connection { stream, peer } = self
            .connect_to_proxy(proxy, route)
            .await
            .map_err(|error| ConnectError::Proxy(Box::new(error)))?;

        // From here on, a failure is the receiver's.
        let stream = self.secure_if_https(route, stream).await?;
        Ok(Connection { stream, peer })
    }

    /// Connects to the proxy, and opens a tunnel if the receiver uses TLS.
    async fn connect_to_proxy(
        &self,
        proxy: &Proxy,
        route: &Route,
    ) -> Result<Connection, ConnectError> {
        let addresses = proxy.addresses().await.map_err(ConnectError::Unresolved)?;
        let (tcp, peer) = open(&addresses).await?;

        let mut stream = self.secure_if_https(&proxy.route, tcp).await?;
        if route.tls {
            stream = tunnel(stream, proxy, route)
                .await
                .map_err(ConnectError::Tunnel)?;
        }
        Ok(Connection { stream, peer })
    }

    async fn secure_if_https(
        &self,
        route: &Route,
        stream: impl Io + 'static,
    ) -> Result<Stream, ConnectError> {
        if !route.tls {
            return Ok(Box::new(stream));
        }

        let tls = match &route.tls_client {
            Some(client) => &client.connector,
            None => &self.tls,
        };
        secure(tls, &route.host, stream)
            .await
            .map_err(ConnectError::Tls)
    }

    /// The request line and headers for a request on this route. For plain HTTP through a proxy,
    /// the request line has the absolute URL, as proxies expect (RFC 9112, section 3.2.2).
    pub fn head(&self, request: &Request, route: &Route) -> Vec<u8> {
        let proxy = match self.proxy_for(route) {
            Some(proxy) if !route.tls => proxy,
            _ => return request.head(&route.authority),
        };

        let target = format!("http://{}{}", route.authority, request.target);
        let mut request = Request {
            target,
            ..request.clone()
        };
        if let Some(credentials) = &proxy.credentials {
            request.set("Proxy-Authorization", credentials);
        }
        request.head(&route.authority)
    }
}

/// Opens a tunnel through the proxy to the receiver (RFC 9110, section 9.3.6).
async fn tunnel(stream: Stream, proxy: &Proxy, route: &Route) -> io::Result<Stream> {
    let target = format!("{}:{}", bracket_ipv6(&route.host), route.port);
    let mut request = Request {
        method: "CONNECT".to_owned(),
        target: target.clone(),
        headers: Vec::new(),
        body: bytes::Bytes::new(),
    };
    if let Some(credentials) = &proxy.credentials {
        request.set("Proxy-Authorization", credentials);
    }

    let response = send(stream, &request.head(&target), b"").await?;
    match response.head.status {
        200..300 => response
            .into_tunnel()
            .ok_or_else(|| io::Error::other("it sent data before the tunnel was used")),
        status => Err(io::Error::other(format!(
            "it responded to CONNECT with status {status}"
        ))),
    }
}

/// Puts an IPv6 address in brackets, so that a port can follow it.
fn bracket_ipv6(host: &str) -> String {
    if host.contains(':') {
        format!("[{host}]")
    } else {
        host.to_owned()
    }
}

/// Connects to the first address that accepts. Tries the next address after [`NEXT_ADDRESS_DELAY`],
/// or as soon as a connection fails, while the earlier addresses keep connecting.
async fn open(addresses: &[SocketAddr]) -> Result<(TcpStream, SocketAddr), ConnectError> {
    let mut attempts = FuturesUnordered::new();
    let mut untried = addresses.iter().copied();
    let mut failures = Vec::new();

    loop {
        match untried.next() {
            Some(address) => {
                attempts.push(async move { (crate::tcp::connect(address).await, address) })
            }
            None if attempts.is_empty() => break,
            None => {}
        }

        tokio::select! {
            Some((connected, address)) = attempts.next() => match connected {
                Ok(stream) => {
                    let _ = stream.set_nodelay(true);
                    return Ok((stream, address));
                }
                Err(error) => failures.push(ConnectError::Tcp(address, error)),
            },
            () = sleep(NEXT_ADDRESS_DELAY), if untried.len() > 0 => {}
        }
    }

    // Among equals, name an IPv4 address. `[::1]` would suggest that only IPv6 was tried.
    let furthest = failures.into_iter().max_by_key(|failure| {
        let is_ipv4 = matches!(failure, ConnectError::Tcp(SocketAddr::V4(_), _));
        (progress(failure), is_ipv4)
    });
    Err(furthest.unwrap_or(ConnectError::NoAddress))
}

/// How far a failed connection got.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ConnectProgress {
    /// This machine cannot use the address, for example because it has no IPv6.
    NotSent,
    Sent,
    ReachedHost,
}

fn progress(failure: &ConnectError) -> ConnectProgress {
    let ConnectError::Tcp(_, error) = failure else {
        return ConnectProgress::NotSent;
    };
    match error.kind() {
        io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset => {
            ConnectProgress::ReachedHost
        }
        io::ErrorKind::TimedOut | io::ErrorKind::HostUnreachable => ConnectProgress::Sent,
        _ => ConnectProgress::NotSent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PemSettings;
    use hooks_testkit::receiver::{Certificate, Receiver, Script};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    fn route(url: &str) -> Route {
        let url = Url::parse(url).expect("a URL");
        Route::to(&url, Vec::new()).expect("a route")
    }

    #[test]
    fn route_has_host_port_and_authority_of_its_url() {
        let plain = route("http://shop.example/hook");
        assert!(!plain.tls);
        assert_eq!(plain.port, 80);
        assert_eq!(plain.authority, "shop.example");

        let ipv6 = route("https://[2001:db8::1]:8443/");
        assert!(ipv6.tls);
        assert_eq!(ipv6.host, "2001:db8::1");
        assert_eq!(ipv6.authority, "[2001:db8::1]:8443");
        assert_eq!(bracket_ipv6(&ipv6.host), "[2001:db8::1]");
    }

    #[test]
    fn error_about_invalid_proxy_does_not_contain_its_password() {
        for text in [
            "proxy:3128",
            "socks5://u:hunter2@proxy",
            "http://u:hunter2@",
        ] {
            let error = Proxy::parse(text, ProxiedHosts::default())
                .expect_err(text)
                .to_string();
            assert!(
                error.contains("URL") && !error.contains("hunter2"),
                "{error}"
            );
        }

        let proxy = Proxy::parse(
            "http://u:p%40ss@proxy.example:3128",
            ProxiedHosts::default(),
        )
        .expect("a proxy");
        assert_eq!(proxy.credentials.as_deref(), Some("Basic dTpwQHNz"));
    }

    #[tokio::test]
    async fn tunnel_is_requested_from_the_proxy() {
        let proxy = Proxy::parse("http://u:p@proxy.example:3128", ProxiedHosts::default())
            .expect("a proxy");
        let route = route("https://shop.example/hook");

        for (response, expected) in [
            ("HTTP/1.1 200 Connection established\r\n\r\n", None),
            (
                "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n",
                Some("with status 403"),
            ),
            ("HTTP/1.1 200 OK\r\n\r\nand more", Some("it sent data")),
        ] {
            let (client, mut server) = tokio::io::duplex(1 << 10);
            server.write_all(response.as_bytes()).await.expect("room");

            let refusal = tunnel(Box::new(client), &proxy, &route)
                .await
                .err()
                .map(|error| error.to_string());

            assert_eq!(refusal.is_some(), expected.is_some(), "{response}");
            assert!(
                refusal
                    .unwrap_or_default()
                    .contains(expected.unwrap_or_default()),
                "{response}"
            );

            let mut request = vec![0; 1 << 10];
            let length = server.read(&mut request).await.expect("a request");
            let request = String::from_utf8_lossy(&request[..length]);
            assert!(
                request
                    .starts_with("CONNECT shop.example:443 HTTP/1.1\r\nHost: shop.example:443\r\n"),
                "{request}"
            );
            assert!(
                request.contains("Proxy-Authorization: Basic dTpw\r\n"),
                "{request}"
            );
        }
    }

    #[tokio::test]
    async fn https_proxy_never_gets_the_client_certificate() {
        let server = Certificate::self_signed(&["localhost"]);
        let ca = server.pem();
        let client = Certificate::self_signed(&["a"]);
        let receiver = Receiver::start_tls(server.accepting_clients(&[&client])).await;
        receiver.respond_elsewhere(Script::status(403));

        let cert = client.pem();
        let key = client.key_pem();
        let machine = PemSettings {
            ca: Some(&ca),
            ..PemSettings::default()
        };
        let with_certificate = PemSettings {
            cert: Some(&cert),
            key: Some(&key),
            ..machine
        }
        .connector()
        .expect("valid");
        let tls = machine.connector().expect("valid");
        let connector = Connector::new(tls, None);
        let route = Route {
            tls_client: Some(TlsClient::new(with_certificate)),
            ..route("https://shop.example")
        };

        let proxy = Proxy::parse(&receiver.url("/"), ProxiedHosts::default()).expect("a proxy");
        assert!(
            connector
                .connect_through_proxy(&proxy, &route)
                .await
                .is_err()
        );

        let request = &receiver.requests()[0];
        assert_eq!(request.method(), "CONNECT");
        assert_eq!(request.client_certificate, None);
    }

    /// Sends a request, closes the connection, and returns what the server's next read finds.
    async fn close_after(response: &[u8]) -> io::Result<usize> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let route = Route {
            addresses: vec![listener.local_addr()?],
            ..route("http://shop.example")
        };
        let connector = Connector::new(crate::tls().expect("TLS"), None);
        let connection = connector.connect(&route).await.expect("a connection");
        let (mut server, _) = listener.accept().await?;

        let head = b"POST / HTTP/1.1\r\n\r\n";
        let mut request = vec![0; head.len()];
        let mut sending = Box::pin(send(connection.stream, head, b""));
        tokio::select! {
            _ = &mut sending => panic!("the response came before the request"),
            read = server.read_exact(&mut request) => read?,
        };

        if response.is_empty() {
            drop(sending);
        } else {
            server.write_all(response).await?;
            sending.await?;
        }
        server.read(&mut [0]).await
    }

    #[tokio::test]
    async fn connection_is_reset_only_if_its_request_is_given_up() {
        let given_up = close_after(b"").await.map_err(|error| error.kind());
        assert_eq!(given_up, Err(io::ErrorKind::ConnectionReset));

        let answered = close_after(b"HTTP/1.1 204 No Content\r\n\r\n").await;
        assert_eq!(answered.ok(), Some(0));
    }

    #[tokio::test]
    async fn refused_connection_is_reported_rather_than_an_unreachable_network() {
        let closed = SocketAddr::from(([127, 0, 0, 1], hooks_testkit::port::free()));
        // TCP has no route to a multicast address, even on a machine with IPv6.
        let unreachable: SocketAddr = "[ff0e::1]:80".parse().expect("an address");

        for addresses in [[closed, unreachable], [unreachable, closed]] {
            let error = open(&addresses).await.expect_err("no server");
            assert!(error.to_string().contains("refused"), "{error}");
        }
    }

    #[tokio::test]
    async fn next_address_is_tried_after_a_refused_connection() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let good = listener.local_addr().expect("an address");

        let closed = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let bad = closed.local_addr().expect("an address");
        drop(closed);

        assert_eq!(open(&[bad, good]).await.expect("the second").1, good);

        let error = open(&[bad]).await.expect_err("refused").to_string();
        assert!(
            error.contains(&bad.to_string()) && error.contains("refused"),
            "{error}"
        );

        let bad_v6 = SocketAddr::new(std::net::Ipv6Addr::LOCALHOST.into(), bad.port());
        let error = open(&[bad, bad_v6]).await.expect_err("refused").to_string();
        assert!(error.contains(&bad.to_string()), "{error}");

        assert!(open(&[]).await.is_err());
    }
}

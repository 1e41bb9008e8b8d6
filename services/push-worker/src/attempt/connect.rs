//! Connects to receivers, either to their checked addresses or through the configured proxy.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hooks_api::{ErrorKind, FieldError};
use hooks_core::config::PushSettings;
use hooks_core::service::StartError;
use hooks_http1::proxied::Proxied;
use hooks_http1::{Request, Stream};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use url::Url;

/// How long to wait for one address before also trying the next (RFC 8305, section 5).
const HEAD_START: Duration = Duration::from_millis(300);

const TO_TRUST: &str = "if it is your own authority, add its certificate to the subscription's tls.ca, or to the \
     push-workers' SSL_CERT_FILE";
/// The settings of a subscription do not apply to the proxy.
const TO_TRUST_PROXY: &str =
    "if it is your own authority, add its certificate to the push-workers' SSL_CERT_FILE";

/// The TLS client of one subscription. Clones share their connections and sessions, and nothing else does.
#[derive(Clone, derive_more::Debug)]
pub struct TlsClient {
    /// Unique in this process. Part of the key of idle connections.
    pub id: u64,
    #[debug(skip)]
    connector: TlsConnector,
}

impl TlsClient {
    pub fn new(connector: TlsConnector) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), connector }
    }
}

/// The destination of a request.
#[derive(Debug, Clone)]
pub struct Route {
    pub tls: bool,
    /// None uses the machine's authorities and no client certificate. Always None for the route to the proxy.
    pub tls_client: Option<TlsClient>,
    /// A host name, or an address without brackets.
    pub host: String,
    pub port: u16,
    /// The value of the `Host` header.
    pub authority: String,
    /// The checked addresses. The host name is not resolved again.
    pub addresses: Vec<SocketAddr>,
}

impl Route {
    /// Errors do not contain the URL.
    pub fn to(url: &Url, addresses: Vec<SocketAddr>) -> Result<Self, FieldError> {
        let host = url.host_str().ok_or("the URL has no host")?;
        let port = url.port_or_known_default().ok_or("the URL has no port")?;
        let authority = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        Ok(Self { tls: url.scheme() == "https", tls_client: None, host, port, authority, addresses })
    }
}

/// Why there is no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    #[error("{0}")]
    Timeout(String),
    #[error("{message}")]
    Network { kind: Option<ErrorKind>, message: String },
    /// The request could not be built.
    #[error("{}", .0.message)]
    Unsendable(FieldError),
    /// The request was not written, because its erasure check did not pass.
    #[error("the event may have been erased")]
    Withheld,
}

impl SendError {
    /// A network error of no known kind.
    pub fn network(message: impl ToString) -> Self {
        Self::Network { kind: None, message: message.to_string() }
    }
}

/// Why a connection could not be opened.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct ConnectError {
    kind: Option<ErrorKind>,
    message: String,
}

impl ConnectError {
    fn new(kind: Option<ErrorKind>, message: impl Into<String>) -> Self {
        Self { kind, message: message.into() }
    }

    /// The error is the proxy's, so its kind would blame the receiver.
    fn at_proxy(self) -> Self {
        Self::new(None, format!("push.proxy: {}", self.message))
    }
}

/// An open connection.
pub struct Connection {
    pub stream: Stream,
    /// The address of the receiver or the proxy.
    pub peer: SocketAddr,
}

/// Opens connections.
#[derive(derive_more::Debug)]
pub struct Connector {
    limit: Duration,
    #[debug(skip)]
    tls: TlsConnector,
    #[debug(skip)]
    proxy: Option<Proxy>,
    proxied: Proxied,
}

/// `push.proxy`.
struct Proxy {
    route: Route,
    /// The value of the header `Proxy-Authorization`.
    credentials: Option<String>,
}

impl Proxy {
    fn parse(text: &str) -> Result<Self, FieldError> {
        let bad =
            |reason: &str| format!("push.proxy {reason}; use one such as http://proxy.example.com:3128");
        let url = Url::parse(text).map_err(|_| bad("is not a URL"))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(bad("is not an http or https URL").into());
        }
        let route = Route::to(&url, Vec::new()).map_err(|error| bad(&error.message))?;
        let decoded = |text: &str| percent_encoding::percent_decode_str(text).collect::<Vec<u8>>();
        let credentials = (!url.username().is_empty() || url.password().is_some()).then(|| {
            let pair = [&decoded(url.username())[..], b":", &decoded(url.password().unwrap_or_default())];
            format!("Basic {}", STANDARD.encode(pair.concat()))
        });
        Ok(Self { route, credentials })
    }
}

impl Connector {
    /// `push.connect_timeout` includes TLS and the proxy.
    pub fn new(settings: &PushSettings) -> Result<Self, StartError> {
        let tls = hooks_http1::tls().map_err(|error| format!("TLS cannot be set up: {error}"))?;
        let proxy = settings.proxy.as_deref().map(Proxy::parse).transpose()?;
        Ok(Self { limit: settings.connect_timeout, tls, proxy, proxied: settings.proxied()? })
    }

    fn proxy_for(&self, route: &Route) -> Option<&Proxy> {
        self.proxy.as_ref().filter(|_| self.proxied.includes(&route.host))
    }

    /// Opens a connection to the receiver, or to the proxy.
    pub async fn connect(&self, route: &Route) -> Result<Connection, SendError> {
        let opening = async {
            match self.proxy_for(route) {
                None => {
                    let (tcp, peer) = open(&route.addresses).await?;
                    Ok(Connection { stream: self.secured(route, tcp, TO_TRUST).await?, peer })
                }
                Some(proxy) => self.connect_over(proxy, route).await,
            }
        };
        match timeout(self.limit, opening).await {
            Ok(done) => done.map_err(|ConnectError { kind, message }| SendError::Network { kind, message }),
            Err(_) => Err(SendError::Timeout(format!("could not connect within {:?}", self.limit))),
        }
    }

    async fn connect_over(&self, proxy: &Proxy, route: &Route) -> Result<Connection, ConnectError> {
        let found = lookup_host((proxy.route.host.as_str(), proxy.route.port)).await;
        let found = found.map_err(|error| {
            ConnectError::new(None, format!("cannot resolve the host of push.proxy: {error}"))
        })?;
        let through = async {
            let (tcp, peer) = open(&found.collect::<Vec<_>>()).await?;
            let stream = self.secured(&proxy.route, tcp, TO_TRUST_PROXY).await?;
            if !route.tls {
                return Ok((stream, peer));
            }
            let tunnel = tunnel(stream, proxy, route).await;
            Ok((tunnel.map_err(|error| ConnectError::new(None, error.to_string()))?, peer))
        };
        let (stream, peer) = through.await.map_err(ConnectError::at_proxy)?;
        Ok(Connection { stream: self.secured(route, stream, TO_TRUST).await?, peer })
    }

    async fn secured(
        &self,
        route: &Route,
        stream: impl hooks_http1::Io + 'static,
        to_trust: &str,
    ) -> Result<Stream, ConnectError> {
        if !route.tls {
            return Ok(Box::new(stream));
        }
        let tls = route.tls_client.as_ref().map_or(&self.tls, |client| &client.connector);
        let secured = hooks_http1::secure(tls, &route.host, stream).await;
        secured.map_err(|error| match hooks_http1::is_untrusted(&error) {
            true => ConnectError::new(Some(ErrorKind::Tls), format!("TLS failed: {error}; {to_trust}")),
            false => ConnectError::new(Some(ErrorKind::Tls), format!("TLS failed: {error}")),
        })
    }

    /// If there is a proxy, changes a request over plain HTTP to the form that proxies expect (RFC 9112, section
    /// 3.2.2).
    pub fn adapt(&self, request: &mut Request, route: &Route) {
        let Some(proxy) = self.proxy_for(route).filter(|_| !route.tls) else { return };
        request.target = format!("http://{}{}", route.authority, request.target);
        if let Some(credentials) = &proxy.credentials {
            request.set("Proxy-Authorization", credentials);
        }
    }

    /// Whether a connection to `peer` leads to one of the route's checked addresses.
    pub fn leads(&self, route: &Route, peer: SocketAddr) -> bool {
        self.proxy_for(route).is_some() || route.addresses.contains(&peer)
    }
}

/// Opens a tunnel through the proxy to the receiver (RFC 9110, section 9.3.6).
async fn tunnel(stream: Stream, proxy: &Proxy, route: &Route) -> io::Result<Stream> {
    let target = format!("{}:{}", bracketed(&route.host), route.port);
    let mut request = Request {
        method: "CONNECT".to_owned(),
        target: target.clone(),
        headers: Vec::new(),
        body: bytes::Bytes::new(),
    };
    if let Some(credentials) = &proxy.credentials {
        request.set("Proxy-Authorization", credentials);
    }
    let response = hooks_http1::send(stream, &request.head(&target), b"").await?;
    match response.head.status {
        200..300 => {
            response.into_tunnel().ok_or_else(|| io::Error::other("it sent data before the tunnel was used"))
        }
        status => Err(io::Error::other(format!("it responded to CONNECT with status {status}"))),
    }
}

fn bracketed(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}

/// Connects to the first address that accepts. Starts one attempt after another, and also the next as soon as one
/// fails.
async fn open(addresses: &[SocketAddr]) -> Result<(TcpStream, SocketAddr), ConnectError> {
    let mut attempts = FuturesUnordered::new();
    let mut left = addresses.iter().copied();
    let mut last = ConnectError::new(Some(ErrorKind::Dns), "the host has no address");
    loop {
        match left.next() {
            Some(address) => attempts.push(async move { (TcpStream::connect(address).await, address) }),
            None if attempts.is_empty() => return Err(last),
            None => {}
        }
        tokio::select! {
            Some((connected, address)) = attempts.next() => match connected {
                Ok(stream) => {
                    let _ = stream.set_nodelay(true);
                    return Ok((stream, address));
                }
                Err(error) => {
                    let is_refused = error.kind() == io::ErrorKind::ConnectionRefused;
                    let kind = is_refused.then_some(ErrorKind::ConnectionRefused);
                    last = ConnectError::new(kind, format!("cannot connect to {address}: {error}"));
                }
            },
            () = sleep(HEAD_START), if left.len() > 0 => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_http1::Pem;
    use hooks_testkit::receiver::{Certificate, Receiver, Script};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[test]
    fn route_has_host_port_and_authority_of_its_url() {
        let route = |text: &str| Route::to(&Url::parse(text).expect("a URL"), Vec::new()).expect("a route");
        let plain = route("http://shop.example/hook");
        assert_eq!((plain.tls, plain.port, plain.authority.as_str()), (false, 80, "shop.example"));
        let six = route("https://[2001:db8::1]:8443/");
        assert_eq!(
            (six.tls, six.host.as_str(), six.authority.as_str()),
            (true, "2001:db8::1", "[2001:db8::1]:8443")
        );
        assert_eq!(bracketed(&six.host), "[2001:db8::1]");
    }

    #[test]
    fn error_about_invalid_proxy_does_not_contain_its_password() {
        for text in ["proxy:3128", "socks5://u:hunter2@proxy", "http://u:hunter2@"] {
            let error = Proxy::parse(text).err().expect(text);
            assert!(error.message.contains("push.proxy") && !error.message.contains("hunter2"), "{error}");
        }
        let proxy = Proxy::parse("http://u:p%40ss@proxy.example:3128").expect("a proxy");
        assert_eq!(proxy.credentials.as_deref(), Some("Basic dTpwQHNz"));
    }

    #[tokio::test]
    async fn tunnel_is_requested_from_the_proxy() {
        let proxy = Proxy::parse("http://u:p@proxy.example:3128").expect("a proxy");
        let route =
            Route::to(&Url::parse("https://shop.example/hook").expect("a URL"), Vec::new()).expect("a route");
        for (response, expected) in [
            ("HTTP/1.1 200 Connection established\r\n\r\n", None),
            ("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n", Some("with status 403")),
            ("HTTP/1.1 200 OK\r\n\r\nand more", Some("it sent data")),
        ] {
            let (here, mut there) = tokio::io::duplex(1 << 10);
            there.write_all(response.as_bytes()).await.expect("room");
            let refusal = tunnel(Box::new(here), &proxy, &route).await.err().map(|error| error.to_string());
            assert_eq!(refusal.is_some(), expected.is_some(), "{response}");
            assert!(refusal.unwrap_or_default().contains(expected.unwrap_or_default()), "{response}");
            let mut asked = vec![0; 1 << 10];
            let length = there.read(&mut asked).await.expect("a request");
            let asked = String::from_utf8_lossy(&asked[..length]);
            assert!(
                asked.starts_with("CONNECT shop.example:443 HTTP/1.1\r\nHost: shop.example:443\r\n"),
                "{asked}"
            );
            assert!(asked.contains("Proxy-Authorization: Basic dTpw\r\n"), "{asked}");
        }
    }

    #[tokio::test]
    async fn https_proxy_never_gets_the_client_certificate() {
        let (server, client) = (Certificate::self_signed(&["localhost"]), Certificate::self_signed(&["a"]));
        let (ca, cert, key) = (server.pem(), client.pem(), client.key_pem());
        let receiver = Receiver::start_tls(server.accepting_clients(&[&client])).await;
        receiver.respond_elsewhere(Script::status(403));
        let machine = Pem { ca: Some(&ca), ..Pem::default() };
        let own = Pem { cert: Some(&cert), key: Some(&key), ..machine }.connector().expect("valid");
        let tls = machine.connector().expect("valid");
        let connector = Connector { limit: Duration::MAX, tls, proxy: None, proxied: Proxied::default() };
        let route =
            Route::to(&Url::parse("https://shop.example").expect("a URL"), Vec::new()).expect("a route");
        let route = Route { tls_client: Some(TlsClient::new(own)), ..route };
        let proxy = Proxy::parse(&receiver.url("/")).expect("a proxy");
        assert!(connector.connect_over(&proxy, &route).await.is_err());
        let request = &receiver.requests()[0];
        assert_eq!((request.method(), &request.client_certificate), ("CONNECT", &None));
    }

    #[tokio::test]
    async fn next_address_is_tried_after_a_refused_connection() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let good = listener.local_addr().expect("an address");
        let closed = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let bad = closed.local_addr().expect("an address");
        drop(closed);
        assert_eq!(open(&[bad, good]).await.expect("the second").1, good);
        let error = open(&[bad]).await.expect_err("refused").to_string();
        assert!(error.contains(&bad.to_string()) && error.contains("refused"), "{error}");
        assert!(open(&[]).await.is_err());
    }
}

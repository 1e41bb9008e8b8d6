//! Sends requests to one target and reuses the connection.

use super::{TargetUrl, Trust};
use hooks_http1::destination::LOOPBACK;
use hooks_http1::{ConnectError, Connection, Connector, Request, ResponseHead, Route};
use hooks_net::remote::is_localhost;
use hooks_outgoing::handler_error::{HandlerError, MAX_READ_BYTES, is_error};
use hooks_verify::mask::Secrets;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::lookup_host;
use tokio::time::{Instant, timeout_at};

/// How much of a response's body to read. A longer body is no error, but the connection can't be
/// reused.
const MAX_BODY_BYTES: usize = 256 << 10;
/// How much to keep of the body of a success or a redirect, and of the text extracted from an
/// error. A push-worker records the same amount.
const MAX_EXCERPT_BYTES: usize = 1024;

/// A target's response.
#[derive(Debug)]
pub struct TargetResponse {
    pub head: ResponseHead,
    /// The first bytes of the body. For an error response, there are enough to find its message.
    pub excerpt: Vec<u8>,
    /// Whether the body ended early, or reached [`MAX_READ_BYTES`].
    pub is_cut_off: bool,
    /// The request's credentials, which must be masked in any text that is taken from the body.
    pub secrets: Arc<Secrets>,
}

impl TargetResponse {
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.head.status)
    }

    /// What the body says about the handler's error.
    pub fn error(&self) -> HandlerError {
        let mask = |text: &str| self.secrets.mask(text);
        HandlerError::find(&self.excerpt, self.is_cut_off, MAX_EXCERPT_BYTES, &mask)
    }
}

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    #[error("nothing is listening on {0}")]
    NotListening(String),
    #[error("{0} cannot be reached: {1}")]
    Unreachable(String, String),
    #[error("the TLS connection to {0} failed: {1}")]
    Tls(String, std::io::Error),
    /// Unlike [`Self::Tls`], this happens after the request was sent.
    #[error("the TLS connection to {0} failed: {1}")]
    ClientCertificate(String, &'static str),
    #[error("{0} closed the connection without a response; the handler may have crashed")]
    Closed(String),
    #[error("no response within {} s", .0.as_secs_f64())]
    TimedOut(Duration),
    #[error("{0} does not speak HTTP/1.1: {1}")]
    NotHttp(String, String),
    #[error(
        "--insecure is for loopback and private addresses, and {0} is neither; use --cacert FILE"
    )]
    NotLocal(IpAddr),
}

impl TargetError {
    /// True if the target has not received the request, so that it can be sent again.
    pub fn is_unsent(&self) -> bool {
        match self {
            TargetError::NotListening(_) | TargetError::Unreachable(..) | TargetError::Tls(..) => {
                true
            }
            TargetError::Closed(_)
            | TargetError::TimedOut(_)
            | TargetError::ClientCertificate(..)
            | TargetError::NotHttp(..)
            | TargetError::NotLocal(_) => false,
        }
    }
}

/// Sends requests to one target, one at a time.
#[derive(Debug)]
pub struct TargetClient {
    target: TargetUrl,
    timeout: Duration,
    /// Whether only loopback and private addresses are allowed, as with `--insecure`.
    only_local: bool,
    connector: Connector,
    /// The target's route, with the addresses that were resolved for the last connection.
    route: Route,
}

impl TargetClient {
    /// Creates a client. `timeout` covers a whole attempt, from connecting until the response's
    /// headers have arrived.
    pub fn new(target: TargetUrl, timeout: Duration, trust: &Trust) -> anyhow::Result<Self> {
        let route = target.route.clone();
        let trust = if route.tls { trust } else { &Trust::System };
        let connector = Connector::new(trust.connector()?, None);
        let only_local = matches!(trust, Trust::AnyLocal);

        Ok(Self {
            target,
            timeout,
            only_local,
            connector,
            route,
        })
    }

    pub fn target(&self) -> &TargetUrl {
        &self.target
    }

    /// Connects, and keeps the connection for the next request.
    pub async fn reach(&mut self) -> Result<(), TargetError> {
        let connection = self.connect(Instant::now() + self.timeout).await?;
        self.connector.return_to_pool(&self.route, connection);
        Ok(())
    }

    pub async fn send(&mut self, request: &Request) -> Result<TargetResponse, TargetError> {
        let deadline = Instant::now() + self.timeout;
        let Connection { stream, peer } = match self.connector.reuse(&self.route).await {
            Some(connection) => connection,
            None => self.connect(deadline).await?,
        };

        let head = self.connector.head(request, &self.route);
        let sending = hooks_http1::send(stream, &head, &request.body);
        let mut exchange = match timeout_at(deadline, sending).await {
            Ok(Ok(exchange)) => exchange,
            Ok(Err(error)) => return Err(self.send_error(&error)),
            Err(_) => return Err(TargetError::TimedOut(self.timeout)),
        };

        let max_excerpt_bytes = if is_error(exchange.head.status) {
            MAX_READ_BYTES
        } else {
            MAX_EXCERPT_BYTES
        };

        // The status decides the attempt's result, so a failure to read the body is not an error.
        let mut excerpt = Vec::new();
        let reading = exchange.read_body(MAX_BODY_BYTES, &mut excerpt, max_excerpt_bytes);
        let result = timeout_at(deadline, reading).await;
        let is_complete = matches!(result, Ok(Ok(true)));
        let is_cut_off = !matches!(result, Ok(Ok(_))) || excerpt.len() >= MAX_READ_BYTES;

        let head = exchange.head.clone();
        if let Some(stream) = exchange.into_reusable(is_complete) {
            self.connector
                .return_to_pool(&self.route, Connection { stream, peer });
        }
        Ok(TargetResponse {
            head,
            excerpt,
            is_cut_off,
            secrets: Arc::default(),
        })
    }

    fn send_error(&self, error: &std::io::Error) -> TargetError {
        let address = self.target.describe_address();
        if let Some(problem) = hooks_net::tls_error::client_certificate_problem(error) {
            TargetError::ClientCertificate(address, problem)
        } else if error.kind() == ErrorKind::InvalidData {
            TargetError::NotHttp(address, error.to_string())
        } else {
            TargetError::Closed(address)
        }
    }

    async fn connect(&mut self, deadline: Instant) -> Result<Connection, TargetError> {
        let Ok(result) = timeout_at(deadline, self.resolve_and_connect()).await else {
            let reason = format!("no connection within {} s", self.timeout.as_secs_f64());
            return Err(TargetError::Unreachable(
                self.target.describe_address(),
                reason,
            ));
        };
        result
    }

    async fn resolve_and_connect(&mut self) -> Result<Connection, TargetError> {
        self.route.addresses = self.addresses().await?;

        let address = self.target.describe_address();
        let result = self.connector.connect(&self.route).await;
        result.map_err(|error| match error {
            ConnectError::Tcp(_, error) if error.kind() == ErrorKind::ConnectionRefused => {
                TargetError::NotListening(address)
            }
            ConnectError::Tcp(_, error) => TargetError::Unreachable(address, error.to_string()),
            ConnectError::Tls(error) => TargetError::Tls(address, error),
            other => TargetError::Unreachable(address, other.to_string()),
        })
    }

    /// The addresses to connect to. With `--insecure`, only loopback and private addresses are
    /// used. They are checked here, after the lookup, because a name can resolve to any address.
    async fn addresses(&self) -> Result<Vec<SocketAddr>, TargetError> {
        let host = self.route.host.as_str();
        let port = self.route.port;
        if is_localhost(host) {
            return Ok(LOOPBACK.map(|ip| SocketAddr::new(ip, port)).to_vec());
        }

        let addresses = lookup_host((host, port)).await.map_err(|error| {
            TargetError::Unreachable(self.target.describe_address(), error.to_string())
        })?;
        let (allowed, others): (Vec<_>, Vec<_>) =
            addresses.partition(|address| !self.only_local || is_local(address.ip()));
        match others.first() {
            Some(other) if allowed.is_empty() => Err(TargetError::NotLocal(other.ip())),
            _ => Ok(allowed),
        }
    }
}

fn is_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_loopback() || address.is_private(),
        IpAddr::V6(address) => address.is_loopback() || address.is_unique_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_and_private_addresses_are_local() {
        for (address, expected) in [
            ("127.0.0.1", true),
            ("::1", true),
            ("10.1.2.3", true),
            ("172.16.0.1", true),
            ("192.168.1.1", true),
            ("::ffff:192.168.1.1", true),
            ("fd00::1", true),
            ("172.32.0.1", false),
            ("169.254.169.254", false),
            ("203.0.113.7", false),
            ("::ffff:203.0.113.7", false),
            ("2001:db8::1", false),
        ] {
            assert_eq!(
                is_local(address.parse().expect(address)),
                expected,
                "{address}"
            );
        }
    }
}

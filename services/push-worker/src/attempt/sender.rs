//! Sends a request to an address that the destination policy has allowed, and reads the response.

use crate::attempt::recheck::ErasureCheck;
use crate::attempt::recording::ErrorRecording;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use hooks_core::FieldError;
use hooks_core::service::StartError;
use hooks_http1::{ConnectError, Connection, Connector, Proxy, Request, Route, TlsClient};
use hooks_outgoing::handler_error;
use hooks_push_api::ErrorKind;
use hooks_push_api::config::PushSettings;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use url::Url;

/// How much of a response body to read. Error responses that are recorded have their own limit. If
/// a body is longer, its connection is not reused.
const MAX_BODY_BYTES: usize = 16 << 10;
/// How long to read the body after the status line has arrived.
const BODY_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to keep waiting for a response after the deadline. When a worker wakes up from a stall,
/// the deadline can fire before the worker has seen a response that arrived in time. Tokio reads
/// its sockets before it fires the next timer, so any short time is enough.
const DEADLINE_GRACE: Duration = Duration::from_millis(5);

/// What to do about a receiver's untrusted certificate.
const TRUST_ADVICE: &str = "if it is your own authority, add its certificate to the subscription's \
     tls.ca, or to the push-workers' SSL_CERT_FILE";
/// What to do about the proxy's untrusted certificate. A subscription's `tls` does not apply there.
const PROXY_TRUST_ADVICE: &str =
    "if it is your own authority, add its certificate to the push-workers' SSL_CERT_FILE";

/// Why there is no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    #[error("{0}")]
    Timeout(String),
    #[error("{message}")]
    Network {
        kind: Option<ErrorKind>,
        message: String,
    },
    /// The request could not be built.
    #[error("{}", .0.message)]
    Unsendable(FieldError),
    /// The request was not sent, because its [`ErasureCheck`] did not pass.
    #[error("the event may have been erased")]
    Withheld,
}

impl SendError {
    /// Creates a network error of no known kind.
    pub fn network(message: impl ToString) -> Self {
        Self::Network {
            kind: None,
            message: message.to_string(),
        }
    }
}

/// A request ready to be sent.
#[derive(Clone, derive_more::Debug)]
pub struct OutgoingRequest {
    /// The URL to connect to. The query in `request` can differ from this URL's, because some
    /// signing schemes put their signature into the query.
    #[debug(skip)]
    pub url: Url,
    #[debug(skip)]
    pub request: Request,
    /// The subscription's own TLS settings. If None, the request uses the system trust store and no
    /// client certificate.
    pub tls: Option<TlsClient>,
    /// Checks that the event has not been erased. The sender runs it after connecting, just before
    /// it writes the request. None if the request contains no stored event.
    #[debug(skip)]
    pub erasure_check: Option<ErasureCheck>,
    /// How many bytes of the response body the caller needs, if the status is not enough. The
    /// sender waits for them until the deadline.
    pub needed_body: Option<usize>,
    /// Which error responses are recorded, if any. The sender reads more of their bodies, but
    /// doesn't wait longer for them than for other bodies.
    pub error_recording: Option<ErrorRecording>,
}

/// A response with the beginning of its body.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    /// The value of `Retry-After`, only with the statuses 429 and 503.
    pub retry_after: Option<String>,
    /// The `Location` of a redirect. It can contain secrets.
    pub location: Option<String>,
    pub body: Bytes,
    /// Whether `body` is incomplete, because of a size limit, a time limit or a read error.
    pub is_cut_off: bool,
    /// The time from sending the request until the status arrived. It excludes connecting.
    pub response_time: Duration,
}

/// Sends HTTP requests. This is a trait so that tests can replace the real sender.
pub trait Sender: Send + Sync {
    /// Sends a request to one of `addresses`, which the destination policy has allowed. Stops at
    /// the `deadline`, or when `cut_off` is cancelled. If the status has arrived by then, returns
    /// the response without the rest of its body.
    fn send<'a>(
        &'a self,
        outgoing: OutgoingRequest,
        addresses: Vec<SocketAddr>,
        deadline: Instant,
        cut_off: &'a CancellationToken,
    ) -> BoxFuture<'a, Result<Response, SendError>>;
}

/// The real sender.
#[derive(Debug)]
pub struct HttpSender {
    connector: Connector,
    /// The limit for connecting, including TLS and the proxy.
    connect_timeout: Duration,
}

impl HttpSender {
    /// Creates a sender. `push.proxy` is the only proxy that it uses; the environment is ignored.
    ///
    /// # Errors
    /// If the proxy's settings are invalid, or if TLS cannot be set up.
    pub fn new(settings: &PushSettings) -> Result<Self, StartError> {
        let tls = hooks_http1::tls().map_err(|error| format!("TLS cannot be set up: {error}"))?;

        let proxy = settings
            .proxy
            .as_deref()
            .map(|url| Proxy::parse(url, settings.proxied.clone()))
            .transpose()
            .map_err(|error| format!("push.proxy {error}"))?;

        Ok(Self {
            connector: Connector::new(tls, proxy),
            connect_timeout: settings.connect_timeout,
        })
    }

    async fn connect(&self, route: &Route) -> Result<Connection, SendError> {
        let limit = self.connect_timeout;
        let Ok(connection) = timeout(limit, self.connector.connect(route)).await else {
            let message = format!("could not connect within {limit:?}");
            return Err(SendError::Timeout(message));
        };
        connection.map_err(connection_error)
    }

    /// Connects, writes the request, and waits for the head of the response.
    async fn exchange(
        &self,
        outgoing: OutgoingRequest,
        route: Route,
        deadline: Instant,
        cut_off: &CancellationToken,
    ) -> Result<OpenResponse, SendError> {
        let idle_connection = self.connector.reuse(&route).await;
        let is_reused = idle_connection.is_some();
        let Connection { stream, peer } = match idle_connection {
            Some(connection) => connection,
            None => tokio::select! {
                // Check the deadline first, so that no connection is opened after it.
                biased;
                reason = interruption(deadline, cut_off) => return Err(reason),
                connected = self.connect(&route) => connected?,
            },
        };

        if let Some(check) = &outgoing.erasure_check {
            let may_send = tokio::select! {
                biased;
                passes = check.passes() => passes,
                _ = interruption(deadline, cut_off) => false,
            };
            if !may_send {
                return Err(SendError::Withheld);
            }
        }

        // No request may start once the attempt has to end. This reads the clock, because after a
        // stall the deadline's timer may not have fired yet.
        if Instant::now() >= deadline || cut_off.is_cancelled() {
            return Err(interruption(deadline, cut_off).await);
        }

        let head = self.connector.head(&outgoing.request, &route);
        let began = Instant::now();
        let mut sending = pin!(hooks_http1::send(stream, &head, &outgoing.request.body));
        let result = tokio::select! {
            biased;
            result = &mut sending => result,
            reason = interruption(deadline, cut_off) => {
                timeout(DEADLINE_GRACE, sending).await.map_err(|_| reason)?
            }
        };

        match result {
            Ok(response) => Ok(OpenResponse {
                response,
                peer,
                route,
                response_time: began.elapsed(),
                needed_body: outgoing.needed_body,
                error_recording: outgoing.error_recording,
            }),
            Err(error) => Err(exchange_error(&error, is_reused)),
        }
    }
}

/// Describes an error, and adds `advice` if its cause is an untrusted certificate.
fn with_advice(error: &ConnectError, advice: &str) -> String {
    match error {
        ConnectError::Tls(cause) if hooks_net::tls_error::is_untrusted(cause) => {
            format!("{error}; {advice}")
        }
        _ => error.to_string(),
    }
}

fn connection_error(error: ConnectError) -> SendError {
    let kind = match &error {
        // A proxy error gets no `ErrorKind`, because every kind would blame the receiver.
        ConnectError::Proxy(cause) => {
            return SendError::network(format!(
                "push.proxy: {}",
                with_advice(cause, PROXY_TRUST_ADVICE)
            ));
        }
        ConnectError::NoAddress | ConnectError::Unresolved(_) => Some(ErrorKind::Dns),
        ConnectError::Tcp(_, cause) if cause.kind() == io::ErrorKind::ConnectionRefused => {
            Some(ErrorKind::ConnectionRefused)
        }
        ConnectError::Tls(_) => Some(ErrorKind::Tls),
        ConnectError::Tcp(..) | ConnectError::Tunnel(_) => None,
    };

    SendError::Network {
        kind,
        message: with_advice(&error, TRUST_ADVICE),
    }
}

fn exchange_error(error: &io::Error, is_reused: bool) -> SendError {
    if let Some(problem) = hooks_net::tls_error::client_certificate_problem(error) {
        return SendError::Network {
            kind: Some(ErrorKind::Tls),
            message: format!("TLS failed: {problem}"),
        };
    }

    // The message says whether the connection was reused, because the receiver may simply have
    // closed it as idle at that moment.
    let connection = if is_reused {
        "the reused connection"
    } else {
        "the connection"
    };
    match error.kind() {
        io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset => SendError::Network {
            kind: Some(ErrorKind::ConnectionClosed),
            message: format!("{connection} ended without a response; the handler may have crashed"),
        },
        _ => SendError::network(format!("{connection} failed: {error}")),
    }
}

/// Waits until the attempt must end, and returns the reason.
async fn interruption(deadline: Instant, cut_off: &CancellationToken) -> SendError {
    tokio::select! {
        () = sleep_until(deadline) => {
            SendError::Timeout("no response within the timeout".to_owned())
        }
        () = cut_off.cancelled() => SendError::network("cut off because this worker was stopping"),
    }
}

/// A response whose status and headers have arrived, but whose body has not been read yet.
struct OpenResponse {
    response: hooks_http1::Response<hooks_http1::Stream>,
    peer: SocketAddr,
    route: Route,
    response_time: Duration,
    needed_body: Option<usize>,
    error_recording: Option<ErrorRecording>,
}

impl OpenResponse {
    fn max_body_bytes(&self) -> usize {
        if let Some(recording) = &self.error_recording
            && recording.covers(self.response.head.status)
        {
            return handler_error::MAX_READ_BYTES;
        }
        self.needed_body.unwrap_or(MAX_BODY_BYTES)
    }

    /// Reads the body, and returns the connection to the pool if it can be reused. This can't fail,
    /// because the status counts even if the body is broken or never arrives.
    async fn finish(
        mut self,
        connector: &Connector,
        deadline: Instant,
        cut_off: &CancellationToken,
    ) -> Response {
        let mut body = Vec::new();
        let limit = self.max_body_bytes();
        let end = if self.needed_body.is_some() {
            deadline
        } else {
            deadline.min(Instant::now() + BODY_TIMEOUT)
        };
        let reached_end = tokio::select! {
            // Read first, to keep the data that arrived before `cut_off` was cancelled.
            biased;
            read = timeout_at(end, self.response.read_body(limit, &mut body, limit)) => {
                read.ok().and_then(Result::ok)
            }
            () = cut_off.cancelled() => None,
        };
        let is_complete = reached_end == Some(true);
        let is_cut_off = match reached_end {
            Some(true) => false,
            // `read_body` also returns false for a body without a length, which ends when the
            // connection closes. Such a body is complete unless it has reached the limit.
            Some(false) => body.len() >= limit,
            None => true,
        };

        let head = &self.response.head;
        let status = head.status;
        let retry_after = match status {
            429 | 503 => hooks_net::retry_after::value(status, |name| head.header(name)),
            _ => None,
        };
        let location = match status {
            300..400 => head.header("location"),
            _ => None,
        };
        let response = Response {
            status,
            retry_after: retry_after.map(str::to_owned),
            location: location.map(str::to_owned),
            body: body.into(),
            is_cut_off,
            response_time: self.response_time,
        };

        if let Some(stream) = self.response.into_reusable(is_complete) {
            connector.return_to_pool(
                &self.route,
                Connection {
                    stream,
                    peer: self.peer,
                },
            );
        }
        response
    }
}

impl Sender for HttpSender {
    fn send<'a>(
        &'a self,
        outgoing: OutgoingRequest,
        addresses: Vec<SocketAddr>,
        deadline: Instant,
        cut_off: &'a CancellationToken,
    ) -> BoxFuture<'a, Result<Response, SendError>> {
        Box::pin(async move {
            let route = Route::to(&outgoing.url, addresses)
                .map_err(|error| SendError::Unsendable(format!("the URL {error}").into()))?;
            let route = Route {
                tls_client: outgoing.tls.clone(),
                ..route
            };

            let open_response = self.exchange(outgoing, route, deadline, cut_off).await?;
            Ok(open_response
                .finish(&self.connector, deadline, cut_off)
                .await)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn no_request_starts_late_on_a_pooled_connection() {
        let sender = HttpSender {
            connector: Connector::new(hooks_http1::tls().expect("TLS"), None),
            connect_timeout: Duration::from_secs(60),
        };
        let peer: SocketAddr = "127.0.0.1:9".parse().expect("an address");
        let outgoing = OutgoingRequest {
            url: Url::parse("http://127.0.0.1:9/").expect("a URL"),
            request: Request {
                method: "POST".to_owned(),
                target: "/".to_owned(),
                headers: Vec::new(),
                body: Bytes::new(),
            },
            tls: None,
            erasure_check: None,
            needed_body: None,
            error_recording: None,
        };
        let route = Route::to(&outgoing.url, vec![peer]).expect("a route");
        let cancelled = CancellationToken::new();
        cancelled.cancel();

        for (deadline, cut_off) in [
            (Instant::now(), CancellationToken::new()),
            (Instant::now() + Duration::from_secs(60), cancelled),
        ] {
            let (client, mut server) = tokio::io::duplex(1 << 10);
            let stream = Box::new(client);
            let connection = Connection { stream, peer };
            sender.connector.return_to_pool(&route, connection);

            let sending = sender.send(outgoing.clone(), vec![peer], deadline, &cut_off);
            sending.await.expect_err("too late");

            let mut received = String::new();
            server.read_to_string(&mut received).await.expect("closed");
            assert_eq!(received, "");
        }
    }

    #[tokio::test]
    async fn status_is_kept_when_the_body_is_cut_off() {
        let (client, mut server) = tokio::io::duplex(1 << 10);
        server
            .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")
            .await
            .expect("room");
        let stream: hooks_http1::Stream = Box::new(client);
        let response = hooks_http1::send(stream, b"POST / HTTP/1.1\r\n\r\n", b"")
            .await
            .expect("a head");

        let peer: SocketAddr = "127.0.0.1:9".parse().expect("an address");
        let route = Route::to(
            &Url::parse("http://127.0.0.1:9/").expect("a URL"),
            vec![peer],
        )
        .expect("a route");
        let cut_off = CancellationToken::new();
        cut_off.cancel();
        let deadline = Instant::now() + Duration::from_secs(60);

        let open_response = OpenResponse {
            response,
            peer,
            route,
            response_time: Duration::ZERO,
            needed_body: None,
            error_recording: None,
        };
        let connector = Connector::new(hooks_http1::tls().expect("TLS"), None);

        let response = open_response
            .finish(&connector, deadline, &cut_off)
            .now_or_never()
            .expect("at once");

        assert_eq!(response.status, 200);
        assert_eq!(&response.body[..], b"half");
        assert!(response.is_cut_off);
    }
}

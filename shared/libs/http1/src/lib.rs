//! An HTTP/1.1 client that writes each request exactly as given. Other client libraries reorder,
//! rewrite or merge headers, which breaks signatures and misleads users who debug. [`Connector`]
//! opens and reuses connections. The caller sets timeouts.
//!
//! ```
//! use hooks_http1::destination::Policy;
//! use hooks_http1::{Request, request_target, send};
//! use tokio::io::AsyncWriteExt;
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let policy = Policy::default();
//! assert!(policy.check_url("http://169.254.169.254/").is_err());
//! let url = policy.check_url("https://shop.example.com/webhooks")?;
//!
//! let mut request = Request {
//!     method: "POST".into(),
//!     target: request_target(&url),
//!     headers: Vec::new(),
//!     body: "{}".into(),
//! };
//! request.add("x-GitHub-event", "push");
//! request.check()?;
//!
//! let head = request.head(url.authority());
//! assert!(head.starts_with(
//!     b"POST /webhooks HTTP/1.1\r\nHost: shop.example.com\r\nx-GitHub-event: push\r\n"
//! ));
//!
//! // A pipe stands in for a connection to one of the addresses from `Policy::resolve`.
//! let (connection, mut server) = tokio::io::duplex(1024);
//! server.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok").await?;
//!
//! let mut response = send(connection, &head, &request.body).await?;
//! let mut body = Vec::new();
//! let is_complete = response.read_body(64 << 10, &mut body, 1024).await?;
//! assert_eq!(response.head.status, 200);
//! assert_eq!(body, b"ok");
//! assert!(response.into_reusable(is_complete).is_some());
//! # Ok(())
//! # }
//! ```

mod connect;
pub mod destination;
mod dns_cache;
mod hop;
mod pem;
mod pool;
pub mod proxied;
mod renegotiation;
mod request;
mod response;
mod stream;
mod tcp;

pub use connect::{ConnectError, Connector, InvalidUrl, Proxy, Route, TlsClient};
pub use dns_cache::DnsCache;
pub use hop::{Header, can_be_mistaken_for, end_to_end_headers, is_hop_by_hop};
pub use pem::{PemError, PemField, PemSettings, certificate_expiry};
pub use pool::Connection;
pub use request::{Request, is_token, request_target};
pub use response::{Response, ResponseHead, send};
pub use stream::{Io, Stream, tls};

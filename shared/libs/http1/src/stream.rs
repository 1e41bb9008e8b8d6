//! Plain and TLS connections.

use crate::renegotiation::RenegotiationGuard;
use hooks_net::certificate_verifier::provider;
use hooks_net::tls_error::explain;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore, WantsVerifier};
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Waker};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, DuplexStream};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// Any connection that can be read and written. Lets [`Stream`] hide whether it uses TLS.
pub trait Io: AsyncRead + AsyncWrite + Unpin + Send + Sync {
    /// The socket below all layers of TLS. None for a pipe in memory.
    fn socket(&self) -> Option<&TcpStream>;
}

impl Io for TcpStream {
    fn socket(&self) -> Option<&TcpStream> {
        Some(self)
    }
}

impl Io for DuplexStream {
    fn socket(&self) -> Option<&TcpStream> {
        None
    }
}

impl Io for Stream {
    fn socket(&self) -> Option<&TcpStream> {
        self.as_ref().socket()
    }
}

impl<S: Io> Io for RenegotiationGuard<S> {
    fn socket(&self) -> Option<&TcpStream> {
        self.transport().socket()
    }
}

/// A plain or a TLS connection.
pub type Stream = Box<dyn Io>;

/// A TLS client for HTTP/1.1 only. It uses the system trust store, or the CA certificates in
/// `SSL_CERT_FILE`.
///
/// # Errors
/// When the TLS library cannot be initialized.
pub fn tls() -> Result<TlsConnector, rustls::Error> {
    let config = builder()?
        .with_root_certificates(machine_roots())
        .with_no_client_auth();
    Ok(connector(config))
}

/// Returns the system trust store. It is read once and cached, because every client with its own
/// TLS settings may need it.
pub(crate) fn machine_roots() -> Arc<RootCertStore> {
    static ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Arc::new(roots)
    });
    ROOTS.clone()
}

pub(crate) fn builder() -> Result<ConfigBuilder<ClientConfig, WantsVerifier>, rustls::Error> {
    ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()
}

pub(crate) fn connector(mut config: ClientConfig) -> TlsConnector {
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    TlsConnector::from(Arc::new(config))
}

/// Starts TLS on a connection to `host` (a name or an IP address) and verifies the server's
/// certificate.
///
/// # Errors
/// When the handshake fails, or when `host` is not a valid server name. The message is a sentence
/// for users.
pub async fn secure(
    tls: &TlsConnector,
    host: &str,
    stream: impl Io + 'static,
) -> std::io::Result<Stream> {
    let name = ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?;
    let tls_stream = tls
        .connect(name, stream)
        .await
        .map_err(|error| explain(error, host))?;
    Ok(Box::new(RenegotiationGuard::new(tls_stream)))
}

/// Returns an idle connection if it can still be used: the server has neither closed it nor sent
/// unexpected data. We check before sending instead of resending after a failure, so that no
/// request goes out twice in one attempt.
pub async fn still_open(mut stream: Stream) -> Option<Stream> {
    // Lets the runtime learn about a close that has already arrived.
    tokio::task::yield_now().await;

    let is_silent = pin!(stream.read_u8())
        .poll(&mut Context::from_waker(Waker::noop()))
        .is_pending();
    is_silent.then_some(stream)
}

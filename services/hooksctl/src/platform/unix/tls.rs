//! Connections to receivers, with the certificates that this machine trusts.

use tokio_rustls::TlsConnector;

/// Returns a connector for receivers.
pub fn receiver_connector() -> Result<TlsConnector, rustls::Error> {
    hooks_http1::tls()
}

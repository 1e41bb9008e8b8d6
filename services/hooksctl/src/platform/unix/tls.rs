//! Clients that accept the certificates that this machine trusts.

use tokio_rustls::TlsConnector;

/// Starts a client for the relay's services.
pub fn relay_client() -> reqwest::Result<reqwest::ClientBuilder> {
    Ok(reqwest::Client::builder())
}

/// Returns a connector for receivers.
pub fn receiver_connector() -> Result<TlsConnector, rustls::Error> {
    hooks_http1::tls()
}

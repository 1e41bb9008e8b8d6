//! Connections to receivers, with the certificates that this machine trusts.
//!
//! Windows downloads most root certificates only when it verifies a chain itself, so a copy of its
//! store would be incomplete. Verification is therefore left to Windows, unless `SSL_CERT_FILE` or
//! `SSL_CERT_DIR` names the authorities to trust.

use hooks_net::https::has_own_authorities;
use rustls::ClientConfig;
use rustls_platform_verifier::Verifier;
use std::sync::Arc;
use tokio_rustls::TlsConnector;

pub fn receiver_connector() -> Result<TlsConnector, rustls::Error> {
    let connector = hooks_http1::tls()?;
    if has_own_authorities() {
        return Ok(connector);
    }

    let mut config = ClientConfig::clone(connector.config());
    let verifier = Verifier::new(config.crypto_provider().clone())?;
    config
        .dangerous()
        .set_certificate_verifier(Arc::new(verifier));
    Ok(TlsConnector::from(Arc::new(config)))
}

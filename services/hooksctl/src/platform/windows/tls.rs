//! Clients that accept the certificates that this machine trusts.
//!
//! Windows downloads most root certificates only when it checks a chain itself, so a copy of its
//! store is incomplete. It therefore does the check, unless a variable names other authorities.

use crate::platform::path_variable;
use rustls::ClientConfig;
use rustls_platform_verifier::Verifier;
use std::sync::Arc;
use tokio_rustls::TlsConnector;

/// By default, reqwest lets Windows check, which ignores the variables.
pub fn relay_client() -> reqwest::Result<reqwest::ClientBuilder> {
    let builder = reqwest::Client::builder();
    if !has_own_authorities() {
        return Ok(builder);
    }

    let mut authorities = Vec::new();
    for certificate in rustls_native_certs::load_native_certs().certs {
        authorities.push(reqwest::Certificate::from_der(&certificate)?);
    }
    Ok(builder.tls_certs_only(authorities))
}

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

fn has_own_authorities() -> bool {
    path_variable("SSL_CERT_FILE").is_some() || path_variable("SSL_CERT_DIR").is_some()
}

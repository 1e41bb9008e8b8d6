//! HTTP clients that trust the same certificate authorities on every system.

use reqwest::{Certificate, ClientBuilder};

/// The environment variables that replace the system's certificate authorities.
const VARIABLES: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];

/// Whether `SSL_CERT_FILE` or `SSL_CERT_DIR` names the authorities to trust.
pub fn has_own_authorities() -> bool {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    VARIABLES.into_iter().any(is_set)
}

/// Installs the TLS provider of the process, which a client needs before it is built.
///
/// [`client_builder`] does this itself.
pub fn install_tls_provider() {
    // This fails only if a provider is already installed.
    let _ =
        std::sync::Arc::unwrap_or_clone(crate::certificate_verifier::provider()).install_default();
}

/// Starts to build a client that honours `SSL_CERT_FILE` and `SSL_CERT_DIR`.
///
/// reqwest reads them only on Linux. Elsewhere, it lets the system check certificates.
pub fn client_builder() -> ClientBuilder {
    install_tls_provider();

    let builder = reqwest::Client::builder();
    if cfg!(target_os = "linux") || !has_own_authorities() {
        return builder;
    }

    let authorities = rustls_native_certs::load_native_certs().certs;
    let certificates = authorities
        .iter()
        .filter_map(|authority| Certificate::from_der(authority).ok());
    builder.tls_certs_only(certificates)
}

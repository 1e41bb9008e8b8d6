//! Decides which TLS certificates to accept. Certificates from `openssl req -x509` name no host and
//! are marked as CA certificates, so ordinary checks reject them wherever they are installed.

use crate::error::CommandError;
use crate::platform::tls;
use anyhow::{Context, Result};
use hooks_http1::PemSettings;
use hooks_input::key_format::other_format;
use hooks_input::limited::Limit;
use hooks_net::certificate_verifier::LenientVerifier;
use rustls::ClientConfig;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_rustls::TlsConnector;

/// Which certificates are accepted.
#[derive(Debug, Clone, Default)]
pub enum Trust {
    /// The certificates that this machine trusts.
    #[default]
    System,
    /// The certificates in this file, and those that they have signed.
    File(PathBuf),
    /// Any certificate, if the target has a loopback or private address.
    AnyLocal,
}

impl Trust {
    /// Returns a connector that accepts these certificates. An error names the option to change.
    pub fn connector(&self) -> Result<TlsConnector> {
        let system = || tls::receiver_connector().context("TLS cannot be set up");
        match self {
            Trust::System => system(),
            Trust::File(path) => Ok(trusting_file(path)?),
            Trust::AnyLocal => Ok(trusting_all(&system()?)),
        }
    }
}

fn trusting_file(path: &Path) -> Result<TlsConnector, CommandError> {
    let bytes = Limit::SETTINGS
        .read_file(path)
        .map_err(|error| invalid_file(path, &format!("cannot be read: {error}")))?;

    let ca = String::from_utf8_lossy(&bytes);
    let pem = PemSettings {
        ca: Some(&ca),
        ..PemSettings::default()
    };
    pem.connector().map_err(|error| match other_format(&bytes) {
        Some(reason) => invalid_file(path, reason),
        None => invalid_file(path, &error.to_string()),
    })
}

fn invalid_file(path: &Path, reason: &str) -> CommandError {
    let path = path.display();
    CommandError::usage(format!("--cacert names the file `{path}`, which {reason}"))
}

fn trusting_all(system: &TlsConnector) -> TlsConnector {
    let mut config = ClientConfig::clone(system.config());
    config
        .dangerous()
        .set_certificate_verifier(Arc::new(LenientVerifier::accepting_all()));
    TlsConnector::from(Arc::new(config))
}

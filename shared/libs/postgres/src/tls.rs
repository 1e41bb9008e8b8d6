//! Implements `sslmode` of libpq with rustls.

use hooks_input::FieldError;
use hooks_input::limited::Limit;
use hooks_net::certificate_verifier::{CertificateChecks, LenientVerifier, TrustedCertificates};
use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// What to check in the certificate of the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trust {
    Anything,
    Chain,
    ChainAndName,
}

/// Creates the TLS configuration. `root_cert` is a CA file that replaces the system's trust store.
pub fn config(
    trust: Trust,
    root_cert: Option<PathBuf>,
) -> Result<rustls::ClientConfig, FieldError> {
    let provider = hooks_net::certificate_verifier::provider();
    let builder = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| format!("cannot set up TLS: {error}"))?;

    let verifier: Arc<dyn ServerCertVerifier> = match trust {
        Trust::Anything => Arc::new(LenientVerifier::accepting_all()),
        Trust::Chain => Arc::new(ReloadingVerifier::new(root_cert, CertificateChecks::Dates)?),
        Trust::ChainAndName => Arc::new(ReloadingVerifier::new(
            root_cert,
            CertificateChecks::DatesAndName,
        )?),
    };
    Ok(builder
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth())
}

/// Reads the trusted certificates again for every new connection, as libpq does. Changing the CA
/// then needs no restart, which would lose what the program holds in memory.
#[derive(Debug)]
struct ReloadingVerifier {
    /// The CA file, or None for the system's trust store.
    file: Option<PathBuf>,
    checks: CertificateChecks,
    /// The verifier from the last successful read. It stays in use while the file cannot be read,
    /// as in the middle of an edit.
    last_loaded: Mutex<LenientVerifier>,
}

impl ReloadingVerifier {
    fn new(file: Option<PathBuf>, checks: CertificateChecks) -> Result<Self, FieldError> {
        let trusted = load_trusted_certificates(file.as_deref(), checks)?;
        Ok(Self {
            file,
            checks,
            last_loaded: Mutex::new(LenientVerifier::trusting(trusted)),
        })
    }

    fn reload(&self) {
        match load_trusted_certificates(self.file.as_deref(), self.checks) {
            Ok(trusted) => *self.last_loaded.lock() = LenientVerifier::trusting(trusted),
            Err(error) => log::warn!("{error}; the earlier certificates stay in use"),
        }
    }
}

impl ServerCertVerifier for ReloadingVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.reload();
        let verifier = self.last_loaded.lock();
        verifier.verify_server_cert(end_entity, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verifier = self.last_loaded.lock();
        verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let verifier = self.last_loaded.lock();
        verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.last_loaded.lock().supported_verify_schemes()
    }
}

/// Loads the CA certificates in `file`, or the system's trust store if there is no file.
fn load_trusted_certificates(
    file: Option<&Path>,
    checks: CertificateChecks,
) -> Result<TrustedCertificates, FieldError> {
    let mut authorities = RootCertStore::empty();
    let Some(path) = file else {
        authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        return Ok(TrustedCertificates {
            authorities,
            listed: Vec::new(),
            checks,
        });
    };

    let explain = |why: &dyn std::fmt::Display| format!("sslrootcert `{}`: {why}", path.display());
    let pem = Limit::SETTINGS
        .read_file(path)
        .map_err(|error| explain(&error))?;
    let listed: Vec<_> = CertificateDer::pem_slice_iter(&pem)
        .collect::<Result<_, _>>()
        .map_err(|error| explain(&error))?;

    let (added, _ignored) = authorities.add_parsable_certificates(listed.iter().cloned());
    if added == 0 {
        let problem = hooks_input::key_format::other_format(&pem)
            .unwrap_or("contains no certificate in PEM format");
        return Err(explain(&format!("the file {problem}")).into());
    }

    Ok(TrustedCertificates {
        authorities,
        listed,
        checks,
    })
}

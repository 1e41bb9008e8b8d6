//! Self-signed certificates for tests.

use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ClientCertVerifierBuilder, WebPkiClientVerifier};
use tokio_rustls::TlsAcceptor;

/// A self-signed certificate with its key.
#[derive(Debug)]
pub struct Certificate {
    certificate: rcgen::Certificate,
    key: KeyPair,
    /// How a receiver with this certificate checks its clients.
    clients: Arc<dyn ClientCertVerifier>,
}

impl Certificate {
    /// A valid certificate for these host names or IP addresses. [`super::Receiver::url`] needs
    /// `localhost`.
    pub fn self_signed(names: &[&str]) -> Self {
        Self::signed(names, |_| ())
    }

    /// A certificate that expired in 2002.
    pub fn expired(names: &[&str]) -> Self {
        Self::signed(names, |params| {
            params.not_before = date_time_ymd(2001, 1, 1);
            params.not_after = date_time_ymd(2002, 1, 1);
        })
    }

    /// A certificate like that of `openssl req -x509 -subj /CN=localhost`: a CA without subject
    /// alternative names.
    pub fn from_openssl() -> Self {
        Self::signed(&[], |params| {
            params
                .distinguished_name
                .push(DnType::CommonName, "localhost");
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        })
    }

    fn signed(names: &[&str], change: impl FnOnce(&mut CertificateParams)) -> Self {
        let names: Vec<String> = names.iter().map(|&name| name.into()).collect();
        let mut params = CertificateParams::new(names).expect("names fit for a certificate");
        change(&mut params);

        let key = KeyPair::generate().expect("make a key");
        let certificate = params.self_signed(&key).expect("sign a certificate");
        Self {
            certificate,
            key,
            clients: WebPkiClientVerifier::no_client_auth(),
        }
    }

    /// Makes a receiver ask for a client certificate. It accepts one of these, or none at all.
    pub fn accepting_clients(self, clients: &[&Certificate]) -> Self {
        Self {
            clients: verifier(clients)
                .allow_unauthenticated()
                .build()
                .expect("a verifier"),
            ..self
        }
    }

    /// Makes a receiver accept only clients with one of these certificates.
    pub fn requiring_clients(self, clients: &[&Certificate]) -> Self {
        Self {
            clients: verifier(clients).build().expect("a verifier"),
            ..self
        }
    }

    /// The private key in PEM, for a client that presents this certificate.
    pub fn key_pem(&self) -> String {
        self.key.serialize_pem()
    }

    /// The certificate in PEM, for clients that should trust it.
    pub fn pem(&self) -> String {
        self.certificate.pem()
    }

    /// The certificate in DER, for clients that should trust it.
    pub fn der(&self) -> CertificateDer<'static> {
        self.certificate.der().clone()
    }

    pub(super) fn acceptor(&self) -> TlsAcceptor {
        let provider = crate::tls_provider();
        let key = PrivatePkcs8KeyDer::from(self.key.serialize_der());

        let config = rustls::ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .expect("ring knows the default versions")
            .with_client_cert_verifier(self.clients.clone())
            .with_single_cert(vec![self.der()], key.into())
            .expect("a certificate with its own key");
        TlsAcceptor::from(Arc::new(config))
    }
}

fn verifier(clients: &[&Certificate]) -> ClientCertVerifierBuilder {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(clients.iter().map(|client| client.der()));

    WebPkiClientVerifier::builder_with_provider(roots.into(), crate::tls_provider())
}

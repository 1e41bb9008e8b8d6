//! TLS clients with their own certificate authorities and client certificate.

use crate::stream::{builder, connector, machine_roots};
use hooks_input::key_format::other_format;
use hooks_net::certificate_verifier::{
    CertificateChecks, LenientVerifier, TrustedCertificates, provider,
};
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::sync::Arc;
use time::OffsetDateTime;
use tokio_rustls::TlsConnector;
use x509_cert::der::{Decode as _, Encode as _};

/// The TLS settings of a client, each in PEM format.
#[derive(Clone, Copy, Default, derive_more::Debug)]
pub struct PemSettings<'a> {
    /// The CA certificates to trust instead of the system trust store. A server that presents one
    /// of these certificates itself is accepted whatever its names and dates, because certificates
    /// from `openssl req -x509` fail the ordinary checks.
    pub ca: Option<&'a str>,
    /// The client certificate, followed by its intermediate certificates.
    pub cert: Option<&'a str>,
    /// The unencrypted private key of `cert`.
    #[debug(skip)]
    pub key: Option<&'a str>,
}

/// A field of [`PemSettings`]. Displays as its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, derive_more::Display)]
pub enum PemField {
    /// [`PemSettings::ca`].
    #[display("ca")]
    Ca,
    /// [`PemSettings::cert`].
    #[display("cert")]
    Cert,
    /// [`PemSettings::key`].
    #[display("key")]
    Key,
}

/// Why TLS settings are invalid. The message is worded to follow the field's name
/// ([`Self::field`]), as in "key is encrypted". It never quotes the input.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum PemError {
    /// The field has no certificate, or one that does not parse.
    #[error("is not a certificate in PEM format; it must begin with -----BEGIN CERTIFICATE-----")]
    InvalidCertificate(PemField),
    /// The field is in another known format, such as PKCS #12. The text is from [`other_format`].
    #[error("{1}")]
    OtherFormat(PemField, &'static str),
    /// A field that is not secret contains a private key.
    #[error("contains a private key; remove it, and keep only the certificates")]
    MisplacedKey(PemField),
    /// There is a key without a certificate.
    #[error("is missing; a key needs its client certificate")]
    MissingCertificate,
    /// There is a certificate without a key.
    #[error("is missing; a client certificate needs its private key")]
    MissingKey,
    /// The key does not parse.
    #[error(
        "is not a private key in PEM format; it must begin with a line such as -----BEGIN PRIVATE \
         KEY-----"
    )]
    InvalidKey,
    /// The key needs a passphrase.
    #[error("is encrypted; decrypt it with `openssl pkey -in FILE`")]
    EncryptedKey,
    /// The TLS library cannot sign with the key.
    #[error(
        "is unsupported; use RSA with 2048 to 4096 bits, ECDSA with P-256 or P-384, or Ed25519"
    )]
    UnsupportedKey,
    /// The private key doesn't belong to the first certificate in `cert`.
    #[error("does not match the client certificate, which must come first in its chain")]
    MismatchedKey,
    /// The TLS library cannot be initialized.
    #[error("cannot be used: {0}")]
    Library(#[from] rustls::Error),
}

impl PemError {
    /// The field that must change.
    pub fn field(&self) -> PemField {
        match self {
            Self::InvalidCertificate(field)
            | Self::OtherFormat(field, _)
            | Self::MisplacedKey(field) => *field,
            Self::MissingCertificate | Self::Library(_) => PemField::Cert,
            Self::MissingKey
            | Self::InvalidKey
            | Self::EncryptedKey
            | Self::UnsupportedKey
            | Self::MismatchedKey => PemField::Key,
        }
    }
}

impl PemSettings<'_> {
    /// Checks settings before they are saved. Unlike [`Self::connector`], it rejects a private key
    /// in `ca` or `cert`, because users can read those fields back.
    ///
    /// # Errors
    /// If `ca`, `cert` or `key` is invalid.
    pub fn check(&self) -> Result<(), PemError> {
        for (field, text) in [(PemField::Ca, self.ca), (PemField::Cert, self.cert)] {
            if text.is_some_and(|text| text.contains("PRIVATE KEY-----")) {
                return Err(PemError::MisplacedKey(field));
            }
        }

        if let Some(ca) = self.ca {
            verifier(ca, RootCertStore::empty())?;
        }
        self.identity().map(drop)
    }

    /// Builds a TLS client for HTTP/1.1. Each client has its own session cache, because a resumed
    /// session would reuse another client's certificate and skip the verification of the server.
    ///
    /// # Errors
    /// If `ca`, `cert` or `key` is invalid.
    pub fn connector(&self) -> Result<TlsConnector, PemError> {
        self.build_connector(RootCertStore::empty())
    }

    /// Builds a client like [`Self::connector`], but `ca` adds to the system trust store.
    ///
    /// # Errors
    /// If `ca`, `cert` or `key` is invalid.
    pub fn connector_with_machine_roots(&self) -> Result<TlsConnector, PemError> {
        self.build_connector(RootCertStore::clone(&machine_roots()))
    }

    /// Builds a client that trusts `ca` and `other_roots`, or the system trust store if there is no
    /// `ca`.
    fn build_connector(&self, other_roots: RootCertStore) -> Result<TlsConnector, PemError> {
        let builder = match self.ca {
            Some(ca) => builder()?
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier(ca, other_roots)?)),
            None => builder()?.with_root_certificates(machine_roots()),
        };

        let config = match self.identity()? {
            Some(identity) => {
                builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity)))
            }
            None => builder.with_no_client_auth(),
        };
        Ok(connector(config))
    }

    fn identity(&self) -> Result<Option<CertifiedKey>, PemError> {
        match (self.cert, self.key) {
            (Some(cert), Some(key)) => identity(cert, key).map(Some),
            (Some(_), None) => Err(PemError::MissingKey),
            (None, Some(_)) => Err(PemError::MissingCertificate),
            (None, None) => Ok(None),
        }
    }
}

/// The earliest expiry of the certificates in a PEM text. None if it has no valid certificate.
pub fn certificate_expiry(pem: &str) -> Option<OffsetDateTime> {
    let since_epoch = CertificateDer::pem_slice_iter(pem.as_bytes())
        .filter_map(|der| x509_cert::Certificate::from_der(&der.ok()?).ok())
        .map(|certificate| certificate.tbs_certificate().validity().not_after)
        .map(|expiry| expiry.to_unix_duration())
        .min()?;
    Some(OffsetDateTime::UNIX_EPOCH + since_epoch)
}

/// Parses the certificates of a field, which must have at least one.
fn certificates(pem: &str, field: PemField) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match parsed {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(explain_format(PemError::InvalidCertificate(field), pem)),
    }
}

/// Replaces `error` by a more helpful one if the text has a known format other than PEM.
fn explain_format(error: PemError, text: &str) -> PemError {
    match other_format(text.as_bytes()) {
        Some(format) => PemError::OtherFormat(error.field(), format),
        None => error,
    }
}

fn verifier(ca: &str, mut roots: RootCertStore) -> Result<LenientVerifier, PemError> {
    let listed = certificates(ca, PemField::Ca)?;
    let (added, _ignored) = roots.add_parsable_certificates(listed.iter().cloned());
    if added == 0 {
        return Err(PemError::InvalidCertificate(PemField::Ca));
    }

    Ok(LenientVerifier::trusting(TrustedCertificates {
        authorities: roots,
        listed,
        checks: CertificateChecks::UnlessListed,
    }))
}

/// Parses a client certificate and its key, and checks that they belong together.
fn identity(cert: &str, key: &str) -> Result<CertifiedKey, PemError> {
    let chain = certificates(cert, PemField::Cert)?;
    let public_key = public_key(&chain[0]).ok_or(PemError::InvalidCertificate(PemField::Cert))?;

    // These mark an encrypted key in PKCS #8 and in OpenSSL's older format.
    if key.contains("BEGIN ENCRYPTED PRIVATE KEY") || key.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(PemError::EncryptedKey);
    }
    let key_der = PrivateKeyDer::from_pem_slice(key.as_bytes())
        .map_err(|_| explain_format(PemError::InvalidKey, key))?;
    let signing_key = provider()
        .key_provider
        .load_private_key(key_der)
        .map_err(|_| PemError::UnsupportedKey)?;

    if let Some(derived_key) = signing_key.public_key()
        && *derived_key != *public_key
    {
        return Err(PemError::MismatchedKey);
    }
    Ok(CertifiedKey::new(chain, signing_key))
}

/// The public key of a certificate, in DER.
///
/// We compare keys ourselves because rustls's own check rejects the version 1 certificates that
/// `openssl x509 -req` creates, although servers accept them.
fn public_key(certificate: &CertificateDer<'_>) -> Option<Vec<u8>> {
    x509_cert::Certificate::from_der(certificate)
        .ok()?
        .tbs_certificate()
        .subject_public_key_info()
        .to_der()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use PemError::*;

    /// A certificate that expires at the start of `year`, and its key.
    fn pair(year: i32) -> (String, String) {
        let key = rcgen::KeyPair::generate().expect("a key");
        let mut params = rcgen::CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        (
            params.self_signed(&key).expect("a certificate").pem(),
            key.serialize_pem(),
        )
    }

    fn block(label: &str, content: &str) -> String {
        format!("-----BEGIN {label}-----\n{content}\n-----END {label}-----\n")
    }

    #[test]
    fn each_invalid_setting_has_its_own_error() {
        let (cert, key) = pair(2090);
        let (_, other_key) = pair(2090);
        let garbage = block("CERTIFICATE", "AAAA");
        let both = format!("{cert}{key}");
        let valid = PemSettings {
            ca: Some(&cert),
            cert: Some(&cert),
            key: Some(&key),
        };

        assert_eq!(valid.check(), Ok(()));
        assert_eq!(PemSettings::default().check(), Ok(()));
        assert!(valid.connector().is_ok());
        assert!(!format!("{valid:?}").contains("PRIVATE"));

        let old_format = block(
            "RSA PRIVATE KEY",
            "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA",
        );
        for (pem, expected) in [
            (
                PemSettings {
                    ca: Some("ca.pem"),
                    ..valid
                },
                InvalidCertificate(PemField::Ca),
            ),
            (
                PemSettings {
                    ca: Some(&garbage),
                    ..valid
                },
                InvalidCertificate(PemField::Ca),
            ),
            (
                PemSettings {
                    cert: Some(&garbage),
                    ..valid
                },
                InvalidCertificate(PemField::Cert),
            ),
            (
                PemSettings {
                    cert: Some(&both),
                    ..valid
                },
                MisplacedKey(PemField::Cert),
            ),
            (
                PemSettings {
                    cert: None,
                    ..valid
                },
                MissingCertificate,
            ),
            (PemSettings { key: None, ..valid }, MissingKey),
            (
                PemSettings {
                    key: Some(&cert),
                    ..valid
                },
                InvalidKey,
            ),
            (
                PemSettings {
                    key: Some(&block("ENCRYPTED PRIVATE KEY", "AAAA")),
                    ..valid
                },
                EncryptedKey,
            ),
            (
                PemSettings {
                    key: Some(&old_format),
                    ..valid
                },
                EncryptedKey,
            ),
            (
                PemSettings {
                    key: Some(&block("PRIVATE KEY", "AAAA")),
                    ..valid
                },
                UnsupportedKey,
            ),
            (
                PemSettings {
                    key: Some(&other_key),
                    ..valid
                },
                MismatchedKey,
            ),
        ] {
            assert_eq!(pem.check(), Err(expected));
        }
    }

    #[test]
    fn chain_expires_with_its_earliest_certificate() {
        let chain = pair(2090).0 + &pair(2080).0;
        assert_eq!(
            certificate_expiry(&chain).map(OffsetDateTime::year),
            Some(2080)
        );
        assert_eq!(certificate_expiry("text"), None);
    }
}

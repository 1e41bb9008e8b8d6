//! A certificate verifier that can accept certificates which standard verification rejects.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::sync::Arc;
use x509_cert::der::{self, Decode as _, Encode as _, EncodeValue as _};
use x509_cert::{Certificate, TbsCertificate};

/// What to check in a certificate that a trusted authority has signed, or that is itself in
/// [`TrustedCertificates::listed`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateChecks {
    /// Only the dates between which the certificate is valid.
    Dates,
    /// The dates and the server's name.
    DatesAndName,
    /// Like [`Self::DatesAndName`], but a listed certificate is accepted without either check.
    UnlessListed,
}

/// The certificates to accept.
#[derive(Debug)]
pub struct TrustedCertificates {
    /// The CAs whose signature makes a certificate acceptable.
    pub authorities: RootCertStore,
    /// Certificates that need no CA's signature, if the server presents one of them byte for byte.
    pub listed: Vec<CertificateDer<'static>>,
    /// What else to check in a signed or listed certificate.
    pub checks: CertificateChecks,
}

/// A verifier of server certificates that can skip some of the standard checks.
///
/// Whatever it accepts, the server must prove that it has the certificate's key
/// (docs/design/requests.md#unusual-certificates).
#[derive(Debug)]
pub struct LenientVerifier {
    trusted: Option<TrustedCertificates>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl LenientVerifier {
    /// Accepts only these certificates.
    pub fn trusting(trusted: TrustedCertificates) -> Self {
        Self {
            trusted: Some(trusted),
            algorithms: provider().signature_verification_algorithms,
        }
    }

    /// Accepts every certificate, so it does not authenticate the server.
    pub fn accepting_all() -> Self {
        Self {
            trusted: None,
            algorithms: provider().signature_verification_algorithms,
        }
    }
}

impl ServerCertVerifier for LenientVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(TrustedCertificates {
            authorities,
            listed,
            checks,
        }) = &self.trusted
        else {
            return Ok(ServerCertVerified::assertion());
        };

        let is_listed = listed.contains(end_entity);
        if is_listed && *checks == CertificateChecks::UnlessListed {
            return Ok(ServerCertVerified::assertion());
        }

        let parsed = || ParsedCertificate::try_from(end_entity);
        if is_listed {
            check_dates(end_entity, now)?;
        } else {
            // This also checks the dates.
            verify_server_cert_signed_by_trust_anchor(
                &parsed()?,
                authorities,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }

        if *checks != CertificateChecks::Dates {
            verify_server_name(&parsed()?, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return verify_tls12_signature(message, certificate, signature, &self.algorithms);
        }

        // rustls cannot parse this certificate, and for TLS 1.2 it has no function that takes a
        // bare key. So extract the key, and repeat the steps that rustls takes for a certificate.
        let content = signed_content(certificate)?;
        let key = content.subject_public_key_info();
        let key_bytes = key
            .subject_public_key
            .as_bytes()
            .ok_or(CertificateError::BadEncoding)?;
        let mut key_type = Vec::new();
        key.algorithm
            .encode_value(&mut key_type)
            .map_err(bad_encoding)?;

        let algorithm = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == signature.scheme)
            .flat_map(|(_, algorithms)| algorithms.iter())
            .find(|algorithm| *algorithm.public_key_alg_id() == *key_type)
            .ok_or(CertificateError::BadSignature)?;

        algorithm
            .verify_signature(key_bytes, message, signature.signature())
            .map_err(|_| CertificateError::BadSignature)?;
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return verify_tls13_signature(message, certificate, signature, &self.algorithms);
        }

        let key = signed_content(certificate)?
            .subject_public_key_info()
            .to_der()
            .map_err(bad_encoding)?;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Parses the signed part of a certificate. This also works for certificates that rustls cannot
/// read, such as the version 1 certificates of `openssl x509 -req`.
fn signed_content(certificate: &CertificateDer<'_>) -> Result<TbsCertificate, CertificateError> {
    Ok(Certificate::from_der(certificate)
        .map_err(bad_encoding)?
        .tbs_certificate()
        .clone())
}

fn bad_encoding(_: der::Error) -> CertificateError {
    CertificateError::BadEncoding
}

fn check_dates(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), CertificateError> {
    let validity = *signed_content(certificate)?.validity();
    if now.as_secs() < validity.not_before.to_unix_duration().as_secs() {
        return Err(CertificateError::NotValidYet);
    }
    if now.as_secs() > validity.not_after.to_unix_duration().as_secs() {
        return Err(CertificateError::Expired);
    }
    Ok(())
}

/// The rustls crypto provider for all TLS connections.
#[expect(
    deprecated,
    reason = "ring lacks post-quantum key exchange, but also verifies our signatures, and builds with any C compiler"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

//! The chain of certificates with which Apple signs the App Store's notifications
//! (docs/design/verification.md#app-store).

use crate::CertificateError;
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use std::time::Duration;
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter};
use x509_cert::der::Decode as _;
use x509_cert::der::oid::ObjectIdentifier;

/// Apple Root CA - G3, which is valid until April 2039. It is bundled because operating systems
/// don't include it among their trusted roots.
pub(crate) const APPLE_ROOT: &str = include_str!("apple_root_ca_g3.pem");

/// The extension that marks the App Store's signing certificate. Apple issues certificates to
/// developers under the same root, but without this extension.
const LEAF_EXTENSION: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113635.100.6.11.1");
/// The extension that marks the intermediate authority which issues the signing certificate.
const INTERMEDIATE_EXTENSION: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.2.840.113635.100.6.2.1");

/// The accepted algorithms. Apple's real chain uses the first, and the test chains of Apple's
/// libraries use the others.
const ALGORITHMS: [&dyn SignatureVerificationAlgorithm; 4] = [
    webpki::ring::ECDSA_P384_SHA384,
    webpki::ring::ECDSA_P384_SHA256,
    webpki::ring::ECDSA_P256_SHA384,
    webpki::ring::ECDSA_P256_SHA256,
];

/// The certificate that a chain must lead to.
#[derive(Debug)]
pub(crate) struct TrustedRoot(TrustAnchor<'static>);

/// The certificates that a token contains, in DER. Nothing about them is verified yet.
#[derive(Debug)]
pub(crate) struct CertificateChain {
    pub(crate) leaf: CertificateDer<'static>,
    pub(crate) intermediate: CertificateDer<'static>,
}

/// Why a chain is not trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChainError {
    #[error("the token's certificates do not lead to the trusted root")]
    Untrusted,
    #[error("a certificate of the token was not valid at its signedDate")]
    NotValidAtSigning,
    #[error("the token's certificates lack the extensions of the App Store")]
    MissingAppStoreExtension,
}

/// The public key of a leaf whose chain is verified, as a point of P-256.
#[derive(Debug)]
pub(crate) struct SigningKey(Vec<u8>);

/// Accepts any extended key usage, as Apple's libraries do. Apple's own extensions are checked
/// instead.
struct AnyUsage;

impl ExtendedKeyUsageValidator for AnyUsage {
    fn validate(&self, _purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        Ok(())
    }
}

impl TrustedRoot {
    /// Reads the first certificate of a PEM text, and trusts it as it is.
    pub(crate) fn from_pem(pem: &str) -> Result<Self, CertificateError> {
        let der =
            CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| CertificateError::NotPem)?;
        let anchor =
            webpki::anchor_from_trusted_cert(&der).map_err(|_| CertificateError::NotX509)?;
        Ok(Self(anchor.to_owned()))
    }

    /// Verifies a chain as it was at `time`, a duration since 1970. The chain has a single
    /// intermediate, so this checks at most two signatures.
    pub(crate) fn verify(
        &self,
        chain: &CertificateChain,
        time: Duration,
    ) -> Result<SigningKey, ChainError> {
        let leaf = EndEntityCert::try_from(&chain.leaf).map_err(|_| ChainError::Untrusted)?;
        let path = leaf.verify_for_usage(
            &ALGORITHMS,
            std::slice::from_ref(&self.0),
            std::slice::from_ref(&chain.intermediate),
            UnixTime::since_unix_epoch(time),
            AnyUsage,
            None,
            None,
        );
        let path = path.map_err(|error| match error {
            webpki::Error::CertExpired { .. } | webpki::Error::CertNotValidYet { .. } => {
                ChainError::NotValidAtSigning
            }
            _ => ChainError::Untrusted,
        })?;

        // Take the intermediate from the verified path, not from the token. If the root issued the
        // leaf directly, the token's intermediate was never verified.
        let issuer = path.intermediate_certificates().next();
        let issuer = issuer.ok_or(ChainError::MissingAppStoreExtension)?;
        parse_with_extension(&issuer.der(), INTERMEDIATE_EXTENSION)?;

        let leaf = parse_with_extension(&chain.leaf, LEAF_EXTENSION)?;
        let key = &leaf.subject_public_key_info().subject_public_key;
        Ok(SigningKey(key.raw_bytes().to_vec()))
    }
}

impl SigningKey {
    /// Whether this is an ES256 signature of the message (RFC 7518, section 3.4).
    pub(crate) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &self.0);
        key.verify(message, signature).is_ok()
    }
}

/// Parses a certificate that must have this extension.
fn parse_with_extension(
    der: &[u8],
    id: ObjectIdentifier,
) -> Result<x509_cert::TbsCertificate, ChainError> {
    let certificate = x509_cert::Certificate::from_der(der).map_err(|_| ChainError::Untrusted)?;
    let content = certificate.tbs_certificate();

    let mut extensions = content.extensions().into_iter().flatten();
    if !extensions.any(|extension| extension.extn_id == id) {
        return Err(ChainError::MissingAppStoreExtension);
    }
    Ok(content.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::{Digest as _, Sha256};

    /// The leaf and the intermediate that Apple used in 2025, from the tests of its library.
    const REAL_CHAIN: &[u8] = include_bytes!("../../../../../tests/vectors/app_store_chain.pem");
    /// 1 November 2025.
    const WHILE_VALID: Duration = Duration::from_secs(1_761_962_975);

    fn real_chain() -> CertificateChain {
        let mut certificates = CertificateDer::pem_slice_iter(REAL_CHAIN).map(Result::unwrap);
        CertificateChain {
            leaf: certificates.next().unwrap(),
            intermediate: certificates.next().unwrap(),
        }
    }

    #[test]
    fn pinned_root_has_the_digest_that_apple_publishes() {
        let der = CertificateDer::from_pem_slice(APPLE_ROOT.as_bytes()).unwrap();

        assert_eq!(
            hex::encode(Sha256::digest(der)),
            "63343abfb89a6a03ebb57e9b3f5fa7be7c4f5c756f3017b3a8c488c3653e9179"
        );
    }

    #[test]
    fn pinned_root_verifies_the_real_chain_only_while_that_is_valid() {
        let root = TrustedRoot::from_pem(APPLE_ROOT).unwrap();
        let three_years = Duration::from_hours(3 * 365 * 24);

        assert!(root.verify(&real_chain(), WHILE_VALID).is_ok());
        for time in [WHILE_VALID - three_years, WHILE_VALID + three_years] {
            let error = root.verify(&real_chain(), time).unwrap_err();
            assert_eq!(error, ChainError::NotValidAtSigning);
        }
    }
}

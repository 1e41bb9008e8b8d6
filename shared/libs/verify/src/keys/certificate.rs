//! RSA keys that a provider publishes as a certificate, and the URLs they may be fetched from.

use crate::CertificateError;
use ring::signature::{self, RsaParameters, UnparsedPublicKey};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use time::OffsetDateTime;
use x509_cert::der::Decode as _;

/// The maximum length of a certificate's name in a URL. Amazon's names have 58 characters, and
/// PayPal's 31.
const MAX_NAME_BYTES: usize = 100;
/// A longer URL is not parsed, because anybody can put a URL into a request. The longest genuine
/// URL, which confirms an Amazon SNS subscription, has about 700 bytes.
const MAX_URL_BYTES: usize = 8 << 10;

/// The public key of a certificate, with the certificate's validity period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// RSAPublicKey in DER (RFC 8017, appendix A.1.1).
    key: Vec<u8>,
    not_before: OffsetDateTime,
    not_after: OffsetDateTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RsaHash {
    Sha1,
    Sha256,
}

impl Certificate {
    /// Reads the first certificate of a PEM text.
    ///
    /// # Errors
    /// When the text has no readable certificate.
    pub fn from_pem(pem: &[u8]) -> Result<Self, CertificateError> {
        let der = CertificateDer::from_pem_slice(pem).map_err(|_| CertificateError::NotPem)?;
        let parsed =
            x509_cert::Certificate::from_der(&der).map_err(|_| CertificateError::NotX509)?;

        let body = parsed.tbs_certificate();
        let time = |at: x509_cert::time::Time| OffsetDateTime::UNIX_EPOCH + at.to_unix_duration();
        Ok(Self {
            key: body
                .subject_public_key_info()
                .subject_public_key
                .raw_bytes()
                .to_vec(),
            not_before: time(body.validity().not_before),
            not_after: time(body.validity().not_after),
        })
    }

    pub(crate) fn is_valid_at(&self, now: OffsetDateTime) -> bool {
        (self.not_before..=self.not_after).contains(&now)
    }

    /// Whether the signature is right. Uses PKCS #1 v1.5 and needs a key of at least 2048 bits.
    pub(crate) fn verifies(&self, hash: RsaHash, message: &[u8], signature: &[u8]) -> bool {
        let parameters: &'static RsaParameters = match hash {
            RsaHash::Sha1 => &signature::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
            RsaHash::Sha256 => &signature::RSA_PKCS1_2048_8192_SHA256,
        };
        UnparsedPublicKey::new(parameters, &self.key)
            .verify(message, signature)
            .is_ok()
    }
}

/// A provider that publishes certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Issuer {
    Sns,
    Paypal,
}

impl Issuer {
    /// Returns the URL if this provider publishes certificates there. Only the certificate's name
    /// may vary, so that nobody can give one certificate many URLs, or make the relay call an API
    /// on the same host.
    pub(crate) fn certificate_url(self, text: &str) -> Option<String> {
        let url = self.provider_url(text)?;
        if url.query().is_some() || url.fragment().is_some() {
            return None;
        }

        let name = match self {
            Self::Sns => url.path().strip_prefix('/')?.strip_suffix(".pem")?,
            Self::Paypal => url.path().strip_prefix("/v1/notifications/certs/")?,
        };
        let is_plain = name
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_'));
        if !is_plain || !(1..=MAX_NAME_BYTES).contains(&name.len()) {
            return None;
        }

        Some(url.to_string())
    }

    /// The URL, if it uses https and a host of this provider, without user and port.
    pub(crate) fn provider_url(self, text: &str) -> Option<url::Url> {
        if text.len() > MAX_URL_BYTES {
            return None;
        }

        // The URL parser silently drops line breaks and tabs.
        if !text.bytes().all(|byte| byte.is_ascii_graphic()) {
            return None;
        }

        let url = url::Url::parse(text).ok()?;
        if url.scheme() != "https" || url.port().is_some() {
            return None;
        }
        if !url.username().is_empty() || url.password().is_some() {
            return None;
        }
        if !self.owns(url.host_str()?) {
            return None;
        }

        Some(url)
    }

    fn owns(self, host: &str) -> bool {
        match self {
            Self::Sns => {
                let Some(rest) = host.strip_prefix("sns.") else {
                    return false;
                };
                let region = rest
                    .strip_suffix(".amazonaws.com")
                    .or_else(|| rest.strip_suffix(".amazonaws.com.cn"));
                region.is_some_and(is_aws_region)
            }
            Self::Paypal => matches!(
                host,
                "api.paypal.com"
                    | "api.sandbox.paypal.com"
                    | "api-m.paypal.com"
                    | "api-m.sandbox.paypal.com"
            ),
        }
    }
}

/// Whether a host name's label is an AWS region, such as `eu-west-1` or `us-gov-east-1`. Other
/// labels are unsafe, because AWS customers can own such hosts: for example,
/// `sns.s3-us-west-2.amazonaws.com` is the S3 bucket `sns`.
fn is_aws_region(label: &str) -> bool {
    let parts: Vec<&str> = label.split('-').collect();
    let [area, words @ .., number] = parts.as_slice() else {
        return false;
    };

    let is_word = |word: &&str| !word.is_empty() && word.bytes().all(|b| b.is_ascii_lowercase());
    let has_valid_area = area.len() == 2 && is_word(area);
    let has_valid_words = (1..=2).contains(&words.len()) && words.iter().all(is_word);
    has_valid_area && has_valid_words && number.parse::<u8>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::Issuer::*;

    #[test]
    fn only_urls_of_the_provider_are_accepted() {
        let good = [
            (
                Sns,
                "https://sns.us-west-2.amazonaws.com/SimpleNotificationService-1.pem",
            ),
            (Sns, "https://sns.cn-north-1.amazonaws.com.cn/a.pem"),
            (Sns, "https://sns.us-gov-west-1.amazonaws.com/a.pem"),
            (
                Paypal,
                "https://api.paypal.com/v1/notifications/certs/CERT-360caa42",
            ),
        ];
        for (issuer, url) in good {
            assert!(issuer.certificate_url(url).is_some(), "{url}");
        }

        let bad = [
            (Sns, "http://sns.us-west-2.amazonaws.com/a.pem"),
            (
                Sns,
                "https://sns.us-west-2.amazonaws.com.evil.example/a.pem",
            ),
            (Sns, "https://sns.evil.example/.amazonaws.com/a.pem"),
            (Sns, "https://sns.s3.amazonaws.com/a.pem"),
            (Sns, "https://sns.s3-us-west-2.amazonaws.com/a.pem"),
            (Sns, "https://sns.s3-website-us-east-1.amazonaws.com/a.pem"),
            (Sns, "https://sns.s3-external-1.amazonaws.com/a.pem"),
            (Sns, "https://sns.s3-accelerate.amazonaws.com/a.pem"),
            (Sns, "https://sns.compute-1.amazonaws.com/a.pem"),
            (Sns, "https://sns.us-west-2.amazonaws.com/a.pem?1"),
            (Sns, "https://sns.us-west-2.amazonaws.com/a.pem#1"),
            (Sns, "https://sns.us-west-2.amazonaws.com//a.pem"),
            (Sns, "https://sns.us-west-2.amazonaws.com/%61.pem"),
            (Paypal, "https://api.paypal.com/v1/notifications/certs/x?1"),
            (
                Paypal,
                "https://api.paypal.com/v1/notifications/certs/..%2f..%2fother",
            ),
            (Sns, "https://sns.a.b.amazonaws.com/a.pem"),
            (
                Sns,
                "https://s3.amazonaws.com/sns.us-west-2.amazonaws.com/a.pem",
            ),
            (Sns, "https://sns.us-west-2.amazonaws.com/a.txt"),
            (Sns, "https://sns.us-west-2.amazonaws.com:8443/a.pem"),
            (Sns, "https://user@sns.us-west-2.amazonaws.com/a.pem"),
            (Sns, "https://sns.us-west-2.amazonaws.com/a\r\n.pem"),
            (Sns, " https://sns.us-west-2.amazonaws.com/a.pem"),
            (
                Paypal,
                "https://api.paypal.com.evil.example/v1/notifications/certs/x",
            ),
            (
                Paypal,
                "https://api.paypal.com/redirect?to=https://evil.example",
            ),
        ];
        for (issuer, url) in bad {
            assert!(issuer.certificate_url(url).is_none(), "{url}");
        }
    }
}

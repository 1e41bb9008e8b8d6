//! PayPal: an RSA signature of the transmission's id and time, the webhook's id and a checksum of
//! the body. PayPal publishes the key in a certificate.

use super::FOREIGN_CERTIFICATE;
use crate::ExposeSecret as _;
use crate::keys::certificate::{Issuer, RsaHash};
use crate::keys::encoding::Encoding;
use crate::keys::store::KeyRequest;
use crate::request::RequestView;
use crate::schemes::check::{Check, CompileContext, Coverage};
use crate::schemes::timestamp::TimeUnit;
use crate::verdict::Rejection;
use sha2::{Digest as _, Sha256};
use time::{Duration, OffsetDateTime};

const ID: &str = "PAYPAL-TRANSMISSION-ID";
const TIME: &str = "PAYPAL-TRANSMISSION-TIME";
const SIGNATURE: &str = "PAYPAL-TRANSMISSION-SIG";
const CERTIFICATE: &str = "PAYPAL-CERT-URL";
const ALGORITHM: &str = "PAYPAL-AUTH-ALGO";

#[derive(Debug)]
struct Paypal {
    webhook_ids: Vec<String>,
    certificates: super::Certificates,
}

pub(crate) fn compile(context: &CompileContext<'_>) -> Option<Box<dyn Check>> {
    let mut webhook_ids = context.scheme.webhook_id.clone();
    for secret in context.secrets {
        webhook_ids.push(secret.expose_secret().to_owned());
    }

    let is_missing = webhook_ids.is_empty() && !context.accepts_missing_secret();
    if is_missing || webhook_ids.iter().any(String::is_empty) {
        context.error(
            "webhook_id",
            "must be the id that PayPal shows for this webhook",
        );
    }

    Some(Box::new(Paypal {
        webhook_ids,
        certificates: super::Certificates::read(context),
    }))
}

/// The URL of the request's certificate. `None` if it is not one of PayPal's.
fn certificate_url(view: &RequestView<'_>) -> Result<Option<String>, Rejection> {
    let url = view.required_header(CERTIFICATE)?;
    Ok(std::str::from_utf8(&url)
        .ok()
        .and_then(|url| Issuer::Paypal.certificate_url(url)))
}

fn signed_text(view: &RequestView<'_>, webhook_id: &str) -> Result<Vec<u8>, Rejection> {
    let mut crc = flate2::Crc::new();
    crc.update(view.request.body);
    let checksum = crc.sum().to_string();

    let id = view.required_header(ID)?;
    let time = view.required_header(TIME)?;
    Ok([&*id, &*time, webhook_id.as_bytes(), checksum.as_bytes()].join(&b'|'))
}

impl Check for Paypal {
    fn is_present(&self, view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(view.header(SIGNATURE)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {SIGNATURE}")
    }

    fn required_key(&self, view: &RequestView<'_>) -> Option<KeyRequest> {
        self.certificates.required_key(certificate_url(view).ok()??)
    }

    fn authenticate(
        &self,
        view: &RequestView<'_>,
        now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        let signature = view.required_header(SIGNATURE)?;
        let algorithm = view.required_header(ALGORITHM)?;
        let time_text = view.required_header(TIME)?;
        // Only checks that the id is present, so that a missing header is reported first.
        view.required_header(ID)?;
        let url = certificate_url(view)?;

        let time = TimeUnit::Rfc3339
            .read(&time_text)
            .ok_or_else(|| Rejection::malformed(format!("header {TIME} is not a time")))?;
        if !algorithm.eq_ignore_ascii_case(b"SHA256withRSA") {
            return Err(Rejection::bad_signature(format!(
                "header {ALGORITHM} names an unknown algorithm"
            )));
        }
        let url = url.ok_or_else(|| {
            Rejection::bad_signature(format!("header {CERTIFICATE} is not a URL of PayPal"))
                .with_advice(FOREIGN_CERTIFICATE)
        })?;

        let certificate = self.certificates.get(&url)?;
        let signature = Encoding::Base64.decode(&signature).unwrap_or_default();
        for webhook_id in &self.webhook_ids {
            let text = signed_text(view, webhook_id)?;
            if certificate.is_valid_at(now)
                && certificate.verifies(RsaHash::Sha256, &text, &signature)
            {
                self.certificates.protect_from_eviction(url, now);
                return Ok(Some(time));
            }
        }

        Err(Rejection::bad_signature("the signature does not match"))
    }

    fn content_digest(&self, view: &RequestView<'_>) -> Option<[u8; 32]> {
        let text = signed_text(view, "").ok()?;
        let hash = Sha256::new()
            .chain_update(text)
            .chain_update(view.request.body);
        Some(hash.finalize().into())
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("RSA of a checksum in {}", self.credential_name()),
            body_warning: Some(
                "PayPal signs a checksum of the body, and other bodies can have the same checksum",
            ),
            covers_time: true,
        }
    }
}

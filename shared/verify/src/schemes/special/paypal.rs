//! PayPal: an RSA signature of the transmission's id and time, the webhook's id and a checksum of the body. PayPal
//! publishes the key in a certificate.

use crate::ExposeSecret as _;
use crate::keys::certificate::{Issuer, RsaHash};
use crate::keys::encoding::Encoding;
use crate::keys::store::KeyRequest;
use crate::request::View;
use crate::schemes::check::{Check, Context, Coverage};
use crate::schemes::timestamp::Unit;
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

pub(super) fn compile(context: &Context<'_>) -> Option<Box<dyn Check>> {
    let fields = context.fields;
    let mut webhook_ids: Vec<String> = fields
        .texts("webhook_id")
        .into_iter()
        .map(str::to_owned)
        .collect();
    webhook_ids.extend(
        context
            .secrets
            .iter()
            .map(|secret| secret.expose_secret().to_owned()),
    );
    if webhook_ids.is_empty() && !context.postpone_secret()
        || webhook_ids.iter().any(String::is_empty)
    {
        fields.error(
            "webhook_id",
            "must be the id that PayPal shows for this webhook",
        );
    }
    Some(Box::new(Paypal {
        webhook_ids,
        certificates: super::Certificates::read(context),
    }))
}

fn certificate_url(view: &View<'_>) -> Result<Option<String>, Rejection> {
    let url = view.required_header(CERTIFICATE)?;
    Ok(std::str::from_utf8(&url)
        .ok()
        .and_then(|url| Issuer::Paypal.certificate_url(url)))
}

fn signed_text(view: &View<'_>, webhook_id: &str) -> Result<Vec<u8>, Rejection> {
    let mut crc = flate2::Crc::new();
    crc.update(view.request.body);
    let crc = crc.sum().to_string();
    Ok([
        &*view.required_header(ID)?,
        &*view.required_header(TIME)?,
        webhook_id.as_bytes(),
        crc.as_bytes(),
    ]
    .join(&b'|'))
}

impl Check for Paypal {
    fn present(&self, view: &View<'_>) -> Result<bool, Rejection> {
        Ok(view.header(SIGNATURE)?.is_some())
    }

    fn credential_name(&self) -> String {
        format!("header {SIGNATURE}")
    }

    fn required_key(&self, view: &View<'_>) -> Option<KeyRequest> {
        self.certificates.required_key(certificate_url(view).ok()??)
    }

    fn prove(&self, view: &View<'_>, now: OffsetDateTime) -> Result<Option<Duration>, Rejection> {
        let signature = view.required_header(SIGNATURE)?;
        let algorithm = view.required_header(ALGORITHM)?;
        let time_text = view.required_header(TIME)?;
        view.required_header(ID)?;
        let url = certificate_url(view)?;
        let time = Unit::Rfc3339
            .read(&time_text)
            .ok_or_else(|| Rejection::malformed(format!("header {TIME} is not a time")))?;
        if !algorithm.eq_ignore_ascii_case(b"SHA256withRSA") {
            return Err(Rejection::bad_signature(format!(
                "header {ALGORITHM} names an unknown algorithm"
            )));
        }
        let url = url.ok_or_else(|| {
            Rejection::bad_signature(format!("header {CERTIFICATE} is not a URL of PayPal"))
        })?;
        let certificate = self.certificates.get(&url)?;
        let signature = Encoding::Base64.decode(&signature).unwrap_or_default();
        for webhook_id in &self.webhook_ids {
            let text = signed_text(view, webhook_id)?;
            if certificate.is_valid_at(now)
                && certificate.verifies(RsaHash::Sha256, &text, &signature)
            {
                self.certificates.keep(url, now);
                return Ok(Some(time));
            }
        }
        Err(Rejection::bad_signature("the signature does not match"))
    }

    fn content(&self, view: &View<'_>) -> Option<[u8; 32]> {
        let text = signed_text(view, "").ok()?;
        Some(
            Sha256::new()
                .chain_update(text)
                .chain_update(view.request.body)
                .finalize()
                .into(),
        )
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: format!("RSA of a checksum in {}", self.credential_name()),
            exposed: Some(
                "PayPal signs a checksum of the body, and other bodies can have the same checksum",
            ),
            time: true,
        }
    }
}

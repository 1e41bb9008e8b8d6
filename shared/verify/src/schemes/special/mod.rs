//! Schemes that the declarative format cannot express.

mod adyen;
mod braintree;
mod contentful;
mod ip;
mod paypal;
mod publish;
mod sns;
mod twilio;

pub(crate) use contentful::SIGNED_HEADERS;

pub(crate) use ip::network;

use super::check::{Check, Context};
use crate::keys::certificate::Certificate;
use crate::keys::store::{KeyRequest, KeyStore};
use crate::verdict::{Reason, Rejection};
use std::sync::Arc;
use time::OffsetDateTime;

pub(crate) fn compile(kind: &str, context: &Context<'_>) -> Option<Box<dyn Check>> {
    match kind {
        "adyen" => adyen::compile(context),
        "braintree" => braintree::compile(context),
        "contentful" => contentful::compile(context),
        "ip" => ip::compile(context),
        "paypal" => paypal::compile(context),
        "publish" => Some(Box::new(publish::NoWebhooks)),
        "sns" => sns::compile(context),
        "twilio" => twilio::compile(context),
        _ => {
            let advice = crate::presets::advice(kind)
                .map(|advice| format!("; {advice}"))
                .unwrap_or_default();
            context.fields.error(
                "type",
                format!("`{kind}` is not a type of verifier{advice}"),
            );
            None
        }
    }
}

/// The certificates of a scheme: a configured one, or those fetched from the provider.
#[derive(Debug)]
struct Certificates {
    pinned: Option<Arc<Certificate>>,
    store: Option<Arc<KeyStore>>,
}

impl Certificates {
    fn read(context: &Context<'_>) -> Self {
        let pinned = context.fields.text("certificate").and_then(|pem| {
            let read = Certificate::from_pem(pem.as_bytes());
            read.map_err(|message| context.fields.error("certificate", message))
                .ok()
        });
        Self {
            pinned: pinned.map(Arc::new),
            store: context.settings.keys.clone(),
        }
    }

    fn required_key(&self, url: String) -> Option<KeyRequest> {
        self.pinned
            .is_none()
            .then_some(KeyRequest::Certificate { url })
    }

    /// Call this when the certificate has verified a request that is meant for the source.
    fn keep(&self, url: String, now: OffsetDateTime) {
        if let Some((store, wanted)) = self.store.as_ref().zip(self.required_key(url)) {
            store.keep(&wanted, now);
        }
    }

    fn get(&self, url: &str) -> Result<Arc<Certificate>, Rejection> {
        let fetched = || self.store.as_ref()?.certificate(url);
        let found = self.pinned.clone().or_else(fetched);
        found.ok_or_else(|| {
            Rejection::new(
                Reason::ConfigError,
                "the provider's certificate could not be fetched",
            )
        })
    }
}

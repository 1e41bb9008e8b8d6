//! Scheme types with their own code, because a template in `signed` cannot describe them.

pub(super) mod adyen;
pub(super) mod app_store;
pub(super) mod braintree;
pub(super) mod contentful;
pub(super) mod ip;
pub(super) mod paypal;
pub(super) mod publish;
pub(super) mod sns;
pub(super) mod twilio;

pub(crate) use contentful::SIGNED_HEADERS;

pub(crate) use ip::network;

use super::check::CompileContext;
use crate::keys::certificate::Certificate;
use crate::keys::store::{KeyRequest, KeyStore};
use crate::verdict::{Reason, Rejection};
use std::sync::Arc;
use time::OffsetDateTime;

/// The advice for a request that names a certificate outside its provider's hosts.
const FOREIGN_CERTIFICATE: &str = "The provider's requests name only its own certificates, so this \
    one comes from another sender.";

/// The certificates of a scheme: either one pinned in the configuration, or those fetched from the
/// provider.
#[derive(Debug)]
struct Certificates {
    pinned: Option<Arc<Certificate>>,
    store: Option<Arc<KeyStore>>,
}

impl Certificates {
    fn read(context: &CompileContext<'_>) -> Self {
        let pinned = context.scheme.certificate.as_deref().and_then(|pem| {
            let read = Certificate::from_pem(pem.as_bytes());
            read.map_err(|message| context.error("certificate", message))
                .ok()
        });

        Self {
            pinned: pinned.map(Arc::new),
            store: context.settings.keys.clone(),
        }
    }

    fn required_key(&self, url: String) -> Option<KeyRequest> {
        if self.pinned.is_some() {
            return None;
        }
        Some(KeyRequest::Certificate { url })
    }

    /// Protects a certificate from eviction, once it has verified a request for this source.
    fn protect_from_eviction(&self, url: String, now: OffsetDateTime) {
        if let Some(store) = &self.store
            && let Some(key_request) = self.required_key(url)
        {
            store.protect_from_eviction(&key_request, now);
        }
    }

    fn get(&self, url: &str) -> Result<Arc<Certificate>, Rejection> {
        if let Some(pinned) = &self.pinned {
            return Ok(pinned.clone());
        }

        let certificate = self.store.as_ref().and_then(|store| store.certificate(url));
        certificate.ok_or_else(|| {
            Rejection::new(
                Reason::ConfigError,
                "the provider's certificate could not be fetched",
            )
        })
    }
}

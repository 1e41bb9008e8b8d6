//! Caches keys that providers publish.
//!
//! [`crate::Verifier::verify`] never waits for I/O. Before calling it, a service calls
//! [`crate::Verifier::required_key`] and passes the result to [`KeyStore::fill`], which fetches the key. Without the
//! key the verdict is `config_error`, and the provider retries.

use super::certificate::Certificate;
use super::jwk::Jwk;
use crate::{ExposeSecret as _, Secret};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;

/// Time limit for a fetch, and for waiting until another fetch is done.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Keys are fetched again after this time.
const REFRESH_AFTER: time::Duration = time::Duration::hours(24);
/// Wait this long after a failed fetch. Requests name the URL to fetch, and anyone can send requests.
const RETRY_AFTER: time::Duration = time::Duration::minutes(1);
/// Far more keys than the providers of one relay use.
const MAX_KEYS: usize = 100;

/// A key that must be fetched before a request can be verified. Its host is known to belong to the provider.
#[derive(Debug, Clone)]
pub enum KeyRequest {
    /// A certificate in PEM format.
    Certificate {
        /// Where the request says the certificate is.
        url: String,
    },
    /// One of Plaid's keys, by its id.
    PlaidKey {
        /// The `kid` in the token's header (RFC 7515, section 4.1.4).
        kid: String,
        /// The account that may fetch it.
        account: PlaidAccount,
    },
}

/// The Plaid account for fetching keys.
#[derive(Debug, Clone)]
pub struct PlaidAccount {
    pub(crate) host: &'static str,
    pub(crate) client_id: String,
    pub(crate) client_secret: Secret,
}

/// One request to a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchRequest {
    /// An `https` URL on a host of the provider.
    pub url: String,
    /// The JSON body of a POST request. `None` means GET.
    pub json: Option<String>,
}

/// Why a response could not be fetched.
pub type FetchError = Box<dyn std::error::Error + Send + Sync>;
/// The future of [`Fetch::fetch`], which yields the response's body.
pub type Fetched<'f> = Pin<Box<dyn Future<Output = Result<Vec<u8>, FetchError>> + Send + 'f>>;

/// Sends requests to providers. Implementations return the body of a successful response and an error for anything
/// else. They must not follow redirects, and must fail for responses over 64 KiB.
pub trait Fetch: fmt::Debug + Send + Sync {
    /// Sends one request. [`KeyStore::fill`] drops the future after five seconds.
    ///
    /// # Errors
    /// When the request fails, the status is not 2xx, or the body is too large.
    fn fetch(&self, request: FetchRequest) -> Fetched<'_>;
}

#[derive(Debug, Clone)]
enum Key {
    Certificate(Arc<Certificate>),
    Jwk(Arc<Jwk>),
    Failed,
}

/// The keys fetched so far. All sources of a process share one store.
#[derive(Debug, Default)]
pub struct KeyStore {
    keys: Mutex<HashMap<String, (Key, OffsetDateTime)>>,
    fetching: tokio::sync::Mutex<()>,
}

impl KeyRequest {
    /// The key's unique name in the store. Includes the host.
    fn name(&self) -> String {
        match self {
            Self::Certificate { url } => url.clone(),
            Self::PlaidKey { kid, account } => format!("{} {kid}", account.host),
        }
    }

    fn request(&self) -> FetchRequest {
        match self {
            Self::Certificate { url } => FetchRequest { url: url.clone(), json: None },
            Self::PlaidKey { kid, account } => {
                let body = json!({
                    "client_id": account.client_id,
                    "secret": account.client_secret.expose_secret(),
                    "key_id": kid,
                });
                let url = format!("https://{}/webhook_verification_key/get", account.host);
                FetchRequest { url, json: Some(body.to_string()) }
            }
        }
    }

    fn read(&self, response: &[u8]) -> Result<Key, FetchError> {
        match self {
            Self::Certificate { .. } => Ok(Key::Certificate(Arc::new(Certificate::from_pem(response)?))),
            Self::PlaidKey { .. } => {
                let response: Value = serde_json::from_slice(response).map_err(|_| "is not JSON")?;
                let key = Jwk::parse(response["key"].to_string().as_bytes()).ok_or("is not a P-256 key")?;
                Ok(Key::Jwk(Arc::new(key)))
            }
        }
    }
}

impl KeyStore {
    /// An empty store. It holds at most 100 keys, and fetches each again after 24 hours.
    pub fn new() -> Self {
        Self::default()
    }

    /// Fetches a key, unless it is in the store or a fetch has just failed. Never returns an error: if the key is still
    /// missing, the verdict says so. Each of its two waits ends after five seconds.
    pub async fn fill(&self, wanted: &KeyRequest, fetch: &dyn Fetch, now: OffsetDateTime) {
        if self.is_fresh(wanted, now) {
            return;
        }
        let Ok(_fetching) = tokio::time::timeout(TIMEOUT, self.fetching.lock()).await else { return };
        if self.is_fresh(wanted, now) {
            return;
        }
        let response = tokio::time::timeout(TIMEOUT, fetch.fetch(wanted.request())).await;
        let response = response.unwrap_or_else(|_| Err("took too long".into()));
        let (key, keep) = match response.and_then(|response| wanted.read(&response)) {
            Ok(key) => (key, REFRESH_AFTER),
            Err(error) => {
                log::warn!(error:% = error; "a provider's key could not be fetched");
                (Key::Failed, RETRY_AFTER)
            }
        };
        self.put(wanted.name(), key, now + keep, now);
    }

    /// Whether [`Self::fill`] has nothing to do.
    pub fn is_fresh(&self, wanted: &KeyRequest, now: OffsetDateTime) -> bool {
        self.keys.lock().get(&wanted.name()).is_some_and(|(_, until)| now < *until)
    }

    fn put(&self, name: String, key: Key, until: OffsetDateTime, now: OffsetDateTime) {
        let mut keys = self.keys.lock();
        if keys.len() >= MAX_KEYS {
            keys.retain(|_, (key, until)| now < *until && !matches!(key, Key::Failed));
        }
        if keys.len() >= MAX_KEYS {
            keys.clear();
        }
        // Keep using an outdated key while the provider cannot be reached.
        if matches!(key, Key::Failed)
            && let Some((_, kept)) = keys.get_mut(&name).filter(|(key, _)| !matches!(key, Key::Failed))
        {
            *kept = until;
            return;
        }
        keys.insert(name, (key, until));
    }

    pub(crate) fn certificate(&self, url: &str) -> Option<Arc<Certificate>> {
        match &self.keys.lock().get(url)?.0 {
            Key::Certificate(certificate) => Some(certificate.clone()),
            Key::Jwk(_) | Key::Failed => None,
        }
    }

    pub(crate) fn jwk(&self, wanted: &KeyRequest) -> Option<Arc<Jwk>> {
        match &self.keys.lock().get(&wanted.name())?.0 {
            Key::Jwk(key) => Some(key.clone()),
            Key::Certificate(_) | Key::Failed => None,
        }
    }
}

//! Caches keys that providers publish.
//!
//! [`crate::Verifier::verify`] never waits for I/O. Before calling it, a service calls
//! [`crate::Verifier::required_keys`] and passes each result to [`KeyStore::fill`], which fetches
//! the key. Without the key the verdict is `config_error`, and the provider retries.
//!
//! Anyone can send a request that names a key, and so could flood the cache. A key is therefore
//! *unproved* until it has verified a request, and *proved* afterwards. Unproved keys never evict
//! proved keys, and each sender may cause only a few fetches of unproved keys.
//!
//! Key sets (JWK Sets) need none of this protection, because their URLs come from the
//! configuration. Each set is replaced as a whole, and fetched at most once a minute
//! (docs/design/verification.md#key-sets).

use super::certificate::Certificate;
use super::jwk::Jwk;
use super::key_set::KeySet;
use crate::{ExposeSecret as _, Secret};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::collections::HashMap;
use std::fmt;
use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use time::OffsetDateTime;

/// Time limit for a fetch, and for waiting until another fetch of the same key is done.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The time after which a key is fetched again.
const REFRESH_AFTER: time::Duration = time::Duration::hours(24);
/// The wait after a failed fetch. Without it, anyone could cause a fetch with every request.
const RETRY_AFTER: time::Duration = time::Duration::minutes(1);
/// The time after which a key set is fetched again, so that a withdrawn key stops working.
const REFRESH_SET_AFTER: time::Duration = time::Duration::hours(1);
/// The shortest time between two fetches of a key set. An unknown key id causes a fetch, and anyone
/// can send such an id.
const MIN_SET_FETCH_INTERVAL: time::Duration = time::Duration::minutes(1);
/// For how long a key set is used while it cannot be fetched again. A longer time would bridge
/// longer outages, but also keep a withdrawn key valid for longer.
const MAX_SET_AGE: time::Duration = time::Duration::hours(24);
/// The maximum number of proved keys, and separately of unproved keys. Providers use far fewer.
const MAX_KEYS: usize = 100;
/// The maximum number of fetches of unproved keys that one sender may cause per minute. A provider
/// needs one for each new key.
const MAX_FETCHES_PER_SENDER: u32 = 8;
/// The maximum number of senders that may cause fetches of unproved keys per minute.
const MAX_SENDERS: usize = 64;
/// The length of the IPv6 prefix that counts as one sender. Networks commonly assign a /48.
const IPV6_PREFIX_BITS: u32 = 48;

/// A key that must be fetched before a request can be verified. Its host is known to belong to the
/// provider, or the configuration names it.
#[derive(Debug, Clone)]
pub enum KeyRequest {
    /// A certificate in PEM format.
    Certificate {
        /// The certificate's URL, which comes from the request.
        url: String,
    },
    /// One of Plaid's keys, by its id.
    PlaidKey {
        /// The `kid` in the token's header (RFC 7515, section 4.1.4).
        kid: String,
        /// The account with which to fetch the key.
        account: PlaidAccount,
    },
    /// One key of a key set, which is fetched whole.
    KeySet {
        /// The set's URL. It comes from the configuration, so no request can change it.
        url: String,
        /// The `kid` in the token's header.
        kid: String,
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
pub type FetchFuture<'f> = Pin<Box<dyn Future<Output = Result<Vec<u8>, FetchError>> + Send + 'f>>;

/// Sends requests to providers. Implementations return the body of a successful response and an
/// error for anything else. They must not follow redirects, and must fail for responses over 64
/// KiB.
pub trait Fetch: fmt::Debug + Send + Sync {
    /// Sends one request. [`KeyStore::fill`] drops the future after five seconds.
    ///
    /// # Errors
    /// When the request fails, the status is not 2xx, or the body is too large.
    fn fetch(&self, request: FetchRequest) -> FetchFuture<'_>;
}

#[derive(Debug, Clone)]
enum FetchedKey {
    Certificate(Arc<Certificate>),
    Jwk(Arc<Jwk>),
    Set(Arc<KeySet>),
    /// The fetch has failed. Remembering that prevents an immediate retry.
    Failed,
}

/// The keys fetched so far. All sources of a process share one store.
#[derive(Debug, Default)]
pub struct KeyStore(Mutex<KeyCache>);

#[derive(Debug)]
struct CacheEntry {
    key: FetchedKey,
    /// When the key is fetched again.
    fresh_until: OffsetDateTime,
}

/// A key set, and what is known about its fetches.
#[derive(Debug, Default)]
struct SetEntry {
    /// The result of the last successful fetch, and when that began.
    fetched: Option<(Arc<KeySet>, OffsetDateTime)>,
    /// When the last fetch began, whatever its result.
    attempted_at: Option<OffsetDateTime>,
    /// Locked during a fetch.
    fetching: Arc<tokio::sync::Mutex<()>>,
}

/// Cached keys by their [`KeyRequest::name`].
type KeysByName = HashMap<String, CacheEntry>;

#[derive(Debug, Default)]
struct KeyCache {
    /// Keys that have verified a request. Fetching other keys never evicts them.
    proved: KeysByName,
    unproved: KeysByName,
    /// A lock for each key that is being fetched.
    fetching: HashMap<String, Weak<tokio::sync::Mutex<()>>>,
    /// The fetches of unproved keys that each sender has caused since `counted_since`.
    fetches: HashMap<Option<IpAddr>, u32>,
    counted_since: Option<OffsetDateTime>,
    /// The key sets by their URLs.
    sets: HashMap<String, SetEntry>,
}

impl KeyRequest {
    /// The key's unique name in the store. It includes the host and the account, so that one
    /// account's failed fetch does not affect another.
    fn name(&self) -> String {
        match self {
            Self::Certificate { url } | Self::KeySet { url, .. } => url.clone(),
            Self::PlaidKey { kid, account } => {
                format!("{} {} {kid}", account.host, account.client_id)
            }
        }
    }

    fn request(&self) -> FetchRequest {
        match self {
            Self::Certificate { url } | Self::KeySet { url, .. } => FetchRequest {
                url: url.clone(),
                json: None,
            },
            Self::PlaidKey { kid, account } => {
                let body = json!({
                    "client_id": account.client_id,
                    "secret": account.client_secret.expose_secret(),
                    "key_id": kid,
                });
                let url = format!("https://{}/webhook_verification_key/get", account.host);
                FetchRequest {
                    url,
                    json: Some(body.to_string()),
                }
            }
        }
    }

    fn read(&self, response: &[u8]) -> Result<FetchedKey, FetchError> {
        match self {
            Self::Certificate { .. } => Ok(FetchedKey::Certificate(Arc::new(
                Certificate::from_pem(response)?,
            ))),
            Self::PlaidKey { .. } => {
                let response: Value =
                    serde_json::from_slice(response).map_err(|_| "is not JSON")?;
                let key = Jwk::parse(response["key"].to_string().as_bytes())
                    .ok_or("is not a P-256 key")?;
                Ok(FetchedKey::Jwk(Arc::new(key)))
            }
            Self::KeySet { .. } => {
                let response: Value =
                    serde_json::from_slice(response).map_err(|_| "is not JSON")?;
                let keys = KeySet::parse(&response).ok_or("is not a JWK Set with RS256 keys")?;
                Ok(FetchedKey::Set(Arc::new(keys)))
            }
        }
    }

    /// Fetches and reads the key. A failure is logged.
    async fn download(&self, fetch: &dyn Fetch) -> FetchedKey {
        let response = tokio::time::timeout(TIMEOUT, fetch.fetch(self.request())).await;
        let response = response.unwrap_or_else(|_| Err("took too long".into()));

        match response.and_then(|response| self.read(&response)) {
            Ok(key) => key,
            Err(error) => {
                log::warn!(error:% = error; "a provider's key could not be fetched");
                FetchedKey::Failed
            }
        }
    }
}

impl KeyStore {
    /// An empty store. It holds at most 200 single keys, and fetches each again after 24 hours.
    pub fn new() -> Self {
        Self::default()
    }

    /// Fetches a key for a request from `sender`. Does nothing if the key is already in the store,
    /// if fetching it has just failed, or if the sender has caused too many fetches.
    ///
    /// Never returns an error: if the key is still missing, verification reports that. Waits at
    /// most five seconds for another fetch of the same key, and five more for its own fetch.
    pub async fn fill(
        &self,
        key_request: &KeyRequest,
        sender: Option<IpAddr>,
        fetch: &dyn Fetch,
        now: OffsetDateTime,
    ) {
        if self.is_fresh(key_request, now) {
            return;
        }
        if let KeyRequest::KeySet { .. } = key_request {
            return self.fill_set(key_request, fetch, now).await;
        }

        let Some(lock) = self.0.lock().fetch_lock(key_request.name(), sender, now) else {
            return;
        };
        let Ok(_fetching) = tokio::time::timeout(TIMEOUT, lock.lock()).await else {
            return;
        };

        // Another request may have fetched the key while this one waited for the lock.
        if self.is_fresh(key_request, now) {
            return;
        }

        let key = key_request.download(fetch).await;
        let fresh_for = match key {
            FetchedKey::Failed => RETRY_AFTER,
            _ => REFRESH_AFTER,
        };
        self.0.lock().put(key_request.name(), key, now + fresh_for);
    }

    /// Fetches and replaces a key set, unless a fetch of it began within the last minute. If the
    /// fetch fails, the old keys stay.
    async fn fill_set(&self, key_request: &KeyRequest, fetch: &dyn Fetch, now: OffsetDateTime) {
        let url = key_request.name();
        let lock = self.0.lock().key_set_entry(&url).fetching.clone();

        // A running fetch may bring a missing key, so wait for it only if this key is missing.
        let fetching = if self.is_usable(key_request, now) {
            lock.try_lock().ok()
        } else {
            tokio::time::timeout(TIMEOUT, lock.lock()).await.ok()
        };
        let Some(_fetching) = fetching else {
            return;
        };

        if !self.0.lock().key_set_entry(&url).begin_fetch(now) {
            return;
        }
        if let FetchedKey::Set(keys) = key_request.download(fetch).await {
            self.0.lock().key_set_entry(&url).fetched = Some((keys, now));
        }
    }

    /// Whether the request can be verified without waiting for [`Self::fill`]. Unlike
    /// [`Self::is_fresh`], this is also true if the key is in a set that is due for a refresh.
    pub fn is_usable(&self, key_request: &KeyRequest, now: OffsetDateTime) -> bool {
        match key_request {
            KeyRequest::KeySet { url, kid } => self.key_set(url, kid, now).is_some(),
            KeyRequest::Certificate { .. } | KeyRequest::PlaidKey { .. } => {
                self.is_fresh(key_request, now)
            }
        }
    }

    /// Whether [`Self::fill`] has nothing to do.
    pub fn is_fresh(&self, key_request: &KeyRequest, now: OffsetDateTime) -> bool {
        let state = self.0.lock();
        if let KeyRequest::KeySet { url, kid } = key_request {
            return state
                .key_set_with(url, kid, REFRESH_SET_AFTER, now)
                .is_some();
        }

        state
            .get(&key_request.name())
            .is_some_and(|entry| now < entry.fresh_until)
    }

    /// Records that a key has verified a request. If there are too many proved keys, evicts those
    /// that are due for a refresh. If that frees no room, the key stays unproved.
    pub(crate) fn protect_from_eviction(&self, key_request: &KeyRequest, now: OffsetDateTime) {
        let KeyCache {
            proved, unproved, ..
        } = &mut *self.0.lock();
        let name = key_request.name();
        if proved.len() >= MAX_KEYS && unproved.contains_key(&name) {
            proved.retain(|_, entry| now < entry.fresh_until);
        }

        if proved.len() < MAX_KEYS {
            proved.extend(unproved.remove_entry(&name));
        }
    }

    pub(crate) fn certificate(&self, url: &str) -> Option<Arc<Certificate>> {
        match &self.0.lock().get(url)?.key {
            FetchedKey::Certificate(certificate) => Some(certificate.clone()),
            FetchedKey::Jwk(_) | FetchedKey::Set(_) | FetchedKey::Failed => None,
        }
    }

    pub(crate) fn jwk(&self, key_request: &KeyRequest) -> Option<Arc<Jwk>> {
        match &self.0.lock().get(&key_request.name())?.key {
            FetchedKey::Jwk(key) => Some(key.clone()),
            FetchedKey::Certificate(_) | FetchedKey::Set(_) | FetchedKey::Failed => None,
        }
    }

    /// The set at this URL, if it has the key and is not too old to be trusted.
    pub(crate) fn key_set(&self, url: &str, kid: &str, now: OffsetDateTime) -> Option<Arc<KeySet>> {
        self.0.lock().key_set_with(url, kid, MAX_SET_AGE, now)
    }
}

impl SetEntry {
    /// Records the start of a fetch. Returns false if the previous fetch was too recent.
    fn begin_fetch(&mut self, now: OffsetDateTime) -> bool {
        if let Some(attempted_at) = self.attempted_at
            && (now - attempted_at).abs() < MIN_SET_FETCH_INTERVAL
        {
            return false;
        }

        self.attempted_at = Some(now);
        true
    }
}

impl KeyCache {
    fn key_set_entry(&mut self, url: &str) -> &mut SetEntry {
        self.sets.entry(url.to_owned()).or_default()
    }

    /// The set at this URL, if it has the key and is younger than `max_age`.
    fn key_set_with(
        &self,
        url: &str,
        kid: &str,
        max_age: time::Duration,
        now: OffsetDateTime,
    ) -> Option<Arc<KeySet>> {
        let (keys, fetched_at) = self.sets.get(url)?.fetched.as_ref()?;

        // A clock that was set back must not extend the set's life.
        let age = (now - *fetched_at).abs();
        if age >= max_age || !keys.has_id(kid) {
            return None;
        }
        Some(keys.clone())
    }

    fn get(&self, name: &str) -> Option<&CacheEntry> {
        self.proved.get(name).or_else(|| self.unproved.get(name))
    }

    /// The lock that all requests for this key share. `None` if the sender may not start a fetch.
    fn fetch_lock(
        &mut self,
        name: String,
        sender: Option<IpAddr>,
        now: OffsetDateTime,
    ) -> Option<Arc<tokio::sync::Mutex<()>>> {
        if let Some(lock) = self.fetching.get(&name).and_then(Weak::upgrade) {
            return Some(lock);
        }

        if !self.proved.contains_key(&name) && !self.count_fetch(sender, now) {
            return None;
        }

        let lock = Arc::default();
        self.fetching.retain(|_, lock| lock.strong_count() > 0);
        self.fetching.insert(name, Arc::downgrade(&lock));
        Some(lock)
    }

    /// Counts a fetch of an unproved key. Returns false if it exceeds a limit.
    fn count_fetch(&mut self, sender: Option<IpAddr>, now: OffsetDateTime) -> bool {
        let is_same_minute = self
            .counted_since
            .is_some_and(|since| (now - since).abs() < time::Duration::MINUTE);
        if !is_same_minute {
            self.counted_since = Some(now);
            self.fetches.clear();
        }

        let sender = sender.map(sender_network);
        if self.fetches.len() >= MAX_SENDERS && !self.fetches.contains_key(&sender) {
            return false;
        }

        let count = self.fetches.entry(sender).or_default();
        *count = count.saturating_add(1);
        *count <= MAX_FETCHES_PER_SENDER
    }

    /// Stores the result of a fetch. A new key starts as unproved.
    fn put(&mut self, name: String, key: FetchedKey, fresh_until: OffsetDateTime) {
        if let Some(entry) = self.proved.get_mut(&name).or(self.unproved.get_mut(&name)) {
            // Keep using an outdated key while the provider cannot be reached.
            if !matches!(key, FetchedKey::Failed) {
                entry.key = key;
            }
            entry.fresh_until = fresh_until;
            return;
        }

        if self.unproved.len() >= MAX_KEYS {
            let first_due = self
                .unproved
                .iter()
                .min_by_key(|(_, entry)| entry.fresh_until);
            if let Some(name) = first_due.map(|(name, _)| name.clone()) {
                self.unproved.remove(&name);
            }
        }
        self.unproved.insert(name, CacheEntry { key, fresh_until });
    }
}

/// What counts as one sender: an IPv4 address, or the prefix of an IPv6 address.
fn sender_network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => {
            let prefix_mask = !(u128::MAX >> IPV6_PREFIX_BITS);
            IpAddr::V6((address.to_bits() & prefix_mask).into())
        }
        address @ IpAddr::V4(_) => address,
    }
}

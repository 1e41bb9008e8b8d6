//! A DNS cache. Concurrent requests for a host name share one lookup, and its result is kept for a
//! few seconds (docs/design/requests.md#http-client).
//!
//! We need it because the system's resolver has no cache, and blocks a thread for each lookup.

use crate::destination::Resolver;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long addresses are used without a new lookup. The system's resolver does not return the TTL,
/// so we stay below the shortest common TTL, which is the 5 s of CoreDNS.
const KEEP_ADDRESSES: Duration = Duration::from_secs(3);
/// How long a failure is cached. Failures are worth caching because, behind a proxy, every lookup
/// of a name may fail.
const KEEP_FAILURE: Duration = Duration::from_secs(1);
/// How long the last known addresses may be used while lookups fail. It is short, because we can't
/// tell a DNS outage from a name that was deleted.
const KEEP_FALLBACK: Duration = Duration::from_secs(60);
/// How long to wait for a lookup before using the last known addresses (RFC 8767, section 5).
const FALLBACK_DELAY: Duration = Duration::from_millis(1800);

/// A resolver with a cache. It stores addresses before the SSRF check in `destination`, so a change
/// to the allowed addresses applies at once.
#[derive(derive_more::Debug)]
pub struct DnsCache {
    #[debug(skip)]
    resolver: Arc<dyn Resolver>,
    #[debug(skip)]
    names: Mutex<LookupTable>,
}

struct LookupTable {
    lookups: HashMap<String, Lookup>,
    swept_at: Instant,
}

/// The latest lookup of a name, running or finished.
#[derive(Clone)]
struct Lookup {
    started_at: Instant,
    answer: Shared<BoxFuture<'static, Answer>>,
    /// The last successful answer before this lookup.
    fallback: Option<Answer>,
}

#[derive(Clone)]
struct Answer {
    addresses: Result<Vec<IpAddr>, Arc<io::Error>>,
    received_at: Instant,
}

impl DnsCache {
    /// Creates an empty cache in front of `resolver`.
    pub fn new(resolver: Arc<dyn Resolver>) -> Self {
        let names = LookupTable {
            lookups: HashMap::new(),
            swept_at: Instant::now(),
        };
        Self {
            resolver,
            names: Mutex::new(names),
        }
    }

    /// Returns the latest lookup of a name, or starts a new one if that has expired.
    fn current_lookup(&self, name: &str, now: Instant) -> Lookup {
        let mut names = self.names.lock();
        names.sweep(now);

        let previous = names.lookups.get(name);
        if let Some(previous) = previous
            && !previous.has_expired(now)
        {
            return previous.clone();
        }

        let lookup = Lookup {
            started_at: now,
            answer: self.start(name),
            fallback: previous.and_then(|previous| previous.last_success(now)),
        };
        names.lookups.insert(name.to_owned(), lookup.clone());
        lookup
    }

    /// Resolves a name in a task of its own, which records the answer even if every caller has
    /// timed out.
    fn start(&self, name: &str) -> Shared<BoxFuture<'static, Answer>> {
        let answer = self.resolver.lookup(name).map(|result| Answer {
            addresses: result.map_err(Arc::new),
            received_at: Instant::now(),
        });
        let answer = answer.boxed().shared();

        tokio::spawn(answer.clone());
        answer
    }
}

impl Resolver for DnsCache {
    fn lookup(&self, name: &str) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> {
        let lookup = self.current_lookup(name, Instant::now());
        Box::pin(async move {
            let answer = lookup.wait().await;
            answer.addresses.map_err(io::Error::other)
        })
    }
}

impl LookupTable {
    /// Removes the names that are no longer in use, at most once per [`KEEP_FALLBACK`].
    fn sweep(&mut self, now: Instant) {
        if now < self.swept_at + KEEP_FALLBACK {
            return;
        }

        self.lookups
            .retain(|_, lookup| !lookup.has_expired(now) || lookup.last_success(now).is_some());
        self.swept_at = now;
    }
}

impl Lookup {
    /// Whether the name needs a new lookup. A running lookup never expires, so a name whose server
    /// doesn't answer blocks only one thread.
    fn has_expired(&self, now: Instant) -> bool {
        let Some(answer) = self.answer.peek() else {
            return false;
        };

        let lifetime = match answer.addresses {
            Ok(_) => KEEP_ADDRESSES,
            Err(_) => KEEP_FAILURE,
        };
        now >= answer.received_at + lifetime
    }

    /// The last successful answer, unless it is too old to serve as a fallback.
    fn last_success(&self, now: Instant) -> Option<Answer> {
        let answer = match self.answer.peek() {
            Some(answer) if answer.addresses.is_ok() => answer,
            _ => self.fallback.as_ref()?,
        };

        if now >= answer.received_at + KEEP_FALLBACK {
            return None;
        }
        Some(answer.clone())
    }

    /// Waits for the answer. Returns the fallback instead if the lookup fails or is slow.
    async fn wait(self) -> Answer {
        let Some(fallback) = self.fallback else {
            return self.answer.await;
        };

        match timeout_at(self.started_at + FALLBACK_DELAY, self.answer).await {
            Ok(answer) if answer.addresses.is_ok() => answer,
            _ => fallback,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::VecDeque;
    use std::future::{pending, ready};
    use std::net::Ipv4Addr;

    const OLD: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
    const NEW: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 2));

    enum Reply {
        Address(IpAddr),
        Failure,
        Silence,
    }

    /// Returns the replies in order, and panics when none is left.
    struct Server(Mutex<VecDeque<Reply>>);

    impl Resolver for Server {
        fn lookup(&self, _: &str) -> BoxFuture<'static, io::Result<Vec<IpAddr>>> {
            match self.0.lock().pop_front().expect("no further lookup") {
                Reply::Address(address) => ready(Ok(vec![address])).boxed(),
                Reply::Failure => ready(Err(io::Error::other("SERVFAIL"))).boxed(),
                Reply::Silence => pending().boxed(),
            }
        }
    }

    fn cache(replies: impl Into<VecDeque<Reply>>) -> DnsCache {
        DnsCache::new(Arc::new(Server(Mutex::new(replies.into()))))
    }

    async fn address_at(cache: &DnsCache, now: Instant) -> Option<IpAddr> {
        let answer = cache.current_lookup("shop.test", now).wait().await;
        answer.addresses.ok()?.pop()
    }

    #[tokio::test]
    async fn changed_address_is_used_once_the_old_one_has_expired() {
        let cache = cache([Reply::Address(OLD), Reply::Address(NEW)]);
        let start = Instant::now();
        assert_eq!(address_at(&cache, start).await, Some(OLD));
        assert_eq!(address_at(&cache, start).await, Some(OLD));

        let later = Instant::now() + KEEP_ADDRESSES;
        assert_eq!(address_at(&cache, later).await, Some(NEW));
    }

    #[tokio::test]
    async fn last_address_replaces_failed_lookups_for_a_limited_time() {
        let cache = cache([
            Reply::Address(OLD),
            Reply::Failure,
            Reply::Failure,
            Reply::Failure,
        ]);
        address_at(&cache, Instant::now()).await;

        for _ in 0..2 {
            let later = Instant::now() + KEEP_ADDRESSES;
            assert_eq!(address_at(&cache, later).await, Some(OLD));
        }

        let too_late = Instant::now() + KEEP_FALLBACK;
        assert_eq!(address_at(&cache, too_late).await, None);
    }

    #[tokio::test]
    async fn last_address_replaces_a_slow_lookup() {
        let cache = cache([Reply::Address(OLD), Reply::Silence]);
        address_at(&cache, Instant::now()).await;

        let mut lookup = cache.current_lookup("shop.test", Instant::now() + KEEP_ADDRESSES);
        lookup.started_at = Instant::now() - FALLBACK_DELAY;
        assert_eq!(lookup.wait().await.addresses.ok(), Some(vec![OLD]));
    }

    #[tokio::test]
    async fn silent_name_keeps_its_one_lookup_and_unused_names_are_removed() {
        let cache = cache([Reply::Silence, Reply::Address(OLD)]);
        drop(cache.lookup("silent.test"));
        assert_eq!(address_at(&cache, Instant::now()).await, Some(OLD));

        cache.current_lookup("silent.test", Instant::now() + KEEP_FALLBACK);
        assert_eq!(cache.names.lock().lookups.len(), 1);
    }
}

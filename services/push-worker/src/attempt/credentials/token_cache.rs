//! Caches the OAuth2 token of one subscription, or the error if the token request failed.
//!
//! If the receiver rejects the token with 401, the token is *discarded*, so that the next attempt
//! requests a new one. The *pause* is the minimum time between two discards.

use super::token::{Token, TokenError};
use hooks_net::backoff::Backoff;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The fraction of its lifetime after which a token is renewed. Renewing early keeps the token from
/// expiring during a request.
const RENEW_AFTER: f64 = 0.8;
/// How long a failure is cached, and also the shortest pause between two discards. Without this
/// limit, a subscription with wrong credentials would send a token request for each delivery.
const MIN_PAUSE: Duration = Duration::from_secs(5);
/// The pause between discards doubles up to this limit, because token servers have quotas. A token
/// server's `Retry-After` is capped at the same value.
const MAX_PAUSE: Duration = Duration::from_secs(900);

type TokenResult = Result<Arc<Token>, TokenError>;

/// The result of the last token request, which all attempts of a subscription share.
#[derive(Debug, Default)]
pub struct TokenCache {
    /// Locked during a token request, so that concurrent attempts wait for its result.
    requesting: tokio::sync::Mutex<()>,
    state: Mutex<CacheState>,
}

#[derive(Debug, Default)]
struct CacheState {
    /// The result of the last token request, and the time at which it expires.
    cached: Option<(TokenResult, Instant)>,
    discarded_at: Option<Instant>,
    /// How long after `discarded_at` the next discard is allowed. It is reset to zero when the
    /// receiver accepts a token, but `MIN_PAUSE` always applies.
    pause: Duration,
}

impl TokenCache {
    /// Returns the cached result, or runs `request` if nothing is cached. If another attempt is
    /// already requesting a token, waits for its result instead.
    pub async fn get(
        &self,
        request: impl Future<Output = Result<Token, TokenError>>,
        deadline: Instant,
    ) -> TokenResult {
        if let Some(result) = self.fresh_result(Instant::now()) {
            return result;
        }

        // Another attempt may store a result while this one waits for the lock.
        let _guard = timeout_at(deadline, self.requesting.lock())
            .await
            .map_err(|_| TokenError::Timeout)?;
        let began = Instant::now();
        if let Some(result) = self.fresh_result(began) {
            return result;
        }

        let result = request.await.map(Arc::new);
        self.store(result.clone(), began, Instant::now());
        result
    }

    fn fresh_result(&self, now: Instant) -> Option<TokenResult> {
        match &self.state.lock().cached {
            Some((result, until)) if now < *until => Some(result.clone()),
            _ => None,
        }
    }

    /// Caches a result. A token's lifetime counts from when its request `began`, the earliest time
    /// at which it can have been issued.
    fn store(&self, result: TokenResult, began: Instant, now: Instant) {
        let until = match &result {
            Ok(token) => began + token.lifetime.mul_f64(RENEW_AFTER),
            Err(TokenError::Rejected {
                retry_after: Some(wait),
                ..
            }) => now + (*wait).clamp(MIN_PAUSE, MAX_PAUSE),
            Err(_) => now + MIN_PAUSE,
        };
        self.state.lock().cached = Some((result, until));
    }

    /// Discards a token that the receiver has rejected, unless it was replaced already or the last
    /// discard is too recent.
    pub fn discard(&self, token: &Arc<Token>, now: Instant) {
        let mut state = self.state.lock();
        let is_current =
            matches!(&state.cached, Some((Ok(current), _)) if Arc::ptr_eq(current, token));
        if !is_current {
            return;
        }
        if let Some(last_discard) = state.discarded_at
            && now < last_discard + state.pause.max(MIN_PAUSE)
        {
            return;
        }

        *state = CacheState {
            cached: None,
            discarded_at: Some(now),
            pause: Backoff::new(MIN_PAUSE, MAX_PAUSE).doubled(state.pause),
        };
    }

    /// Resets the pause between discards, after the receiver has accepted a token.
    pub fn reset_pause(&self) {
        self.state.lock().pause = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn stored_token(cache: &TokenCache, now: Instant) -> Arc<Token> {
        let token = Arc::new(Token::new("token", 100 * SECOND));
        cache.store(Ok(token.clone()), now, now);
        token
    }

    /// Rejects a new token every second. Returns the seconds at which the cache has discarded it.
    fn discards(cache: &TokenCache, start: Instant, seconds: std::ops::Range<u32>) -> Vec<u32> {
        let mut discards = Vec::new();
        for second in seconds {
            let now = start + second * SECOND;
            cache.discard(&stored_token(cache, now), now);
            if cache.fresh_result(now).is_none() {
                discards.push(second);
            }
        }
        discards
    }

    #[test]
    fn token_lasts_four_fifths_of_its_lifetime_and_a_failure_five_seconds() {
        let cache = TokenCache::default();
        let start = Instant::now();

        stored_token(&cache, start);
        assert!(cache.fresh_result(start + 79 * SECOND).is_some());
        assert!(cache.fresh_result(start + 81 * SECOND).is_none());

        cache.store(Err(TokenError::Timeout), start, start + 10 * SECOND);
        assert!(cache.fresh_result(start + 14 * SECOND).is_some());
        assert!(cache.fresh_result(start + 15 * SECOND).is_none());
    }

    #[test]
    fn pause_grows_until_the_receiver_accepts_a_token() {
        let cache = TokenCache::default();
        let start = Instant::now();

        assert_eq!(
            discards(&cache, start, 0..3600),
            [0, 5, 15, 35, 75, 155, 315, 635, 1275, 2175, 3075]
        );

        cache.reset_pause();
        assert_eq!(discards(&cache, start, 3600..3620), [3600, 3605, 3615]);
    }

    #[test]
    fn failure_lasts_as_long_as_the_server_asks_within_a_limit() {
        let cache = TokenCache::default();
        let start = Instant::now();

        for (wait, expected) in [(60 * SECOND, 60 * SECOND), (Duration::MAX, MAX_PAUSE)] {
            let error = TokenError::Rejected {
                status: 429,
                code: None,
                description: None,
                retry_after: Some(wait),
            };

            cache.store(Err(error), start, start);

            assert!(cache.fresh_result(start + expected - SECOND).is_some());
            assert!(cache.fresh_result(start + expected).is_none());
        }
    }

    #[test]
    fn only_the_current_token_is_discarded_and_at_most_once_in_five_seconds() {
        let cache = TokenCache::default();
        let start = Instant::now();

        let first = stored_token(&cache, start);
        cache.discard(&first, start);
        assert!(cache.fresh_result(start).is_none());

        let second = stored_token(&cache, start);
        cache.discard(&second, start + 4 * SECOND);
        assert!(cache.fresh_result(start).is_some());

        cache.discard(&first, start + 6 * SECOND);
        assert!(cache.fresh_result(start).is_some());

        cache.discard(&second, start + 6 * SECOND);
        assert!(cache.fresh_result(start).is_none());
    }
}

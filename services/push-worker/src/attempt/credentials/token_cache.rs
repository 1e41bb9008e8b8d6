//! Caches the OAuth2 token of one subscription, or the failure to get it.

use super::token::{Token, TokenError};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The share of its lifetime after which a token is renewed. The rest covers requests that are under way.
const RENEW_AFTER: f64 = 0.8;
/// How long a failure is cached, and the shortest time between two discards. A backlog with wrong credentials would
/// otherwise send one token request for each delivery.
const PAUSE: Duration = Duration::from_secs(5);
/// The pause between discards doubles up to this, because servers have quotas for tokens. Also limits their `Retry-After`.
const MAX_PAUSE: Duration = Duration::from_secs(900);

type TokenResult = Result<Arc<Token>, TokenError>;

#[derive(Debug, Default)]
pub struct TokenCache {
    /// Held during a token request, so that concurrent attempts share it.
    requesting: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The last result, and until when it is used.
    cached: Option<(TokenResult, Instant)>,
    discarded_at: Option<Instant>,
    /// How long after `discarded_at` a rejected token is kept. Zero if the receiver has accepted one since.
    pause: Duration,
}

impl TokenCache {
    /// Runs `request` only if no result is cached and no other attempt is requesting one.
    pub async fn get(
        &self,
        request: impl Future<Output = Result<Token, TokenError>>,
        deadline: Instant,
    ) -> TokenResult {
        if let Some(result) = self.cached(Instant::now()) {
            return result;
        }
        let _turn = timeout_at(deadline, self.requesting.lock())
            .await
            .map_err(|_| TokenError::Timeout)?;
        let began = Instant::now();
        if let Some(result) = self.cached(began) {
            return result;
        }
        let result = request.await.map(Arc::new);
        self.store(result.clone(), began, Instant::now());
        result
    }

    fn cached(&self, now: Instant) -> Option<TokenResult> {
        self.state
            .lock()
            .cached
            .as_ref()
            .filter(|(_, until)| now < *until)
            .map(|(result, _)| result.clone())
    }

    /// A token may have been issued at any time since its request `began`.
    fn store(&self, result: TokenResult, began: Instant, now: Instant) {
        let until = match &result {
            Ok(token) => began + token.lifetime.mul_f64(RENEW_AFTER),
            Err(TokenError::Rejected {
                retry_after: Some(wait),
                ..
            }) => now + (*wait).clamp(PAUSE, MAX_PAUSE),
            Err(_) => now + PAUSE,
        };
        self.state.lock().cached = Some((result, until));
    }

    /// Does nothing if the token has already been replaced.
    pub fn discard(&self, token: &Arc<Token>, now: Instant) {
        let mut state = self.state.lock();
        let is_current =
            matches!(&state.cached, Some((Ok(current), _)) if Arc::ptr_eq(current, token));
        if is_current
            && state
                .discarded_at
                .is_none_or(|last| now >= last + state.pause.max(PAUSE))
        {
            let pause = (state.pause * 2).clamp(PAUSE, MAX_PAUSE);
            *state = State {
                cached: None,
                discarded_at: Some(now),
                pause,
            };
        }
    }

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

    #[test]
    fn token_lasts_four_fifths_of_its_lifetime_and_a_failure_five_seconds() {
        let (cache, start) = (TokenCache::default(), Instant::now());
        stored_token(&cache, start);
        assert!(
            cache.cached(start + 79 * SECOND).is_some()
                && cache.cached(start + 81 * SECOND).is_none()
        );
        cache.store(Err(TokenError::Timeout), start, start + 10 * SECOND);
        assert!(
            cache.cached(start + 14 * SECOND).is_some()
                && cache.cached(start + 15 * SECOND).is_none()
        );
    }

    #[test]
    fn pause_grows_until_the_receiver_accepts_a_token() {
        let (cache, start) = (TokenCache::default(), Instant::now());
        let is_discarded = |second: &u32| {
            let now = start + *second * SECOND;
            cache.discard(&stored_token(&cache, now), now);
            cache.cached(now).is_none()
        };
        let discards: Vec<u32> = (0..3600).filter(is_discarded).collect();
        assert_eq!(
            discards,
            [0, 5, 15, 35, 75, 155, 315, 635, 1275, 2175, 3075]
        );
        cache.reset_pause();
        assert_eq!(
            (3600..3620).filter(is_discarded).collect::<Vec<_>>(),
            [3600, 3605, 3615]
        );
    }

    #[test]
    fn failure_lasts_as_long_as_the_server_asks_within_a_limit() {
        let (cache, start) = (TokenCache::default(), Instant::now());
        for (wait, expected) in [(60 * SECOND, 60 * SECOND), (Duration::MAX, MAX_PAUSE)] {
            let error = TokenError::Rejected {
                status: 429,
                code: None,
                description: None,
                retry_after: Some(wait),
            };
            cache.store(Err(error), start, start);
            assert!(
                cache.cached(start + expected - SECOND).is_some()
                    && cache.cached(start + expected).is_none()
            );
        }
    }

    #[test]
    fn only_the_current_token_is_discarded_and_at_most_once_in_five_seconds() {
        let (cache, start) = (TokenCache::default(), Instant::now());
        let is_discarded = |token, seconds: u32| {
            cache.discard(token, start + seconds * SECOND);
            cache.cached(start).is_none()
        };
        let first = stored_token(&cache, start);
        assert!(is_discarded(&first, 0));
        let second = stored_token(&cache, start);
        assert!(!is_discarded(&second, 4));
        assert!(!is_discarded(&first, 6));
        assert!(is_discarded(&second, 6));
    }
}

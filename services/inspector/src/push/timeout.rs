//! The default of a subscription's `timeout`, and what to say about it.

use crate::state::AppState;
use hooks_inspector_api::push::Subscription;
use hooks_push_api::settings::SubscriptionSettings;
use hooks_push_api::timeout::{self, ShortLivedSignature, Timeout};

fn signature(
    state: &AppState,
    source: &str,
    settings: &SubscriptionSettings,
) -> Option<ShortLivedSignature> {
    ShortLivedSignature::find(
        state.source(source),
        &settings.signing,
        settings.renew_signatures,
    )
}

/// The timeout that a subscription gets if it is created without one, or if its own is removed.
/// Both cases get the same value, so that applying a file without `timeout` again changes nothing.
pub fn default(state: &AppState, source: &str, settings: &SubscriptionSettings) -> Option<Timeout> {
    signature(state, source, settings)?.needed_timeout(&state.config.time_limits)
}

/// The timeout that applies.
pub fn current(state: &AppState, settings: &SubscriptionSettings) -> Timeout {
    Timeout(state.config.time_limits.timeout(settings.timeout))
}

/// Explains the timeout of a subscription whose signature is short-lived.
pub fn note(state: &AppState, subscription: &Subscription) -> Option<String> {
    let settings = &subscription.settings;
    let signature = signature(state, &subscription.source, settings)?;

    Some(format!(
        "requests time out after {}. {}",
        current(state, settings),
        signature.explanation()
    ))
}

/// Warns if the timeout is so long that a restart of a push-worker could cut a request short.
pub fn warning(state: &AppState, settings: &SubscriptionSettings) -> Option<String> {
    state.config.time_limits.drain_warning(settings.timeout?)
}

/// What to do about a request that has timed out.
pub fn advice(state: &AppState, subscription: &Subscription) -> String {
    let settings = &subscription.settings;
    let signature = signature(state, &subscription.source, settings);
    timeout::advice(current(state, settings).0, signature)
}

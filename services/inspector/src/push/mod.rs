//! The API of subscriptions and deliveries. The actions behind it are in the crate
//! `hooks-inspector-domain`.

pub mod api;
pub mod credential;
mod error;
pub mod failure_groups;
pub mod filter;
pub mod ordering;
pub mod problem_errors;
pub mod rights;
pub mod script_preview;
pub mod status;
pub mod status_message;
pub mod timeout;
pub mod undelivered;

pub use hooks_inspector_domain::push::{
    OperatorError, SettingsContext, cause, deliveries, encrypted, listener_replay, secrets, store,
    subscriptions, test_requests,
};

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::http::form_state::Shown;

/// Builds the context for encrypting secrets and checking destinations.
pub(crate) fn settings_context(context: &RequestContext) -> Result<SettingsContext, Error> {
    Ok(SettingsContext {
        actor: context.actor(),
        keyring: context.keyring_for_encrypting()?.clone(),
        policy: context.state.policy.read().clone(),
        time_limits: context.state.config.time_limits,
        resolver: context.state.resolver.clone(),
        scripts: context.state.scripts.clone(),
        shown: Shown::sent(context)?.map(|shown| shown.versions),
    })
}

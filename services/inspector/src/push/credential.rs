//! Tells users when a subscription removes the credential, such as a token, that the provider sends
//! with its webhooks. [`RemovedCredential`] decides whether it does.

use super::{encrypted, subscriptions};
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::Subscription;
use hooks_postgres::Connection;
use hooks_push_api::RemovedCredential;
use hooks_verify::SourceCredential;

/// The credential in the events of a source.
pub fn of_source(context: &RequestContext, source: &str) -> Option<SourceCredential> {
    SourceCredential::of(&context.state.source(source)?.verifier)
}

/// Says how to forward the credential that a subscription removes.
///
/// Also `None` if the subscription's encrypted settings are hidden from the caller, because those
/// settings may replace the credential.
pub fn note(context: &RequestContext, subscription: &Subscription) -> Option<String> {
    let has_hidden_settings = !subscription.encrypted_names.is_empty()
        && subscription.settings.encrypted().names().is_empty();
    if has_hidden_settings {
        return None;
    }

    let source = context.state.source(&subscription.source)?;
    let removed = RemovedCredential::find(&subscription.settings, &source.verifier)?;
    Some(removed.advice(&subscription.id, subscription.declared))
}

/// [`note`] as whole sentences, if it can explain a receiver's response with this `status`.
pub(crate) async fn rejection_advice(
    context: &RequestContext,
    db: &Connection,
    id: &SubscriptionId,
    source: &str,
    status: Option<i32>,
) -> Result<Option<String>, Error> {
    if !RemovedCredential::may_cause(status) || of_source(context, source).is_none() {
        return Ok(None);
    }

    let mut subscription = subscriptions::show(db, id).await?;
    // The advice doesn't apply to an event that was replayed from another source.
    if subscription.source != source {
        return Ok(None);
    }
    if !subscription.encrypted_names.is_empty()
        && let Some(keyring) = &context.state.keyring
    {
        encrypted::add_masked(db, keyring, std::slice::from_mut(&mut subscription)).await?;
    }
    Ok(note(context, &subscription).map(|note| note + "."))
}

//! Replays single events to listeners. Unlike a replay to subscriptions, this needs no operator.

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::listener_replay::replay_to_listeners;
use hooks_inspector_api::sources::Listener;

/// Whether the caller may replay events at all. A token whose scopes are only sources may not.
pub fn may_replay(context: &RequestContext) -> bool {
    context.caller.is_operator() || context.caller.acts_as_user()
}

/// Replays the event that the request's path names to all listeners. If `only` is set, it goes just
/// to that forwarder of the caller.
pub(crate) async fn replay(context: &RequestContext, only: Option<&Listener>) -> Result<(), Error> {
    let source = context.param("source");
    let sequence = context.sequence()?;
    if !context.caller.visible_sources().covers(source) {
        return Err(Error::NotFound("event"));
    }
    if !may_replay(context) {
        return Err(Error::Forbidden(
            "replaying requires a signed-in user, or a token with the scope `account`, `operator` \
             or `admin`",
        ));
    }

    let db = context.connection().await?;
    Ok(replay_to_listeners(&db, &context.actor(), source, sequence, only).await?)
}

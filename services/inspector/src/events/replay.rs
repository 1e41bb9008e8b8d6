//! Replays stored events.

use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::event_replay::replay_event;
use crate::push::rights::IGNORE_FILTER_NEEDS_ADMIN;
use hooks_inspector_api::events::{PushTargets, ReplayResult, ReplayTargets};

/// Replays an event of a source that the caller may see. Members may not replay to
/// subscriptions.
pub(crate) async fn replay(
    context: &RequestContext,
    source: &str,
    sequence: i64,
    targets: &ReplayTargets,
) -> Result<ReplayResult, Error> {
    if !context.caller.visible_sources().covers(source) {
        return Err(Error::NotFound("event"));
    }
    check_permissions(context, targets)?;
    check_targets(targets)?;

    let db = context.connection().await?;
    Ok(replay_event(&db, &context.actor(), source, sequence, targets).await?)
}

pub fn check_permissions(context: &RequestContext, targets: &ReplayTargets) -> Result<(), Error> {
    if !context.caller.is_operator() && !context.caller.acts_as_user() {
        return Err(Error::Forbidden(
            "replaying requires a signed-in user, or a token with the scope `account`, `operator` \
             or `admin`",
        ));
    }

    if targets.push != PushTargets::None && !context.caller.is_operator() {
        return Err(Error::Forbidden(
            "replaying to subscriptions requires an operator or an administrator",
        ));
    }

    if targets.ignore_filter && !context.caller.is_admin() {
        return Err(Error::Forbidden(IGNORE_FILTER_NEEDS_ADMIN));
    }
    Ok(())
}

pub(super) fn check_targets(targets: &ReplayTargets) -> Result<(), Error> {
    if !targets.listeners && targets.push == PushTargets::None {
        return Err(Error::invalid(
            "no target given: set `listeners`, `push`, or both",
        ));
    }

    if targets.ignore_filter && !matches!(targets.push, PushTargets::Only(_)) {
        return Err(Error::invalid(
            "to ignore a filter, name the subscription that receives the event",
        ));
    }
    Ok(())
}

//! Says what the failing events of a subscription have in common
//! (docs/design/search-and-reports.md#findings).
//!
//! A finding quotes the content of events, so it is computed on request and kept only in memory.
//! Only its own route and page may use it, and never a problem, an alert, a log or a metric.

mod conditions;
mod examine;
mod fields;
mod parts;
mod reader;
mod rule;
mod samples;
mod search;
pub mod store;
#[cfg(test)]
mod tests;
mod wording;

use crate::http::error::Error;
use crate::http::{Json, RequestContext};
use crate::push::api::subscriptions::find;
use crate::state::{AppState, CachedFinding, RecentFindings};
use hooks_core::db::revision::LogRevision;
use hooks_inspector_api::push::{Findings, Subscription};
use std::time::Duration;

/// How long the findings of a subscription are cached.
const KEPT_FOR: Duration = Duration::from_secs(60);

pub(crate) async fn list(context: RequestContext) -> Result<Json<Findings>, Error> {
    let findings = of(&context.state, &find(&context).await?).await?;
    let items = findings.into_iter().map(|kept| kept.finding).collect();
    Ok(Json(Findings { items }))
}

/// The findings of a subscription, at most [`KEPT_FOR`] old. The caller must be allowed to read its
/// source.
///
/// Each process examines one subscription at a time. Requests that wait for their turn hold no
/// database connection.
pub(crate) async fn of(
    state: &AppState,
    subscription: &Subscription,
) -> Result<Vec<CachedFinding>, Error> {
    // Check this before the cache, so that cached findings disappear with the last failure.
    if subscription.open == 0 && subscription.failed == 0 {
        return Ok(Vec::new());
    }

    if let Some(findings) = recent(state, subscription).await? {
        return Ok(findings);
    }

    let permit = state.findings_lock.clone().lock_owned().await;
    // Another request may have examined this subscription while this one waited.
    if let Some(findings) = recent(state, subscription).await? {
        return Ok(findings);
    }

    // A spawned task keeps the permit and caches its result even if the client disconnects, so
    // reloading the page adds no work.
    let (state, subscription) = (state.clone(), subscription.clone());
    let task = tokio::spawn(async move {
        let _permit = permit;
        examine_and_keep(state, subscription).await
    });
    task.await.map_err(|_| Error::Internal)?
}

/// The cached findings, unless their events may have changed since, for example by an erasure.
async fn recent(
    state: &AppState,
    subscription: &Subscription,
) -> Result<Option<Vec<CachedFinding>>, Error> {
    let Some(kept) = state.recent_findings.lock().get(&subscription.id).cloned() else {
        return Ok(None);
    };

    let revision = LogRevision::read(&*state.connection().await?).await?;
    Ok((kept.revision == revision).then_some(kept.findings))
}

async fn examine_and_keep(
    state: AppState,
    subscription: Subscription,
) -> Result<Vec<CachedFinding>, Error> {
    let revision = LogRevision::read(&*state.connection().await?).await?;
    let findings = examine::examine(&state, &subscription).await?;

    let kept = RecentFindings {
        revision,
        findings: findings.clone(),
    };
    state
        .recent_findings
        .lock()
        .insert(subscription.id.clone(), kept);

    let recent_findings = state.recent_findings.clone();
    tokio::spawn(async move {
        tokio::time::sleep(KEPT_FOR).await;
        recent_findings.lock().remove(&subscription.id);
    });
    Ok(findings)
}

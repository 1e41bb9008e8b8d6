//! The status of the whole relay in numbers, and its problems.

use crate::event_log::store::events::subscription_choice;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Json, NoContent, Query, RequestContext};
use crate::problems::store::rejections;
use crate::push::problem_errors::problems_with_errors;
use crate::sources::series::{self, Aggregate, EVENT_COUNT, TOTAL};
use crate::sources::store::samples;
use crate::sources::{self};
use crate::ui::period;
use crate::ui::plot::SampledSpan;
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_inspector_api::overview::{Overview, OverviewQuery, Period};
use hooks_inspector_api::problems::{Problem, ProblemQuery};
use hooks_inspector_domain::store::store_problems::store_problems;
use time::OffsetDateTime;

/// Ingest deletes rejected requests and their counts after this period.
const REJECTIONS_KEPT: Period = Period::Day;

/// Reads the overview, limited to what the caller may see, and the span that its time series cover.
pub(crate) async fn read(
    context: &RequestContext,
    period: Period,
) -> Result<(Overview, SampledSpan), Error> {
    let visible = context.caller.visible_sources();
    let db = context.connection().await?;
    let heads = sources::store::sources::heads(&db).await?;

    let (counter, subjects) = match &visible {
        VisibleSources::All => (TOTAL, vec![EVENT_COUNT]),
        VisibleSources::Only(names) => (EVENT_COUNT, names.iter().map(String::as_str).collect()),
    };
    let span = series::span(&db, counter, &subjects, period).await?;
    let ingest_rate = series::rate(&db, counter, &subjects, span).await?;

    let heads = heads.iter().filter(|head| visible.covers(&head.source));
    let rejected_since = span.to - period::length(period.min(REJECTIONS_KEPT));
    let mut overview = Overview {
        at: Timestamp(OffsetDateTime::now_utc()),
        sources: heads.clone().count() as i64,
        listeners: heads.map(|head| head.listeners).sum(),
        events_per_minute: ingest_rate.last().map(|point| point.value),
        pending: None,
        lag_seconds: None,
        failed: None,
        rejected: if context.caller.is_admin() {
            Some(rejections(&db, rejected_since).await?)
        } else {
            None
        },
        processes: Vec::new(),
        store_problems: store_problems(&db).await?,
        ingest_rate,
        pending_series: Vec::new(),
        lag_series: Vec::new(),
        rejected_series: Vec::new(),
        workers_series: Vec::new(),
    };

    // These concern the whole relay, so only callers who may see all sources get them.
    if visible == VisibleSources::All {
        let backlog = samples::backlog(&db).await?;
        overview.pending = Some(backlog.pending);
        overview.lag_seconds = backlog.lag_seconds;
        overview.failed = Some(backlog.failed);
        overview.processes = sources::store::listeners::processes(&db).await?;

        let values = |name, subject, aggregate| series::values(&db, name, subject, span, aggregate);
        overview.pending_series = values(TOTAL, "pending", Aggregate::Max).await?;
        overview.lag_series = values(TOTAL, "lag_seconds", Aggregate::Max).await?;
        overview.rejected_series = values(TOTAL, "rejected", Aggregate::Mean).await?;
        overview.workers_series = values("alive", "push-worker", Aggregate::Min).await?;
    }
    Ok((overview, span))
}

pub(crate) async fn show(
    context: RequestContext,
    Query(query): Query<OverviewQuery>,
) -> Result<Json<Overview>, Error> {
    let (overview, _) = read(&context, query.span.unwrap_or(Period::Hour)).await?;
    Ok(Json(overview))
}

pub(crate) async fn dismiss(context: RequestContext) -> Result<NoContent, Error> {
    crate::problems::dismiss(&context).await?;
    Ok(NoContent)
}

pub(crate) async fn problems(
    context: RequestContext,
    Query(query): Query<ProblemQuery>,
) -> Result<Json<Page<Problem>>, Error> {
    let sources = match query.subscription {
        Some(_) => Vec::new(),
        None => sources::api::sources::select(&context, query.source.as_deref()).await?,
    };

    // An empty list for a mistyped name would look healthy.
    if let Some(id) = &query.subscription {
        let db = context.connection().await?;
        let found = subscription_choice(&db, id).await?;
        let visible = context.caller.visible_sources();
        let found = found.filter(|subscription| visible.covers(&subscription.source));
        let Some(subscription) = found else {
            return Err(Error::invalid("subscription: no subscription has this id"));
        };

        if let Some(source) = &query.source
            && *source != subscription.source
        {
            return Err(Error::invalid(
                "source: the subscription has another source; omit this parameter",
            ));
        }
    } else if query.source.is_some() && sources.is_empty() {
        return Err(Error::invalid("source: no source has this name"));
    }

    let problems = problems_with_errors(&context, &sources, &query).await?;
    Ok(Json(problems.all.into()))
}

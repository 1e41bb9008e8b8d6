//! Lists, shows, retries and cancels deliveries.

use super::bulk::BulkRequest;
use super::subscriptions::{old_signature_advice, signature_advice, visible};
use crate::event_log::store::events::{self, WITHOUT_BODY};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Json, NoContent, Query, RequestContext, paging, period_start};
use crate::push::cause::FailureGroup;
use crate::push::store::deliveries::DeliveryFilter;
use crate::push::{credential, deliveries, rights, store, timeout};
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_core::event::header;
use hooks_core::timing::timestamp::check_period;
use hooks_http1::destination::origin;
use hooks_inspector_api::push::{
    Attempt, BulkCancel, BulkCancelResult, BulkRetry, BulkRetryResult, Delivery, DeliveryDetail,
    DeliveryQuery, StateFilter, Subscription,
};
use hooks_inspector_domain::push::bulk_action::STEP_SIZE;
use hooks_inspector_domain::push::bulk_cancel::{self, CancelSelection, SelectedSubscription};
use hooks_inspector_domain::push::bulk_retry::{self, BulkFilter, RetrySummary};
use hooks_outgoing::handler_error::mask_stored;
use hooks_postgres::{Connection, unless_locked};
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::{Outcome, RemovedCredential, SubscriptionState};
use hooks_verify::mask::Secrets;

/// The last delivery of the previous page: its sequence if the list is of one subscription, and
/// otherwise its id.
///
/// Only one of the two is set. It is a pair because `next` links contain it in this form.
type PageCursor = (Option<i64>, Option<DeliveryId>);

/// If more deliveries than this are read at once, their status messages don't name ordering keys.
const MAX_NAMED_KEYS: usize = 10;

/// The sources to which a list is limited, or `None` for all sources.
fn source_filter(requested: Option<String>, visible: VisibleSources) -> Option<Vec<String>> {
    let Some(source) = requested else {
        return match visible {
            VisibleSources::All => None,
            VisibleSources::Only(sources) => Some(sources),
        };
    };

    if !visible.covers(&source) {
        // An empty list matches no delivery, so a hidden source looks like an unknown one.
        return Some(Vec::new());
    }
    Some(vec![source])
}

/// Parses the parameter `error`. It also accepts a cause as lists print it, with spaces for `_`.
fn failure_group(id: Option<&str>) -> Result<Option<FailureGroup>, Error> {
    let group = id.map(|id| id.replace(' ', "_").parse()).transpose();
    group.map_err(|_| {
        Error::invalid(
            "`error` must be the id of an error in the list of problems, such as 503, timeout or \
             500.9f3a61c07be2d845",
        )
    })
}

/// Lists the matching deliveries that the caller may see.
pub(crate) async fn list(
    context: RequestContext,
    Query(query): Query<DeliveryQuery>,
) -> Result<Json<Page<Delivery>>, Error> {
    check_period(query.from, query.until)?;
    let (before_sequence, before_id): PageCursor =
        paging::decode(query.cursor.as_deref())?.unwrap_or_default();
    // PostgreSQL rejects text with NUL.
    if before_id.as_ref().is_some_and(|id| id.contains('\0')) {
        return Err(paging::invalid_cursor());
    }

    let group = failure_group(query.error.as_deref())?;
    if group.is_some() && query.subscription.is_none() {
        return Err(Error::invalid("`error` also needs the `subscription`"));
    }

    let visible = context.caller.visible_sources();
    let db = context.connection().await?;
    let subscription = match query.subscription {
        Some(id) => {
            let source = crate::push::subscriptions::show(&db, &id).await?.source;
            if !visible.covers(&source) {
                return Err(Error::NotFound("subscription"));
            }
            Some((id, query.source.clone().unwrap_or(source)))
        }
        None => None,
    };

    let sources = source_filter(query.source, visible);
    let filter = DeliveryFilter {
        subscription: subscription
            .as_ref()
            .map(|(id, source)| (id, source.as_str())),
        sources: sources.as_deref(),
        state: query.state,
        group: group.as_ref(),
        from: period_start(query.last.as_deref(), query.from.map(Into::into))?,
        until: query.until.map(Into::into),
        before_sequence,
        before_id: before_id.as_ref(),
        limit: query.limit.unwrap_or(paging::DEFAULT_LIMIT),
    };
    let page = store::deliveries::page(&db, &filter).await?;

    let next = page.end.map(|end| match subscription {
        Some(_) => (Some(end.sequence), None),
        None => (None, Some(end.id)),
    });
    Ok(Json(Page {
        items: page.rows,
        next: next.map(|key: PageCursor| paging::link(&context, &key)),
    }))
}

/// Returns the delivery if the caller may see it.
pub(crate) async fn find(context: &RequestContext) -> Result<DeliveryDetail, Error> {
    let id: DeliveryId = context.id();
    // PostgreSQL rejects text with NUL.
    if id.contains('\0') {
        return Err(Error::NotFound("delivery"));
    }

    let db = context.connection().await?;
    let state = &context.state;
    let detail = deliveries::show(&db, &id, &state.config.push.retry, &state.schemes).await?;

    let visible = context.caller.visible_sources();
    if !visible.covers(&detail.delivery.source) {
        return Err(Error::NotFound("delivery"));
    }
    prepare_for_display(context, &db, detail).await
}

/// Fails with "not found" unless the caller may see the delivery in the path.
async fn ensure_visible(context: &RequestContext) -> Result<(), Error> {
    find(context).await?;
    Ok(())
}

/// Reads these deliveries with their status and their attempts, in this order. Missing ones are
/// left out.
pub(crate) async fn details(
    context: &RequestContext,
    db: &Connection,
    ids: &[DeliveryId],
) -> Result<Vec<DeliveryDetail>, Error> {
    let schedule = &context.state.config.push.retry;
    // Naming the ordering key of a blocked delivery takes a read of its event.
    let schemes = (ids.len() <= MAX_NAMED_KEYS).then_some(&*context.state.schemes);

    let mut all = Vec::new();
    for detail in deliveries::show_all(db, ids, schedule, schemes).await? {
        all.push(prepare_for_display(context, db, detail).await?);
    }
    Ok(all)
}

/// Completes a delivery with the parts that depend on the caller and the configuration.
///
/// Only administrators see the path of the URL. If the receiver may have rejected a signature
/// or missed a credential, the status message gets advice on that.
async fn prepare_for_display(
    context: &RequestContext,
    db: &Connection,
    mut detail: DeliveryDetail,
) -> Result<DeliveryDetail, Error> {
    detail.record_error_responses = context.state.config.push.record_error_responses;

    if !context.caller.is_admin() {
        detail.retry_needs_admin = context.caller.is_operator()
            && detail.delivery.state == DeliveryState::Failed
            && deliveries::is_excluded(db, &detail.delivery.id).await?;

        let signatures = weak_signatures(context, db, &detail).await?;
        for attempt in &mut detail.attempt_history {
            redact_attempt(attempt, &signatures);
        }
    }

    let Some(attempt) = detail.last_attempt() else {
        return Ok(detail);
    };

    let mut sentences = vec![detail.status_message.clone()];
    if let Some(age) = detail.stale_signature_seconds {
        sentences.push(old_signature_advice(age, attempt));
    }
    let delivery = &detail.delivery;
    if delivery.is_actionable() && delivery.subscription_state != SubscriptionState::Deleted {
        sentences.extend(failure_advice(context, db, delivery, attempt).await?);
    }

    detail.status_message = sentences.join(" ");
    Ok(detail)
}

/// Says how the relay's settings may have caused the failure of an attempt.
async fn failure_advice(
    context: &RequestContext,
    db: &Connection,
    delivery: &Delivery,
    attempt: &Attempt,
) -> Result<Vec<String>, Error> {
    let id = &delivery.subscription_id;
    if attempt.outcome == Outcome::Timeout {
        let subscription = crate::push::subscriptions::show(db, id).await?;
        return Ok(vec![timeout::advice(&context.state, &subscription)]);
    }

    let status = attempt.status;
    if !RemovedCredential::may_cause(status) {
        return Ok(Vec::new());
    }

    let source = &delivery.source;
    if let Some(advice) = credential::rejection_advice(context, db, id, source, status).await? {
        return Ok(vec![advice]);
    }

    let subscription = crate::push::subscriptions::show(db, id).await?;
    let mut advice = Vec::new();
    if loses_password(db, delivery, &subscription).await? {
        advice.push(REMOVED_PASSWORD.to_owned());
    }
    // The advice doesn't apply to an event that was replayed from another source.
    if subscription.source == *source
        && let Some(text) = signature_advice(context, &subscription)
    {
        advice.push(text + ".");
    }
    Ok(advice)
}

const REMOVED_PASSWORD: &str = "The event came with a password in `Authorization`, which hooks \
    removes. If the receiver checks it, give it to the subscription with `--basic-auth`.";

/// Whether the event has a password that the subscription neither forwards nor replaces.
async fn loses_password(
    db: &Connection,
    delivery: &Delivery,
    subscription: &Subscription,
) -> Result<bool, Error> {
    let own_settings = &subscription.encrypted_names;
    let has_own_password = own_settings.contains(&EncryptedSetting::BasicAuth);
    if has_own_password || subscription.settings.forward_credentials {
        return Ok(false);
    }

    let read = events::show(db, &delivery.source, delivery.sequence, WITHOUT_BODY);
    let Some((event, _body_bytes)) = unless_locked(db, read).await? else {
        return Ok(false);
    };
    let authorization = header(&event.headers, "authorization").unwrap_or_default();
    Ok(authorization.starts_with(b"Basic "))
}

/// Removes the URL's path and query from an attempt, and masks them and the `signatures` in its
/// response.
fn redact_attempt(attempt: &mut Attempt, signatures: &Secrets) {
    if let Some(response) = &mut attempt.response {
        // Many servers repeat the path in their error pages.
        let mut url_secrets = Secrets::default();
        url_secrets.add_target(path_and_query(&attempt.url));

        let mask = |text: &str| url_secrets.mask(&signatures.mask(text));
        response.0 = mask_stored(&response.0, &mask);
    }

    attempt.url = origin(&attempt.url);
}

/// The text after the third slash of a URL: `a?b` in `https://host/a?b`.
fn path_and_query(url: &str) -> &str {
    url.splitn(4, '/').nth(3).unwrap_or_default()
}

/// The event's *weak* signatures, which are valid for other bodies too, and so must be masked in
/// case a recorded response repeats them. The worker has masked only those whose location was known
/// when it recorded the response.
async fn weak_signatures(
    context: &RequestContext,
    db: &Connection,
    detail: &DeliveryDetail,
) -> Result<Secrets, Error> {
    let mut signatures = Secrets::default();
    let attempts = &detail.attempt_history;
    if attempts.iter().all(|attempt| attempt.response.is_none()) {
        return Ok(signatures);
    }

    let delivery = &detail.delivery;
    let stored = events::show(db, &delivery.source, delivery.sequence, WITHOUT_BODY).await?;
    if let Some((event, _body_bytes)) = stored {
        let locations = context.state.schemes.locations(&event.source);
        locations.add_weak_signatures(
            &mut signatures,
            &String::from_utf8_lossy(&event.target),
            &event.headers,
        );
    }
    Ok(signatures)
}

pub(crate) async fn show(context: RequestContext) -> Result<Json<DeliveryDetail>, Error> {
    Ok(Json(find(&context).await?))
}

pub(crate) async fn cancel(context: RequestContext) -> Result<NoContent, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    deliveries::cancel(&db, &context.actor(), &context.id()).await?;
    Ok(NoContent)
}

/// The maximum number of delivery ids in one request.
const MAX_IDS: usize = 1_000;
const RESUME_STANDS_ALONE: &str = "cannot be combined with conditions or `dry_run`";

pub(crate) async fn bulk_retry(
    context: RequestContext,
    Json(input): Json<BulkRetry>,
) -> Result<Json<BulkRetryResult>, Error> {
    check_period(input.from, input.until)?;
    let filter = BulkFilter {
        subscription: input.subscription,
        source: input.source,
        from: input.from.map(Into::into),
        until: input.until.map(Into::into),
        status: input.status,
        cause: failure_group(input.error.as_deref())?,
        ids: input.ids,
        state: input.state,
        operator_sources: None,
    };

    if input.resume && (filter != BulkFilter::default() || input.dry_run) {
        return Err(Error::invalid_field("resume", RESUME_STANDS_ALONE));
    }
    if input.dry_run {
        return Ok(Json(plan_retry(&context, &filter).await?));
    }
    if filter == BulkFilter::default() && !input.all && !input.resume {
        return Err(Error::invalid(
            "no filter given: add one, or set `all` to retry all failures",
        ));
    }

    let request = BulkRequest::new(&context, "retry", input.action_id, input.resume)?;
    let summary = retry_matching(&context, &filter, &request).await?;
    Ok(Json(BulkRetryResult {
        remaining: input.action_id.map(|_| summary.remaining),
        ..retry_result(&context, &filter, summary).await?
    }))
}

/// Checks a filter, and limits it to the deliveries that the caller may change.
fn callers_filter(context: &RequestContext, filter: &BulkFilter) -> Result<BulkFilter, Error> {
    ensure_undelivered(filter.state)?;
    if filter.ids.as_ref().is_some_and(|ids| ids.len() > MAX_IDS) {
        return Err(Error::invalid(format!("ids: at most {MAX_IDS}")));
    }

    Ok(BulkFilter {
        operator_sources: operator_sources(context),
        ..filter.clone()
    })
}

/// Counts the matching deliveries that the caller may retry.
pub(crate) async fn plan_retry(
    context: &RequestContext,
    filter: &BulkFilter,
) -> Result<BulkRetryResult, Error> {
    let callers_filter = callers_filter(context, filter)?;
    let summary = bulk_retry::plan(&*context.connection().await?, &callers_filter).await?;

    Ok(BulkRetryResult {
        dry_run: true,
        ..retry_result(context, filter, summary).await?
    })
}

/// Starts or continues a retry of the matching deliveries that the caller may change.
pub(crate) async fn retry_matching(
    context: &RequestContext,
    filter: &BulkFilter,
    request: &BulkRequest,
) -> Result<RetrySummary, Error> {
    let filter = callers_filter(context, filter)?;
    let actor = context.actor();
    let db = context.connection().await?;

    if request.may_start {
        bulk_retry::start(&db, &actor, &request.key, &filter, STEP_SIZE).await?;
    }
    Ok(bulk_retry::advance(&db, &actor, &request.key, request.deadline).await?)
}

async fn retry_result(
    context: &RequestContext,
    filter: &BulkFilter,
    summary: RetrySummary,
) -> Result<BulkRetryResult, Error> {
    let in_flight = if summary.count == 0 && filter.ids.is_none() {
        open_requests(context, filter).await?
    } else {
        0
    };

    Ok(BulkRetryResult {
        in_flight,
        count: summary.count,
        batches: summary.queued,
        pending: summary.pending,
        failed: summary.count - summary.pending,
        replaced: summary.replaced,
        excluded: summary.excluded,
        unchecked: summary.unchecked,
        resend_warning: summary.resend_warning,
        oldest: summary.oldest.map(Timestamp),
        newest: summary.newest.map(Timestamp),
        dry_run: false,
        remaining: None,
    })
}

/// How many requests are in flight to the subscription that the filter names. 0 if the filter names
/// no subscription, because counting would then have to read all of them.
async fn open_requests(context: &RequestContext, filter: &BulkFilter) -> Result<i64, Error> {
    let Some(id) = &filter.subscription else {
        return Ok(0);
    };

    let selected = visible(context, filter.source.as_deref()).await?;
    if !selected.iter().any(|one| one.id == *id) {
        return Ok(0);
    }

    let db = context.connection().await?;
    Ok(store::status::open_requests(&db, id).await?)
}

/// The sources to which an operator's bulk retry is limited. `None` for an administrator.
pub(crate) fn operator_sources(context: &RequestContext) -> Option<Vec<String>> {
    if context.caller.is_admin() {
        return None;
    }

    match context.caller.visible_sources() {
        VisibleSources::Only(sources) => Some(sources),
        VisibleSources::All => Some(context.state.source_names()),
    }
}

/// Fails if the filter selects deliveries that can be neither retried nor cancelled.
fn ensure_undelivered(state: Option<StateFilter>) -> Result<(), Error> {
    if state.is_some_and(|state| !StateFilter::UNDELIVERED.contains(&state)) {
        return Err(Error::invalid(
            "state: must be waiting, retrying, pending, failed or failures",
        ));
    }
    Ok(())
}

/// The states of the deliveries that a bulk cancellation takes. The default is `pending`.
pub(crate) fn states_to_cancel(state: Option<StateFilter>) -> Result<Vec<DeliveryState>, Error> {
    ensure_undelivered(state)?;

    let mut states = state.unwrap_or(StateFilter::Pending).states().to_vec();
    states.retain(|state| *state != DeliveryState::Processing);
    Ok(states)
}

pub(crate) async fn bulk_cancel(
    context: RequestContext,
    Json(input): Json<BulkCancel>,
) -> Result<Json<BulkCancelResult>, Error> {
    let has_period = input.from.is_some() || input.until.is_some();
    let has_condition = has_period || input.state.is_some() || input.include_failed;
    if input.resume && (has_condition || input.dry_run) {
        return Err(Error::invalid_field("resume", RESUME_STANDS_ALONE));
    }

    let request = BulkRequest::new(&context, "cancel", input.action_id, input.resume)?;
    let actor = context.actor();
    let db = context.connection().await?;

    if request.may_start {
        let selection = cancel_selection(&context, &db, &input).await?;
        if input.dry_run {
            return Ok(Json(BulkCancelResult {
                cancelled: bulk_cancel::plan(&db, &selection).await?.count,
                dry_run: true,
                remaining: None,
            }));
        }
        bulk_cancel::start(&db, &actor, &request.key, &selection, STEP_SIZE).await?;
    }

    let summary = bulk_cancel::advance(&db, &actor, &request.key, request.deadline).await?;
    Ok(Json(BulkCancelResult {
        cancelled: summary.cancelled,
        dry_run: false,
        remaining: input.action_id.map(|_| summary.remaining),
    }))
}

async fn cancel_selection(
    context: &RequestContext,
    db: &Connection,
    input: &BulkCancel,
) -> Result<CancelSelection, Error> {
    let mut states = states_to_cancel(input.state)?;
    if input.state.is_some() && input.include_failed {
        return Err(Error::invalid(
            "state: cannot be combined with include_failed",
        ));
    }
    if input.include_failed {
        states.push(DeliveryState::Failed);
    }
    if input.subscription.is_empty() {
        return Err(Error::invalid("subscription: is required"));
    }

    let subscription = crate::push::subscriptions::show(db, &input.subscription).await?;
    let visible = context.caller.visible_sources();
    if !visible.covers(&subscription.source) {
        return Err(Error::NotFound("subscription"));
    }

    check_period(input.from, input.until)?;
    let mut selection = CancelSelection {
        subscriptions: Vec::new(),
        states,
        from: input.from.map(Into::into),
        until: input.until.map(Into::into),
        retrying: input.state.and_then(StateFilter::retrying),
    };
    let with_backlog = takes_backlog(context, &selection, &subscription)?;
    selection.subscriptions.push(SelectedSubscription {
        id: subscription.id.clone(),
        source: rights::only_source(&context.caller, &subscription).map(str::to_owned),
        with_backlog,
    });
    Ok(selection)
}

/// Whether a cancellation also skips a subscription's backlog: the events that have no delivery
/// yet. One with a period, or for deliveries that have failed or are retrying, does not.
pub(crate) fn takes_backlog(
    context: &RequestContext,
    selection: &CancelSelection,
    subscription: &Subscription,
) -> Result<bool, Error> {
    let has_period = selection.from.is_some() || selection.until.is_some();
    let takes_untried =
        selection.states.contains(&DeliveryState::Pending) && selection.retrying != Some(true);
    if has_period || !takes_untried {
        return Ok(false);
    }

    let is_admin = context.caller.is_admin();
    if !is_admin && subscription.behind != 0 {
        return Err(Error::Forbidden(rights::SKIP_BACKLOG_NEEDS_ADMIN));
    }
    Ok(is_admin)
}

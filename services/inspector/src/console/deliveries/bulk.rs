//! Retries and cancels many deliveries: the ticked ones, or all that match a filter.

use super::retried::outcome_path;
use crate::console::parts::group_name::NamedGroup;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, encode};
use crate::push::api::deliveries::{
    BulkMode, cancel_backlog, cancel_in_state, retry_matching, run_retry, states_to_cancel,
};
use crate::push::api::subscriptions::visible;
use crate::push::cause::{ErrorKeys, FailureGroup};
use crate::push::deliveries::{self, BulkFilter};
use crate::push::store::deliveries::CancelScope;
use crate::push::{OperatorError, rights, store};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::{count, date_time, time_ago};
use hooks_core::Timestamp;
use hooks_core::db::Connection;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::push::{BulkCancel, StateFilter, StateWord, Subscription};
use hooks_inspector_api::quantity;
use hooks_inspector_api::store::audit::Actor;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use time::OffsetDateTime;

/// The maximum number of deliveries that can be ticked for one request.
const MAX_SELECTED: usize = 500;

/// The query parameter that makes a cancellation use [`cancel_undelivered`].
const UNDELIVERED: &str = "undelivered";

fn selected_ids(form: &Pairs) -> Result<Vec<DeliveryId>, Error> {
    let ids: Vec<DeliveryId> = form.all("id").map(DeliveryId::from).collect();

    if ids.is_empty() {
        return Err(Error::invalid("select at least one delivery"));
    }
    if ids.len() > MAX_SELECTED {
        return Err(Error::invalid(format!(
            "select at most {MAX_SELECTED} deliveries"
        )));
    }
    // PostgreSQL rejects text with NUL.
    if ids.iter().any(|id| id.contains('\0')) {
        return Err(Error::NotFound("delivery"));
    }
    Ok(ids)
}

/// Parses which deliveries an action is for. It takes the same parameters as the list, so that the
/// action affects the deliveries that the tab lists.
fn parse_filter(query: &Pairs) -> Result<BulkFilter, Error> {
    let address = ListAddress::of(query);

    // Bulk actions can't apply these filters, and ignoring them would affect more deliveries than
    // the list has shown.
    let unsupported = [Param::Search, Param::Type];
    if let Some(param) = unsupported.into_iter().find(|param| address.has(*param)) {
        let name = param.name();
        return Err(Error::invalid(format!(
            "deliveries cannot be selected by a search or a type (`{name}`); tick them in the list"
        )));
    }

    let subscription = address.text(Param::Subscription)?;
    let cause: Option<FailureGroup> = address.value(Param::Cause)?;
    let has_keys = cause
        .as_ref()
        .is_some_and(|group| group.keys != ErrorKeys::All);
    // Without a subscription, the preview has no example with which to describe the error.
    if has_keys && subscription.is_none() {
        return Err(Error::invalid(
            "cause: a group of errors requires a subscription",
        ));
    }

    Ok(BulkFilter {
        subscription: subscription.map(Into::into),
        source: address.text(Param::Source)?,
        from: address.period_start()?,
        until: address.period_end()?,
        status: query
            .number("status", 100, 999)?
            .map(|status| status as i32),
        cause,
        ids: None,
        operator_sources: None,
        state: address.value(Param::Tab)?,
    })
}

/// Reads which deliveries a retry is for: the ticked ones, or else all that match.
fn parse_retry(query: &Pairs) -> Result<BulkFilter, Error> {
    if !query.has("id") {
        return parse_filter(query);
    }

    Ok(BulkFilter {
        ids: Some(selected_ids(query)?),
        ..BulkFilter::default()
    })
}

/// The address of the list that shows the deliveries which the action is for.
fn list_address(query: &Pairs) -> ListAddress {
    let address = ListAddress::filters_of(query);
    let tab = match address.value(Param::Tab) {
        Ok(Some(StateFilter::Waiting | StateFilter::Pending)) => Tab::Waiting,
        _ if query.flag(UNDELIVERED) => Tab::Waiting,
        _ => Tab::Failures,
    };
    address.with_optional(Param::Tab, tab.value())
}

/// The page on which the action began: the list, whose filters are in the form's URL, or the
/// subscription. `word` and `total` select the success message, as in `done=cancelled&n=5`.
fn path_back(context: &RequestContext, form: &Pairs, word: &str, total: i64) -> String {
    let notice = format!("done={word}&n={total}");
    let began_in_list = ListAddress::of(&context.query).has(Param::Tab);
    match ListAddress::of(form).get(Param::Subscription) {
        Some(id) if !began_in_list => format!("/subscriptions/{}?{notice}", encode(id)),
        _ => format!("{}&{notice}", list_address(&context.query).path()),
    }
}

/// Shows which deliveries a retry would affect.
pub(crate) async fn plan_retry(context: RequestContext) -> Result<Response, Error> {
    let filter = parse_retry(&context.query)?;
    let plan = run_retry(&context, &filter, BulkMode::DryRun).await?;
    let inactive = inactive_subscriptions(&context, &filter).await?;
    let name = subscription_name(&context, &filter).await?;
    let cause = named_cause(&context, &filter).await?;

    let mut facts = cause.map(|cause| cause.facts()).unwrap_or_default();
    if !inactive.is_empty() {
        let text = html! {
            "Nothing is sent to " (inactive.join(", ")) " until you resume it. Given-up deliveries \
             return to its backlog, and the others are left out."
        };
        facts.push(("Not active", html! { strong { (text) } }));
    }
    if let Some(note) = plan.in_flight_note() {
        facts.push(("Being sent", html! { strong { (note) } }));
    }
    if let Some(warning) = plan.filter_warning() {
        facts.push(("Filter", html! { strong { (warning) } }));
    }
    if let Some(warning) = &plan.resend_warning {
        facts.push(("Order", html! { strong { (warning) } }));
    }

    let preview = BulkPreview {
        action: BulkAction::Retry,
        facts,
        given_up: Some(plan.failed),
        count: plan.count,
        oldest: plan.oldest.map(|at| at.0),
        newest: plan.newest.map(|at| at.0),
    };
    Ok(preview.page(&context, &filter, name))
}

/// Redirects to the retry's confirmation page, narrowed to the HTTP status that the user entered.
/// The form uses POST, because GET would put its CSRF token into the URL.
pub(crate) async fn preview_retry(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    Ok(Response::see_other(path_with_status(
        &context,
        form.get("status"),
    )))
}

/// The address of this retry's confirmation page, limited to deliveries whose last response had
/// `status`, or without that limit.
fn path_with_status(context: &RequestContext, status: Option<&str>) -> String {
    with_query(
        BulkAction::Retry.path(),
        context.query.with("status", status),
    )
}

/// The name of the subscription that the filter is limited to.
async fn subscription_name(
    context: &RequestContext,
    filter: &BulkFilter,
) -> Result<Option<String>, Error> {
    let Some(id) = &filter.subscription else {
        return Ok(None);
    };

    let all = visible(context, None).await?;
    let chosen = all.into_iter().find(|one| one.id == *id);
    Ok(chosen.map(|one| one.settings.name))
}

/// The cause that the filter is limited to, with examples of its errors.
async fn named_cause(
    context: &RequestContext,
    filter: &BulkFilter,
) -> Result<Option<NamedGroup>, Error> {
    let Some(group) = filter.cause.clone() else {
        return Ok(None);
    };

    // `subscription_name` also checks access, because it only finds subscriptions that the caller
    // may see.
    let shows_examples =
        group.keys != ErrorKeys::All && subscription_name(context, filter).await?.is_some();

    let db = context.connection().await?;
    let mut rows = Vec::new();
    if shows_examples && let Some(id) = &filter.subscription {
        rows = store::deliveries::failures(&db, id).await?.rows;
    }
    Ok(Some(NamedGroup::read(context, &db, group, &rows).await?))
}

/// The names of the affected subscriptions that have undelivered events, but are not active.
async fn inactive_subscriptions(
    context: &RequestContext,
    filter: &BulkFilter,
) -> Result<Vec<String>, Error> {
    let mut all = visible(context, filter.source.as_deref()).await?;
    all.retain(|one| one.state != SubscriptionState::Active && one.open + one.failed > 0);
    if let Some(ids) = &filter.ids {
        let ticked = store::deliveries::by_ids(&*context.connection().await?, ids).await?;
        all.retain(|one| {
            ticked
                .iter()
                .any(|delivery| delivery.subscription_id == one.id)
        });
    }
    all.retain(|one| filter.subscription.as_ref().is_none_or(|id| *id == one.id));
    Ok(all.into_iter().map(|one| one.settings.name).collect())
}

/// Retries the confirmed deliveries, and redirects to the list that shows the outcome.
pub(crate) async fn retry(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    if !form.flag("all") && !form.has("id") {
        return Err(Error::invalid("select at least one delivery"));
    }
    let summary = retry_matching(&context, &parse_retry(&form)?, BulkMode::Apply).await?;

    // Drop the cause from the list's filters, or it would hide a delivery that fails again for
    // another cause.
    let mut list = ListAddress::filters_of(&context.query).without(&[Param::Cause]);
    if let Some(id) = form.get(Param::Subscription.name()) {
        list = list.with(Param::Subscription, id);
    }

    let path = outcome_path(&list.with_tab(Tab::Failures), &summary);
    Ok(Response::see_other(path))
}

/// The subscriptions whose deliveries the filter matches.
async fn affected_subscriptions(
    context: &RequestContext,
    filter: &BulkFilter,
) -> Result<Vec<Subscription>, Error> {
    if filter.status.is_some() {
        return Err(Error::invalid(
            "status: deliveries cannot be cancelled by their last response",
        ));
    }
    if filter.cause.is_some() {
        return Err(Error::invalid(
            "cause: deliveries cannot be cancelled by their cause",
        ));
    }

    // Start with the subscriptions of all sources, because an event can be replayed to a
    // subscription of another source. The SQL statements filter by the event's source.
    let mut all = visible(context, None).await?;
    if let Some(id) = &filter.subscription {
        all.retain(|subscription| subscription.id == *id);
    }
    all.retain(|subscription| subscription.failed > 0 || subscription.open > 0);
    if let Some(source) = &filter.source
        && !context.caller.is_admin()
    {
        all.retain(|subscription| subscription.source == *source);
    }

    Ok(all)
}

/// The deliveries of a subscription that the filter matches and the caller may cancel.
fn cancel_scope<'a>(
    context: &RequestContext,
    filter: &'a BulkFilter,
    subscription: &'a Subscription,
) -> CancelScope<'a> {
    let allowed_source = rights::only_source(&context.caller, subscription);
    CancelScope {
        subscription_id: &subscription.id,
        source: filter.source.as_deref().or(allowed_source),
        from: filter.from,
        until: filter.until,
        retrying: filter.retrying(),
    }
}

/// Whether a subscription had deliveries in this state when it was read.
fn has_any(subscription: &Subscription, state: DeliveryState) -> bool {
    if state == DeliveryState::Failed {
        subscription.failed > 0
    } else {
        subscription.open > 0
    }
}

/// Cancels the deliveries that the request's parameters select, or only counts them.
async fn cancel_matching(
    context: &RequestContext,
    parameters: &Pairs,
    filter: &BulkFilter,
    mode: BulkMode,
) -> Result<BulkPreview, Error> {
    let states = states_to_cancel(filter.state)?;
    let mut preview = BulkPreview {
        action: BulkAction::Cancel,
        facts: Vec::new(),
        given_up: None,
        count: 0,
        oldest: None,
        newest: None,
    };

    if parameters.flag(UNDELIVERED) {
        preview.count = cancel_undelivered(context, filter, mode).await?;
        return Ok(preview);
    }

    let subscriptions = affected_subscriptions(context, filter).await?;
    let db = context.connection().await?;
    let mut given_up = 0;
    for subscription in &subscriptions {
        let scope = cancel_scope(context, filter, subscription);
        for &state in states.iter().filter(|state| has_any(subscription, **state)) {
            let plan = cancel_in_state(context, &db, scope, state, mode).await?;

            if state == DeliveryState::Failed {
                given_up += plan.count;
            }
            preview.count += plan.count;
            preview.oldest = [preview.oldest, plan.oldest].into_iter().flatten().min();
            preview.newest = preview.newest.max(plan.newest);
        }
    }

    preview.given_up = Some(given_up);
    Ok(preview)
}

/// Shows which deliveries a cancellation would affect.
pub(crate) async fn plan_cancel(context: RequestContext) -> Result<Response, Error> {
    let filter = parse_filter(&context.query)?;
    let name = subscription_name(&context, &filter).await?;
    let preview = cancel_matching(&context, &context.query, &filter, BulkMode::DryRun).await?;
    Ok(preview.page(&context, &filter, name))
}

/// Cancels all deliveries that match the form's filter, or the selected ones.
pub(crate) async fn cancel(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;

    let cancelled = if form.flag("all") {
        let filter = parse_filter(&form)?;
        let result = cancel_matching(&context, &form, &filter, BulkMode::Apply).await?;
        result.count
    } else {
        let db = context.connection().await?;
        cancel_selected(&db, &context.actor(), &selected_ids(&form)?).await?
    };

    if cancelled == 0 {
        return Err(Error::invalid(
            "nothing was cancelled, because no undelivered event matches; reload the list",
        ));
    }

    let path = path_back(&context, &form, "cancelled", cancelled);
    Ok(Response::see_other(path))
}

/// Cancels all undelivered events of a source, wherever they were replayed, or only counts them.
///
/// This is for use after the source's secret has leaked. Any event may then be forged, so it also
/// covers failed deliveries, and events that have no delivery yet.
async fn cancel_undelivered(
    context: &RequestContext,
    filter: &BulkFilter,
    mode: BulkMode,
) -> Result<i64, Error> {
    let has_other_condition = filter.subscription.is_some()
        || filter.state.is_some()
        || filter.status.is_some()
        || filter.cause.is_some();
    if filter.source.is_none() || has_other_condition {
        return Err(Error::invalid(
            "undelivered: give a source, and besides that only a period",
        ));
    }

    // Cancel the backlogs first. Otherwise, a worker could turn them into new deliveries after the
    // pending ones were cancelled.
    let mut count = 0;
    for subscription in visible(context, filter.source.as_deref()).await? {
        let db = context.connection().await?;
        let scope = cancel_scope(context, filter, &subscription);
        count += cancel_backlog(context, &db, &subscription, scope, mode).await?;
    }

    for subscription in affected_subscriptions(context, filter).await? {
        let db = context.connection().await?;
        let scope = cancel_scope(context, filter, &subscription);
        // The failed deliveries come last, because a pending one can fail meanwhile.
        for state in [DeliveryState::Pending, DeliveryState::Failed] {
            let cancelled = cancel_in_state(context, &db, scope, state, mode).await?;
            count += cancelled.count;
        }
    }
    Ok(count)
}

/// Cancels these deliveries, and returns how many of them were still pending or failed.
async fn cancel_selected(db: &Connection, actor: &Actor, ids: &[DeliveryId]) -> Result<i64, Error> {
    let mut selected = store::deliveries::by_ids(db, ids).await?;
    selected.sort_by_key(|delivery| delivery.sequence);

    // Newest first, because cancelling the head of an ordering key lets the next delivery be sent.
    let mut cancelled = 0;
    for delivery in selected.iter().rev() {
        match deliveries::cancel(db, actor, &delivery.id).await {
            Ok(()) => cancelled += 1,
            // The delivery changed after the page was loaded, or the caller may not see it.
            Err(
                OperatorError::NotCancellable { .. }
                | OperatorError::NoDelivery(_)
                | OperatorError::NoSubscription(_),
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(cancelled)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum BulkAction {
    Retry,
    Cancel,
}

impl BulkAction {
    fn verb(self) -> &'static str {
        match self {
            Self::Retry => "Retry",
            Self::Cancel => "Cancel",
        }
    }

    fn consequence(self, count: i64) -> &'static str {
        match (self, count) {
            (Self::Retry, 0) => "None of these deliveries can be retried now.",
            (Self::Cancel, 0) => "No deliveries match this filter.",
            (Self::Retry, 1) => {
                "It is queued now. If it fails again, it starts its retry schedule from the beginning."
            }
            (Self::Retry, _) => {
                "They are queued now. Those that fail again start their retry schedule from the \
                 beginning."
            }
            (Self::Cancel, 1) => "Your receiver will never get this event, unless you replay it.",
            (Self::Cancel, _) => {
                "Your receiver will never get these events, unless you replay them."
            }
        }
    }

    fn path(self) -> &'static str {
        match self {
            Self::Retry => "/deliveries/retry",
            Self::Cancel => "/deliveries/cancel",
        }
    }
}

/// What a bulk action would do.
struct BulkPreview {
    action: BulkAction,
    /// Extra rows for the confirmation's list of facts.
    facts: Vec<(&'static str, Markup)>,
    count: i64,
    /// How many of the `count` deliveries are given up. None if they weren't counted by state.
    given_up: Option<i64>,
    oldest: Option<OffsetDateTime>,
    newest: Option<OffsetDateTime>,
}

impl BulkPreview {
    /// Renders the confirmation page. `name` is the name of the chosen subscription.
    fn page(
        &self,
        context: &RequestContext,
        filter: &BulkFilter,
        name: Option<String>,
    ) -> Response {
        let noun = quantity::noun(self.count, "delivery");
        let number = count(self.count, BulkCancel::MAX_EXACT_COUNT);
        let verb = self.action.verb();
        let button = format!("{verb} {number} {noun}");
        let question = match name {
            _ if self.count == 0 => format!("Nothing to {}", verb.to_lowercase()),
            Some(name) => format!("{button} to {name}?"),
            None => format!("{button}?"),
        };

        let address = ListAddress::filters_of(&context.query);
        let back = match &filter.subscription {
            Some(id) if !address.has(Param::Tab) => format!("/subscriptions/{}", encode(id)),
            _ => list_address(&context.query).path(),
        };

        let confirmation = Confirmation {
            question,
            consequence: html! { (self.action.consequence(self.count)) },
            facts: self.all_facts(context, filter),
            fields: html! { @if self.count > 0 { (self.fields(context, filter)) } },
            // The address of the form names the list to return to.
            action: address.at(self.action.path()),
            back,
            button: (self.count > 0).then_some(button),
            loses_data: self.action == BulkAction::Cancel,
            ..Confirmation::default()
        };
        confirmation.respond(context)
    }

    /// The deliveries by state, such as `44 retrying, 5 given up`.
    fn states_text(&self, filter: &BulkFilter) -> String {
        let Some(given_up) = self.given_up else {
            return "All that are waiting, retrying or given up".to_owned();
        };
        let open_state = match filter.retrying() {
            Some(true) => StateWord::Retrying,
            Some(false) => StateWord::Waiting,
            None if filter.cause.is_some() => StateWord::Retrying,
            None => StateWord::Backlog,
        };

        let mut parts = Vec::new();
        for (total, state) in [
            (self.count - given_up, open_state),
            (given_up, StateWord::GivenUp),
        ] {
            if total > 0 {
                let number = count(total, BulkCancel::MAX_EXACT_COUNT);
                parts.push(format!("{number} {state}"));
            }
        }
        parts.join(", ")
    }

    fn all_facts(
        &self,
        context: &RequestContext,
        filter: &BulkFilter,
    ) -> Vec<(&'static str, Markup)> {
        let mut facts = Vec::new();
        if self.count > 0 {
            facts.push(("Deliveries", html! { (self.states_text(filter)) }));
        }
        if let Some((oldest, newest)) = self.oldest.zip(self.newest) {
            let period = html! {
                @if newest - oldest >= time::Duration::MINUTE { "From " (time_ago(oldest)) " to " }
                (time_ago(newest))
            };
            facts.push(("Received", period));
        }

        if let Some(source) = &filter.source {
            facts.push(("Source", html! { (source) }));
        }
        if let Some(at) = filter.from {
            facts.push(("Received since", date_time(at)));
        }
        if let Some(at) = filter.until {
            facts.push(("Received before", date_time(at)));
        }
        if let Some(status) = filter.status {
            let change = confirm::link(&path_with_status(context, None), "Change", "button small");
            facts.push(("Last response", html! { (status) " " (change) }));
        }

        facts.extend(self.facts.iter().cloned());
        facts
    }

    fn fields(&self, context: &RequestContext, filter: &BulkFilter) -> Markup {
        if let Some(ids) = &filter.ids {
            return html! { @for id in ids { input type="hidden" name="id" value=(id); } };
        }

        let is_retry = self.action == BulkAction::Retry;
        let takes_failures = match filter.state {
            Some(StateFilter::Waiting) => false,
            Some(StateFilter::Pending) | None => is_retry,
            Some(_) => true,
        };
        let is_narrowed =
            filter.subscription.is_some() || filter.cause.is_some() || filter.status.is_some();

        html! {
            input type="hidden" name="all" value="1";
            @if context.query.flag(UNDELIVERED) {
                input type="hidden" name=(UNDELIVERED) value="1";
            }
            (hidden_fields(filter))
            @if is_retry && !is_narrowed { (status_fold(context)) }
            p.hint {
                "Any that " (if takes_failures { "fail" } else { "are added" })
                " before you confirm are included."
                @if filter.retrying() == Some(false) {
                    " Events that a subscription has not reached yet have no delivery, and stay as \
                     they are."
                }
            }
        }
    }
}

/// Renders the filter as hidden inputs. A relative period such as "last hour" becomes a fixed time,
/// so that the action affects the period that was previewed.
fn hidden_fields(filter: &BulkFilter) -> Markup {
    let text = |at: Option<OffsetDateTime>| at.map(|at| Timestamp(at).to_string());
    let all = [
        (
            Param::Subscription.name(),
            filter.subscription.as_ref().map(SubscriptionId::to_string),
        ),
        (Param::Source.name(), filter.source.clone()),
        (
            Param::Tab.name(),
            filter.state.map(|state| state.to_string()),
        ),
        ("status", filter.status.map(|status| status.to_string())),
        (
            Param::Cause.name(),
            filter.cause.as_ref().map(FailureGroup::to_string),
        ),
        (Param::From.name(), text(filter.from)),
        (Param::Until.name(), text(filter.until)),
    ];

    html! { @for (name, value) in all {
        @if let Some(value) = value { input type="hidden" name=(name) value=(value); }
    } }
}

/// A folded field that limits a retry to one HTTP status. Its button is the first in the form, so
/// pressing Enter in the field shows a preview instead of retrying.
fn status_fold(context: &RequestContext) -> Markup {
    html! { details.more {
        summary { "Only with this last response" }
        div.line {
            input.short name="status" aria-label="Last response" inputmode="numeric"
                pattern="[1-9][0-9]{2}" placeholder="e.g. 503" autocomplete="off";
            button.large formaction=(with_query("/deliveries/retry/preview", &context.query)) {
                "Preview"
            }
        }
    } }
}

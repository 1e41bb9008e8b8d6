//! Retries and cancels many deliveries: the ticked ones, or all that match a filter.

use super::retried::outcome_path;
use super::steps;
use crate::console::parts::group_name::NamedGroup;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, encode};
use crate::push::api::bulk::{ACTION_ID, BulkRequest};
use crate::push::api::deliveries::{self, retry_matching, states_to_cancel, takes_backlog};
use crate::push::api::subscriptions::visible;
use crate::push::cause::{ErrorKeys, FailureGroup};
use crate::push::deliveries::CANCELLABLE;
use crate::push::{rights, store};
use crate::ui::confirm::{self, Confirmation};
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::{count, date_time, time_ago};
use hooks_core::Timestamp;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::{BulkCancel, Delivery, StateFilter, StateWord};
use hooks_inspector_api::quantity;
use hooks_inspector_domain::push::bulk_action::STEP_SIZE;
use hooks_inspector_domain::push::bulk_cancel::{
    self, CancelForecast, CancelSelection, SelectedSubscription,
};
use hooks_inspector_domain::push::bulk_retry::BulkFilter;
use hooks_push_api::SubscriptionState;
use maud::{Html, html};
use time::OffsetDateTime;
use uuid::Uuid;

/// The maximum number of deliveries that can be ticked for one request.
const MAX_SELECTED: usize = 500;

/// The query parameter that cancels all undelivered events of a source, wherever they were replayed.
///
/// This is for use after the source's secret has leaked. Any event may then be forged, so it also
/// covers failed deliveries, and events that have no delivery yet.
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

/// Reads which deliveries an action is for: the ticked ones, or else all that match.
fn parse_selection(query: &Pairs) -> Result<BulkFilter, Error> {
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
    let filter = parse_selection(&context.query)?;
    let plan = deliveries::plan_retry(&context, &filter).await?;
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

/// Reads the form of a confirmation, or the form that continues its action.
fn parse_form(
    context: &RequestContext,
    action: BulkAction,
    form: &Pairs,
) -> Result<(BulkRequest, BulkFilter), Error> {
    let request = steps::request(context, action.path(), form)?;
    if request.may_start && !form.flag("all") && !form.has("id") {
        return Err(Error::invalid("select at least one delivery"));
    }
    Ok((request, parse_selection(form)?))
}

/// Retries the confirmed deliveries, and redirects to the list that shows the outcome.
pub(crate) async fn retry(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let (request, filter) = parse_form(&context, BulkAction::Retry, &form)?;
    let summary = retry_matching(&context, &filter, &request).await?;
    if summary.remaining > 0 {
        let (done, left) = (summary.count + summary.replaced, summary.remaining);
        return Ok(steps::unfinished_page(
            &context, &form, "Retrying", done, left,
        ));
    }

    // Drop the cause from the list's filters, or it would hide a delivery that fails again for
    // another cause.
    let mut list = ListAddress::filters_of(&context.query).without(&[Param::Cause]);
    if let Some(id) = form.get(Param::Subscription.name()) {
        list = list.with(Param::Subscription, id);
    }

    let path = outcome_path(&list.with_tab(Tab::Failures), &summary);
    Ok(Response::see_other(path))
}

/// What the caller cancels with a filter. See [`UNDELIVERED`] for `is_undelivered`.
async fn cancel_selection(
    context: &RequestContext,
    filter: &BulkFilter,
    is_undelivered: bool,
) -> Result<CancelSelection, Error> {
    check_cancel_filter(filter, is_undelivered)?;
    let mut selection = CancelSelection {
        subscriptions: Vec::new(),
        states: states_to_cancel(filter.state)?,
        from: filter.from,
        until: filter.until,
        retrying: filter.retrying(),
    };
    if is_undelivered {
        selection.states = CANCELLABLE.to_vec();
    }

    // Look at the subscriptions of all sources, because an event can be replayed to a subscription
    // of another source. The SQL statements filter by the event's source.
    for subscription in visible(context, None).await? {
        let source = filter.source.as_deref();
        let is_of_other_source = source.is_some_and(|source| source != subscription.source);
        let chosen = filter.subscription.as_ref();
        if chosen.is_some_and(|id| *id != subscription.id)
            || is_of_other_source && !context.caller.is_admin()
        {
            continue;
        }

        let with_backlog = is_undelivered
            && !is_of_other_source
            && takes_backlog(context, &selection, &subscription)?;
        if with_backlog || subscription.failed > 0 || subscription.open > 0 {
            let allowed_source = rights::only_source(&context.caller, &subscription);
            selection.subscriptions.push(SelectedSubscription {
                id: subscription.id.clone(),
                source: source.or(allowed_source).map(str::to_owned),
                with_backlog,
            });
        }
    }
    Ok(selection)
}

/// Rejects the conditions that a cancellation cannot apply.
fn check_cancel_filter(filter: &BulkFilter, is_undelivered: bool) -> Result<(), Error> {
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

    let has_other_condition = filter.subscription.is_some() || filter.state.is_some();
    if is_undelivered && (filter.source.is_none() || has_other_condition) {
        return Err(Error::invalid(
            "undelivered: give a source, and besides that only a period",
        ));
    }
    Ok(())
}

/// Those of the ticked deliveries that the caller can cancel now.
async fn cancellable(context: &RequestContext, ids: &[DeliveryId]) -> Result<Vec<Delivery>, Error> {
    let visible_sources = context.caller.visible_sources();
    let mut ticked = store::deliveries::by_ids(&*context.connection().await?, ids).await?;
    ticked.retain(|delivery| {
        CANCELLABLE.contains(&delivery.state)
            && visible_sources.covers(&delivery.source)
            && rights::may_change(&context.caller, delivery)
    });
    Ok(ticked)
}

/// Shows which deliveries a cancellation would affect.
pub(crate) async fn plan_cancel(context: RequestContext) -> Result<Response, Error> {
    let mut filter = parse_selection(&context.query)?;
    let mut name = subscription_name(&context, &filter).await?;
    let is_undelivered = context.query.flag(UNDELIVERED);

    let forecast = if let Some(ids) = &mut filter.ids {
        let ticked = cancellable(&context, ids).await?;
        *ids = ticked.iter().map(|delivery| delivery.id.clone()).collect();
        name = common_subscription_name(&ticked);
        CancelForecast::of(&ticked)
    } else {
        let selection = cancel_selection(&context, &filter, is_undelivered).await?;
        bulk_cancel::plan(&*context.connection().await?, &selection).await?
    };

    let preview = BulkPreview {
        action: BulkAction::Cancel,
        facts: Vec::new(),
        count: forecast.count,
        given_up: (!is_undelivered).then_some(forecast.given_up),
        oldest: forecast.oldest,
        newest: forecast.newest,
    };
    Ok(preview.page(&context, &filter, name))
}

/// The name of the subscription that all these deliveries are for, if there is one.
fn common_subscription_name(deliveries: &[Delivery]) -> Option<String> {
    let name = &deliveries.first()?.subscription_name;
    let is_common = deliveries.iter().all(|one| one.subscription_name == *name);
    is_common.then(|| name.clone())
}

async fn start_cancel(
    context: &RequestContext,
    request: &BulkRequest,
    filter: &BulkFilter,
    is_undelivered: bool,
) -> Result<(), Error> {
    if let Some(ids) = &filter.ids {
        let ticked = cancellable(context, ids).await?;
        let db = context.connection().await?;
        return Ok(bulk_cancel::start_for(&db, &request.key, ticked).await?);
    }

    let selection = cancel_selection(context, filter, is_undelivered).await?;
    let db = context.connection().await?;
    Ok(bulk_cancel::start(&db, &context.actor(), &request.key, &selection, STEP_SIZE).await?)
}

/// Cancels all deliveries that match the form's filter, or the selected ones.
pub(crate) async fn cancel(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let (request, filter) = parse_form(&context, BulkAction::Cancel, &form)?;
    if request.may_start {
        start_cancel(&context, &request, &filter, form.flag(UNDELIVERED)).await?;
    }

    let db = context.connection().await?;
    let actor = context.actor();
    let summary = bulk_cancel::advance(&db, &actor, &request.key, request.deadline).await?;
    if summary.remaining > 0 {
        let (done, left) = (summary.cancelled, summary.remaining);
        return Ok(steps::unfinished_page(
            &context,
            &form,
            "Cancelling",
            done,
            left,
        ));
    }
    if summary.cancelled == 0 {
        return Err(Error::invalid(
            "nothing was cancelled, because no undelivered event matches; reload the list",
        ));
    }

    let path = path_back(&context, &form, "cancelled", summary.cancelled);
    Ok(Response::see_other(path))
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
            (Self::Cancel, 0) => "None of these deliveries can be cancelled now.",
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
    facts: Vec<(&'static str, Html)>,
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
            fields: html! { @if self.count > 0 {
                input type="hidden" name=(ACTION_ID) value=(Uuid::new_v4());
                (self.fields(context, filter))
            } },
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
    ) -> Vec<(&'static str, Html)> {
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

    fn fields(&self, context: &RequestContext, filter: &BulkFilter) -> Html {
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
fn hidden_fields(filter: &BulkFilter) -> Html {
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
fn status_fold(context: &RequestContext) -> Html {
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

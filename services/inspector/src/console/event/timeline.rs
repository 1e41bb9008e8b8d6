//! The timeline on an event's page: its arrival, its attempts and replays, and what is planned.
//!
//! Most items come from the *history* of a delivery, whose entries are attempts and unsent
//! failures. Successive entries with the same result are grouped into one item.

use super::detail_data::EventData;
use super::forward_results::VisibleResult;
use super::forwarder;
use crate::audit::store::entries::AuditRow;
use crate::console::parts::outcome::{
    full_text, offer_to_record_responses, replaced_by, response_preview, response_text,
    short_response,
};
use crate::http::RequestContext;
use crate::push::failure_groups::text_of;
use crate::sources::forwarders::short_outcome;
use crate::ui::icons::styled_icon;
use crate::ui::wording::{counted, signature, status_text};
use crate::ui::wording::{
    date_time, duration, short_time, time_ago, to_the_second, took, without_scheme,
};
use hooks_core::Timestamp;
use hooks_core::event::delivery::DeliveryState;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::{Attempt, DeliveryDetail, HistoryEntry, redirect_error};
use hooks_inspector_api::sources::Listener;
use hooks_push_api::Outcome;
use maud::{Html, html};
use time::OffsetDateTime;

/// The maximum number of past items that are shown at first. Earlier items are collapsed.
const MAX_RECENT_ITEMS: usize = 20;

/// Something that happened, or is planned.
#[derive(Debug)]
struct TimelineItem {
    /// When it happened or is planned. None for a listener's item, because hooks doesn't record
    /// when a listener gets an event.
    at: Option<OffsetDateTime>,
    /// The name and the CSS class of its icon.
    icon: (&'static str, &'static str),
    name: String,
    /// Details that only the full timeline shows.
    note: Html,
    result: Option<RequestResult>,
}

/// The result of one history entry, or of a group of entries that ended alike.
#[derive(Debug)]
struct RequestResult {
    /// A status code, or a word such as `timeout`.
    status: String,
    is_success: bool,
    /// The duration of a single attempt, such as `120 ms`, or the size of a group, such as `× 5`.
    duration_or_count: String,
    /// The request and the response.
    exchange: Html,
}

impl TimelineItem {
    fn new(at: Option<OffsetDateTime>, icon: &'static str, name: &str, note: Html) -> Self {
        Self {
            at,
            icon: (icon, "quiet"),
            name: name.to_owned(),
            note,
            result: None,
        }
    }

    fn status(&self) -> Html {
        html! { @if let Some(result) = &self.result {
            " " span.status.end.bad[!result.is_success] { (result.status) }
        } }
    }

    fn full(&self) -> Html {
        let words = html! { b { (self.name) } " " span.quiet { (self.note) } };

        html! { @match &self.result {
            Some(result) => details.fold {
                summary {
                    span.cut { (words) } (self.status()) " " span.took { (result.duration_or_count) }
                    (styled_icon("right", "small turn"))
                }
                (result.exchange)
            },
            None => p { (words) },
        } }
    }
}

/// The items from the arrival of an event to what is planned for it.
#[derive(Debug)]
pub struct Timeline {
    received_at: OffsetDateTime,
    arrival: TimelineItem,
    /// What has happened since the arrival, oldest first.
    past: Vec<TimelineItem>,
    /// Planned attempts, and how far each listener has got.
    upcoming: Vec<TimelineItem>,
}

impl Timeline {
    /// The timeline of deliveries whose event cannot be read.
    pub fn of_deliveries(received_at: OffsetDateTime, deliveries: &[DeliveryDetail]) -> Self {
        Self::new(received_at, deliveries, &[], Vec::new())
    }

    pub fn of_event(data: &EventData) -> Self {
        let event = &data.event;
        let actions = data.actions.iter().filter_map(operator_item);
        let duplicates = data.duplicates.latest.iter();
        let duplicates = duplicates
            .map(|at| TimelineItem::new(Some(at.0), "inbox", "Duplicate received", html! {}));
        let forward_results = data.forward_results.results.iter().map(forward_result_item);
        let other_items = actions.chain(duplicates).chain(forward_results).collect();

        let mut timeline = Self::new(
            event.received_at,
            &data.deliveries,
            &data.actions,
            other_items,
        );
        timeline.arrival.note =
            html! { @if let Some(address) = event.remote_addr { "from " (address) } };
        for listener in data.targeted_listeners() {
            timeline
                .upcoming
                .push(listener_item(listener, event.sequence));
        }
        timeline
    }

    fn new(
        received_at: OffsetDateTime,
        deliveries: &[DeliveryDetail],
        actions: &[AuditRow],
        other_items: Vec<TimelineItem>,
    ) -> Self {
        let mut past: Vec<TimelineItem> = deliveries
            .iter()
            .flat_map(|detail| delivery_items(detail, actions))
            .collect();
        past.extend(other_items);
        past.sort_by_key(|item| item.at);

        Self {
            received_at,
            arrival: TimelineItem::new(Some(received_at), "inbox", "Received", html! {}),
            past,
            upcoming: deliveries.iter().filter_map(next_attempt).collect(),
        }
    }

    /// Renders all items. Each attempt opens to its request and response.
    pub fn full(&self) -> Html {
        self.render(&TimelineItem::full)
    }

    /// Renders only names and results, each as a link to the full timeline at `path`.
    pub fn brief(&self, path: &str) -> Html {
        self.render(&|item| html! { a.line href=(path) { b.cut { (item.name) } (item.status()) } })
    }

    fn render(&self, describe: &dyn Fn(&TimelineItem) -> Html) -> Html {
        let row = |item: &TimelineItem, time: Html| {
            let (icon, class) = item.icon;
            html! { li { (time) (styled_icon(icon, class)) (describe(item)) } }
        };
        let past_row = |item: &TimelineItem| row(item, time_since(self.received_at, item.at));
        let (folded, recent) = self
            .past
            .split_at(self.past.len().saturating_sub(MAX_RECENT_ITEMS));

        html! { ol.timeline {
            (row(&self.arrival, short_time(self.received_at)))
            @if !folded.is_empty() { li.earlier { details {
                summary { (counted(folded.len() as i64, "earlier step")) }
                ol.timeline { @for item in folded { (past_row(item)) } }
            } } }
            @for item in recent { (past_row(item)) }
            @for item in &self.upcoming {
                (row(item, item.at.map_or_else(|| html! { span {} }, time_ago)))
            }
        } }
    }
}

fn time_since(received: OffsetDateTime, at: Option<OffsetDateTime>) -> Html {
    let at = at.unwrap_or(received);
    html! { time datetime=(Timestamp(at)) title={ (to_the_second(at)) " UTC" } {
        "+" (duration((at - received).as_seconds_f64()))
    } }
}

fn listener_item(listener: &Listener, sequence: i64) -> TimelineItem {
    let name = forwarder::listener_name(listener);
    if listener.cursor >= sequence {
        let words = format!("Sent to {}", name.unwrap_or("a listener"));
        return TimelineItem::new(None, "laptop", &words, html! {});
    }

    let note = html! { "is " (counted(listener.events_until(sequence), "event")) " behind" };
    TimelineItem::new(None, "clock", name.unwrap_or("A listener"), note)
}

/// The item for a result that a forwarder has reported.
fn forward_result_item(result: &VisibleResult) -> TimelineItem {
    let reported = &result.reported;
    let is_success = reported.is_success();

    let exchange = html! { dl.exchange {
        div {
            dt { "Sent to" }
            dd { pre { (reported.target) } @if reported.is_signed { small { "With a new signature" } } }
        }
        div {
            dt { "Response" }
            dd {
                (forwarder::outcome_text(reported))
                @if let Some(text) = &reported.response {
                    @let preview = response_preview(reported.status, text);
                    pre { (preview) } (full_text(text, &preview))
                }
            }
        }
        div {
            dt { "Reported" }
            dd { (date_time(reported.reported_at)) ", with the token “" (reported.token_name) "”" }
        }
    } };

    TimelineItem {
        at: Some(reported.reported_at),
        icon: ("laptop", if is_success { "good" } else { "bad" }),
        name: result.name.clone(),
        note: html! { (without_scheme(&reported.target)) @if reported.is_replay { " · sent again" } },
        result: Some(RequestResult {
            status: short_outcome(reported.status, reported.error.as_deref()),
            is_success,
            duration_or_count: took(reported.duration_ms),
            exchange,
        }),
    }
}

/// When an attempt began, or when an unsent failure happened.
fn time_of(entry: &HistoryEntry<'_>) -> OffsetDateTime {
    match entry {
        HistoryEntry::Sent(attempt) => attempt.started_at.0,
        HistoryEntry::Unsent(unsent) => unsent.at.0,
    }
}

/// Whether two entries ended alike, so that they can share an item.
fn same_result(a: &HistoryEntry<'_>, b: &HistoryEntry<'_>) -> bool {
    match (a, b) {
        (HistoryEntry::Sent(a), HistoryEntry::Sent(b)) => {
            a.outcome == b.outcome
                && a.status == b.status
                && a.error == b.error
                && a.response == b.response
                && a.late == b.late
                && a.signature == b.signature
                && a.url == b.url
        }
        (HistoryEntry::Unsent(a), HistoryEntry::Unsent(b)) => a.reason == b.reason,
        _ => false,
    }
}

/// The items for a delivery's history, and for its end if it did not succeed.
fn delivery_items(detail: &DeliveryDetail, actions: &[AuditRow]) -> Vec<TimelineItem> {
    let delivery = &detail.delivery;

    // Successive entries with the same result are one item, unless an operator acted in between.
    let history = detail.history();
    let groups = history.chunk_by(|(_, earlier), (_, later)| {
        let between = time_of(earlier)..time_of(later);
        let has_action = actions
            .iter()
            .any(|row| row.subject == delivery.id.as_str() && between.contains(&row.at));
        let has_same_reason = resend_reason(detail, earlier) == resend_reason(detail, later);
        same_result(earlier, later) && has_same_reason && !has_action
    });
    let mut items: Vec<TimelineItem> = groups.map(|group| group_item(detail, group)).collect();

    let name = &delivery.subscription_name;
    let (end, note) = match (delivery.state, delivery.replaced_by) {
        (DeliveryState::Failed, _) => ("Gave up", html! { "on " (name) }),
        (DeliveryState::Cancelled, Some(sequence)) => (
            "Not sent",
            html! { (replaced_by(&delivery.source, sequence)) " for " (name) },
        ),
        (DeliveryState::Cancelled, _) if delivery.delivered_before_cancel => {
            ("Replay cancelled", html! { "for " (name) })
        }
        (DeliveryState::Cancelled, _) => ("Cancelled", html! { "for " (name) }),
        (DeliveryState::Pending | DeliveryState::Processing | DeliveryState::Delivered, _) => {
            return items;
        }
    };
    if let Some(at) = delivery.completed_at {
        items.push(TimelineItem::new(Some(at.0), "idle", end, note));
    }
    items
}

/// Why a request was sent again, as opposed to being part of the ordinary delivery.
#[derive(PartialEq)]
enum ResendReason {
    Replay,
    /// If earlier attempts had failed, the stored data can't tell a replay from a manual retry.
    ReplayOrRetry,
}

/// Derives why an entry was sent again from the delivery's history, because attempts don't store
/// that.
fn resend_reason(detail: &DeliveryDetail, entry: &HistoryEntry<'_>) -> Option<ResendReason> {
    let delivery = &detail.delivery;
    if !delivery.replayed {
        return None;
    }

    let follows_success = detail.attempt_history.iter().any(|attempt| {
        attempt.outcome == Outcome::Succeeded
            && !attempt.late
            && attempt.started_at.0 < time_of(entry)
    });
    if follows_success {
        return Some(ResendReason::Replay);
    }

    let HistoryEntry::Sent(attempt) = entry else {
        return None;
    };
    let earlier_attempts = delivery.attempts - delivery.cycle_attempts;
    if attempt.number <= earlier_attempts {
        None
    } else if earlier_attempts == 0 && delivery.unsent_total == 0 {
        Some(ResendReason::Replay)
    } else {
        Some(ResendReason::ReplayOrRetry)
    }
}

/// The item for a group of numbered entries that ended alike, at the time of the first.
fn group_item(detail: &DeliveryDetail, group: &[(i32, HistoryEntry<'_>)]) -> TimelineItem {
    let (number, first) = &group[0];

    let mut notes = Vec::new();
    if let HistoryEntry::Sent(attempt) = first {
        notes.extend(host(&attempt.url));
        notes.extend(attempt.late.then(|| "late".to_owned()));
    }
    match resend_reason(detail, first) {
        Some(ResendReason::Replay) => notes.push("replay".to_owned()),
        Some(ResendReason::ReplayOrRetry) => notes.push("sent again".to_owned()),
        None if *number > 1 && group.len() == 1 => notes.push(format!("attempt {number}")),
        None => {}
    }

    let mut result = match first {
        HistoryEntry::Sent(attempt) => RequestResult {
            status: short_response(
                attempt.status,
                Some(attempt.outcome.into()),
                attempt.error_kind,
            )
            .unwrap_or_default(),
            is_success: attempt.outcome == Outcome::Succeeded,
            duration_or_count: took(attempt.duration_ms),
            exchange: exchange(group, attempt_details(attempt)),
        },
        HistoryEntry::Unsent(unsent) => RequestResult {
            status: "not sent".to_owned(),
            is_success: false,
            duration_or_count: String::new(),
            exchange: exchange(
                group,
                html! { div { dt { "Reason" } dd { (unsent.reason) } } },
            ),
        },
    };
    if group.len() > 1 {
        result.duration_or_count = format!("× {}", group.len());
    }

    TimelineItem {
        at: Some(time_of(first)),
        icon: if result.is_success {
            ("ok", "good")
        } else {
            ("failed", "bad")
        },
        name: detail.delivery.subscription_name.clone(),
        note: html! { (notes.join(" · ")) },
        result: Some(result),
    }
}

fn host(url: &str) -> Option<String> {
    Some(url::Url::parse(url).ok()?.host_str()?.to_owned())
}

/// The details that the entries of a group share, and the time of each entry.
fn exchange(group: &[(i32, HistoryEntry<'_>)], details: Html) -> Html {
    html! { dl.exchange {
        (details)
        div {
            dt { @if group.len() > 1 { "Attempts" } @else { "Attempt" } }
            dd { @for (number, entry) in group { div {
                (number) ". " (date_time(time_of(entry)))
                @if let HistoryEntry::Sent(attempt) = entry { ", " (took(attempt.duration_ms)) }
            } } }
        }
    } }
}

fn attempt_details(attempt: &Attempt) -> Html {
    let outcome = response_text(None, Some(attempt.outcome.into()), attempt.error_kind);

    html! {
        div {
            dt { "Sent to" }
            dd {
                pre { (attempt.url) }
                @if let Some(renewal) = attempt.signature { small { (signature(renewal)) } }
            }
        }
        div {
            dt { "Response" }
            dd {
                @match attempt.status {
                    Some(code) => (status_text(code)),
                    None => { "It " (outcome.unwrap_or_default()) "." },
                }
                @if attempt.late { " (late, because another worker had taken over)" }
                @if let Some(error) = redirect_error(attempt.status, attempt.error.as_deref()) { p { (error) } }
                @if let Some(text) = text_of(attempt) {
                    @let preview = response_preview(attempt.status, text);
                    pre { (preview) } (full_text(text, &preview))
                }
            }
        }
    }
}

/// The item for a replay to listeners in the audit log. None for other actions.
fn operator_item(row: &AuditRow) -> Option<TimelineItem> {
    if row.action != AuditAction::EventReplayToListeners.as_str() {
        return None;
    }

    let details = row.details.as_ref();
    let is_for_forwarder = details.is_some_and(|details| details["own_forwarder"] == true);
    let recipient = if is_for_forwarder {
        "a laptop"
    } else {
        "listeners"
    };
    let note = html! { "to " (recipient) " by " (row.actor) };
    Some(TimelineItem::new(Some(row.at), "retry", "Replayed", note))
}

/// The next attempt, if its time is known.
fn next_attempt(detail: &DeliveryDetail) -> Option<TimelineItem> {
    let delivery = &detail.delivery;
    let note = html! { (delivery.subscription_name) ", attempt " (delivery.history_length() + 1) };
    Some(TimelineItem::new(
        Some(detail.planned_at?.0),
        "clock",
        "Planned",
        note,
    ))
}

/// Offers to turn on the recording of responses, if an error response was not recorded.
pub fn recording_offer(context: &RequestContext, data: &EventData) -> Html {
    let Some(detail) = data
        .deliveries
        .iter()
        .find(|detail| detail.lacks_response())
    else {
        return html! {};
    };

    data.subscriptions
        .iter()
        .find(|subscription| subscription.id == detail.delivery.subscription_id)
        .map(|subscription| offer_to_record_responses(context, subscription))
        .unwrap_or_default()
}

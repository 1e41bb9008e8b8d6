//! A subscription's *balance*, which says what has become of every event of a period, and the events
//! behind each of its numbers. Counting can take seconds, so `balance.js` loads the balance into the
//! subscription's page afterwards.

use crate::events::EventFilter;
use crate::events::api::{cursor_key, parse_cursor_key};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, paging};
use crate::push::api::subscriptions::find;
use crate::report::Scope;
use crate::report::listing::{Listing, ListingPage};
use crate::report::totals::Count;
use crate::ui::icons::icon;
use crate::ui::layout::detail;
use crate::ui::links::{event_path, with_query};
use crate::ui::wording::{date_time, grouped, short_time};
use crate::ui::{fields, period, task};
use hooks_core::Timestamp;
use hooks_core::timing::timestamp::check_period;
use hooks_input::moment::Zone;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::push::Subscription;
use hooks_inspector_api::quantity::duration;
use hooks_inspector_api::report::{Balance, EventOutcome, Report, ReportedEvent};
use hooks_inspector_api::shell::name_or_id;
use hooks_subscribe_api::Order;
use maud::{Html, html};
use std::ops::Range;
use std::time::Duration;
use time::OffsetDateTime;

/// How long a page counts. If the period has more events, the balance covers only its newest part.
const COUNT_TIME: Duration = Duration::from_secs(5);
const PAGE_ROWS: usize = 100;
/// The value of the parameter `outcome` that lists every event.
const ALL: &str = "all";

/// The place of the balance on the subscription's page.
pub(super) fn placeholder(subscription: &Subscription, period: Period) -> Html {
    let path = format!("/subscriptions/{}/balance?span={period}", subscription.id);
    html! { section.balance.card id="balance" aria-label="Balance" {
        footer { a data-balance href=(path) { "What has become of each event?" } }
    } }
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let requested = requested_period(&context)?;
    let outcomes = chosen_outcomes(&context)?;

    let scope = read_scope(&context, &subscription, &requested).await?;
    let count = Count::new(scope, Vec::new(), Zone::UTC);
    let report = count.finish_within(COUNT_TIME).await?;
    let card = BalanceCard::new(&subscription, &report, requested, outcomes.as_deref())?;

    let mut events = Html::default();
    if let Some(outcomes) = outcomes.clone() {
        let scope = read_scope(&context, &subscription, &card.counted).await?;
        let listing = Listing::new(scope, Order::NewestFirst, outcomes);
        let below = parse_cursor_key(paging::decode(context.query.get("cursor"))?)?;
        events = event_table(&context, &listing.page(below, PAGE_ROWS).await?);
    }

    let content = html! {
        p.quiet {
            "The events of " (subscription.source) " from " (date_time(card.counted.start))
            " until " (date_time(card.counted.end)) "."
        }
        (card.render())
        (events)
        (command_for_fields(&subscription, &card.requested))
    };
    let name = &subscription.settings.name;
    let path = format!("/subscriptions/{}", subscription.id);
    Ok(detail(&context, (name, &path), "Balance", content))
}

/// The period between `from` and `until`, or else the one that the subscription's page has chosen.
fn requested_period(context: &RequestContext) -> Result<Range<OffsetDateTime>, Error> {
    let until = context.query.timestamp("until")?;
    let until = until.unwrap_or_else(OffsetDateTime::now_utc);
    let length = period::length(period::chosen(context, Period::Day));
    let from = context.query.timestamp("from")?.unwrap_or(until - length);

    check_period(Some(Timestamp(from)), Some(Timestamp(until)))?;
    Ok(from..until)
}

/// The outcomes whose events are listed, where none means all. None if no events are listed.
fn chosen_outcomes(context: &RequestContext) -> Result<Option<Vec<EventOutcome>>, Error> {
    if context.query.get("outcome") == Some(ALL) {
        return Ok(Some(Vec::new()));
    }
    Ok(context.query.value("outcome")?.map(|outcome| vec![outcome]))
}

async fn read_scope(
    context: &RequestContext,
    subscription: &Subscription,
    period: &Range<OffsetDateTime>,
) -> Result<Scope, Error> {
    let filter = EventFilter {
        subscription: Some(subscription.id.clone()),
        from: Some(period.start),
        until: Some(period.end),
        ..EventFilter::default()
    };
    Scope::of_request(context, filter).await
}

struct BalanceCard<'a> {
    subscription: &'a Subscription,
    balance: &'a Balance,
    deleted_before: Option<Timestamp>,
    requested: Range<OffsetDateTime>,
    /// The end of the requested period, or all of it.
    counted: Range<OffsetDateTime>,
    /// The outcomes whose events are listed below the card.
    chosen: Option<&'a [EventOutcome]>,
}

impl<'a> BalanceCard<'a> {
    fn new(
        subscription: &'a Subscription,
        report: &'a Report,
        requested: Range<OffsetDateTime>,
        chosen: Option<&'a [EventOutcome]>,
    ) -> Result<Self, Error> {
        let (source, counted) = report.subscriptions().next().ok_or(Error::Internal)?;
        let from = report.from.map_or(requested.start, Into::into);

        Ok(Self {
            subscription,
            balance: &counted.total,
            deleted_before: source.deleted_before,
            counted: from..requested.end,
            requested,
            chosen,
        })
    }

    fn render(&self) -> Html {
        let balance = self.balance;
        let is_shown = |outcome: &EventOutcome| outcome.is_usual() || balance.count(*outcome) > 0;
        let delays = balance.delay_p50_seconds.zip(balance.delay_p95_seconds);

        html! { section.balance.card id="balance" aria-label="Balance" {
            div.numbers {
                (self.number("Received", balance.received, &[]))
                @for outcome in EventOutcome::ALL.into_iter().filter(is_shown) {
                    (self.number(outcome.title(), balance.count(outcome), &[outcome]))
                }
            }
            footer {
                div {
                    @if let Some((median, most)) = delays { p {
                        "Half of the events that arrived took up to " (delay(median))
                        ", and 95 % up to " (delay(most)) "."
                    } }
                    (self.limits())
                }
                a.button.small data-zone href=(self.csv_path()) { (icon("download")) "Download CSV" }
            }
        } }
    }

    /// Renders a number as the link to its events.
    fn number(&self, title: &str, count: i64, outcomes: &[EventOutcome]) -> Html {
        let outcome = outcomes.first().copied();
        let is_unsettled = outcome.is_some_and(|one| EventOutcome::UNSETTLED.contains(&one));
        let is_bad = count > 0 && outcome == Some(EventOutcome::GivenUp);
        let is_open = count > 0 && is_unsettled && !is_bad;

        let query = period_query(&self.counted);
        let query = query.with("outcome", Some(outcome.map_or(ALL, EventOutcome::as_str)));
        let path = format!("/subscriptions/{}/balance", self.subscription.id);

        html! {
            a.stat.bad[is_bad].wait[is_open].zero[count == 0] href=(with_query(&path, query))
                aria-current=[(self.chosen == Some(outcomes)).then_some("true")]
            {
                b { (grouped(count)) } span { (title) }
                @if let Some(caption) = outcome.and_then(caption) { small { (caption) } }
            }
        }
    }

    /// Says which events of the period are not counted.
    fn limits(&self) -> Html {
        html! {
            @if self.counted != self.requested { p {
                "The period has too many events for this page, so these are only the ones since "
                (date_time(self.counted.start)) ". The CSV and " code { "hooksctl report" }
                " have all."
            } }
            @if let Some(at) = self.deleted_before { p {
                "Retention has cut into this period: events from before " (date_time(at))
                " may have been deleted, and are then not counted."
            } }
        }
    }

    /// The download of the listed events, or of all.
    fn csv_path(&self) -> String {
        let outcome = self.chosen.and_then(<[EventOutcome]>::first);
        let query = period_query(&self.requested)
            .replacing("subscription", Some(&self.subscription.id))
            .replacing("outcome", outcome.map(|outcome| outcome.as_str()))
            .replacing("events", Some("true"))
            .replacing("format", Some("csv"));
        with_query("/api/report", query)
    }
}

/// Sets a column apart from the number of the same name at the top of the subscription's page.
fn caption(outcome: EventOutcome) -> Option<&'static str> {
    match outcome {
        EventOutcome::Delivered => Some("At the first try"),
        EventOutcome::Recovered => Some("After a failure"),
        EventOutcome::Waiting => Some("Or retrying"),
        _ => None,
    }
}

/// Names the command for what the download lacks.
fn command_for_fields(subscription: &Subscription, period: &Range<OffsetDateTime>) -> Html {
    let name = name_or_id(&subscription.settings.name, subscription.id.as_str());
    let [since, until] = [period.start, period.end].map(|at| Timestamp(at.truncate_to_second()));
    let command = format!(
        "hooksctl report -s {name} --since {since} --until {until} --late 5s --field FIELD --csv"
    );

    html! {
        p.quiet { "This lists the late events with a field of their bodies, such as the customer:" }
        (task::command("report-command", &command))
    }
}

fn period_query(period: &Range<OffsetDateTime>) -> Pairs {
    let [from, until] = [period.start, period.end].map(|at| Timestamp(at).to_string());
    Pairs::from_slice(&[("from", &from), ("until", &until)])
}

/// Delays are whole milliseconds, so 0 means less than one.
fn delay(seconds: f64) -> String {
    duration(seconds.max(f64::MIN_POSITIVE))
}

fn event_table(context: &RequestContext, page: &ListingPage) -> Html {
    let next = page.next.as_ref();
    let next_link = next.map(|position| paging::link(context, &cursor_key(position)));

    html! {
        div.card.scroll { table.records {
            thead { tr {
                th { "Event" } th { "Type" } th { "Received" } th { "Outcome" }
                th.num { "Attempts" } th.num { "Delay" } th { "First failure" }
            } }
            tbody {
                @for event in &page.rows { (event_row(event)) }
                @if page.rows.is_empty() { tr { td.none colspan="7" { @match next {
                    Some(position) => { "No such events since " (date_time(position.at)) "." },
                    None => "No such events.",
                } } } }
            }
        } }
        (fields::paging(context, next_link.as_deref()))
    }
}

fn event_row(event: &ReportedEvent) -> Html {
    html! { tr {
        td.lead {
            a href=(event_path(&event.source, event.sequence, "")) { (event.name()) }
            small { (event.provider_id) }
        }
        td.wrap { @if let Some(event_type) = &event.event_type { (event_type) } }
        td { (short_time(event.received_at.0)) }
        td { @if let Some(outcome) = event.outcome { (outcome.title()) } }
        td.num data-l="attempts" { (event.attempts) }
        td.num data-l="delay" { @if let Some(seconds) = event.delay_seconds() { (delay(seconds)) } }
        td data-l="first failure" {
            @if let Some(cause) = &event.first_failure { (cause.replace('_', " ")) }
        }
    } }
}

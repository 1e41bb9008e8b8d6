//! The tabs of the list, with their counts and the histogram below them.

use super::count::{Count, NewestUndelivered};
use super::histogram::Histogram;
use super::page::ListPage;
use super::view::ListView;
use crate::console::deliveries::retried::{RETRIED, RetryOutcome};
use crate::console::parts::own_forward_results::OwnForwardResults;
use crate::events::undelivered::UndeliveredEntries;
use crate::events::{self, EventFilter};
use crate::http::error::Error;
use crate::sources::store::rejected;
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param, Tab};
use hooks_postgres::Connection;
use maud::{Html, html};

/// The maximum number of backlog events that are counted if the list has a search or a time period,
/// because each event then has to be read.
const MAX_COUNTED_BACKLOG: usize = 200;
/// The maximum number of search matches that are counted for each of the tabs All, Failures and
/// Waiting. The three counts together cost about as much as the API's largest page.
const MAX_COUNTED_MATCHES: usize = 300;
/// The query parameter that asks for the counts of a search's matches. Counting runs the search
/// again, so the page's JavaScript loads the counts after the list.
const COUNTS: &str = "counts";

/// The tabs that are always shown if the list can have deliveries. Any other tab appears only while
/// it is chosen.
const USUAL_TABS: [Tab; 5] = [
    Tab::All,
    Tab::Failures,
    Tab::Waiting,
    Tab::Delivered,
    Tab::Cancelled,
];

/// The counts beside the tabs' names. A count is None if it can't be read cheaply.
#[derive(Debug, Default)]
pub(super) struct TabCounts {
    all: Option<Count>,
    failed: Option<Count>,
    pending: Option<Count>,
    delivered: Option<Count>,
    rejected: Option<Count>,
}

impl TabCounts {
    fn of(&self, tab: Tab) -> Option<Count> {
        match tab {
            Tab::All => self.all,
            Tab::Failures => self.failed,
            Tab::Waiting => self.pending,
            Tab::Delivered => self.delivered,
            Tab::Cancelled | Tab::Unreadable | Tab::Undelivered | Tab::WithoutDeliveries => None,
        }
    }

    fn of_mut(&mut self, tab: Tab) -> Option<&mut Count> {
        match tab {
            Tab::All => self.all.as_mut(),
            Tab::Failures => self.failed.as_mut(),
            Tab::Waiting => self.pending.as_mut(),
            Tab::Delivered => self.delivered.as_mut(),
            Tab::Cancelled | Tab::Unreadable | Tab::Undelivered | Tab::WithoutDeliveries => None,
        }
    }

    /// Makes the count of the current tab agree with its rows.
    fn agree_with(&mut self, tab: Tab, page: &ListPage) {
        let rows = page.times.len() as i64;
        if page.is_whole_list() && tab == Tab::All {
            self.all = Some(Count::exactly(rows));
        } else if let Some(count) = self.of_mut(tab) {
            // A list that fits on one page needs no estimate.
            *count = if page.is_whole_list() && count.is_estimate {
                Count::exactly(rows)
            } else {
                count.at_least(rows)
            };
        }
    }

    /// Reads the counts for a list without a search. Those of All and Delivered are left out, because
    /// they come from the period and from the histogram.
    pub async fn read(
        view: &ListView<'_>,
        db: &Connection,
        undelivered: &NewestUndelivered,
    ) -> Result<Self, Error> {
        Ok(Self {
            all: None,
            failed: Some(undelivered.count_failed(&undelivered.failed)),
            pending: Some(count_pending(view, db, &undelivered.untried).await?),
            delivered: None,
            rejected: count_rejected(view, db).await?,
        })
    }
}

/// The area above the rows: the tabs, and below them the histogram or the outcome of a retry.
pub(super) struct ListSummary {
    counts: TabCounts,
    /// Whether the matches of a search have yet to be counted.
    is_deferred: bool,
    pub retry_outcome: Option<RetryOutcome>,
    histogram: Option<Histogram>,
    /// The number of rows in the current tab. None if it is unknown, or if all rows fit on one
    /// page.
    pub total: Option<Count>,
}

impl ListSummary {
    /// `all` is the number of events in the chosen period, before any search, if that is known.
    pub async fn read(
        view: &ListView<'_>,
        db: &Connection,
        undelivered: &NewestUndelivered,
        all: Option<Count>,
        page: &ListPage,
        retry_outcome: Option<RetryOutcome>,
    ) -> Result<Self, Error> {
        let is_deferred = view.has_search() && !view.context.query.flag(COUNTS);

        let (mut counts, histogram) = if is_deferred {
            (TabCounts::default(), None)
        } else if view.has_search() {
            let (counts, histogram) = count_matches(view, db, undelivered).await?;
            (counts, Some(histogram))
        } else {
            let mut counts = TabCounts::read(view, db, undelivered).await?;
            let mut histogram = None;
            if retry_outcome.is_none() {
                let bars = histogram.insert(Histogram::read(view, db, page).await?);
                counts.delivered = bars.delivered_in_period(view);
            }
            (TabCounts { all, ..counts }, histogram)
        };
        counts.agree_with(view.tab, page);

        let total = counts
            .of(view.tab)
            .filter(|_| !page.is_whole_list() && !view.address.has(Param::Cause));
        Ok(Self {
            counts,
            is_deferred,
            retry_outcome,
            histogram,
            total,
        })
    }

    /// How many deliveries have no result yet. This is the count of the Waiting tab, unless the
    /// retry's own count is higher. That can happen because the retry's count was read earlier, and
    /// because the list's filters may hide some of the retried deliveries.
    pub fn without_result(&self) -> Count {
        let waiting = self.counts.pending.unwrap_or_default();
        let retried = self
            .retry_outcome
            .as_ref()
            .map_or(0, |outcome| outcome.tally().without_result);

        if retried > waiting.number {
            Count::exactly(retried)
        } else {
            waiting
        }
    }

    pub fn render(&self, view: &ListView<'_>, own_results: Option<&OwnForwardResults>) -> Html {
        let counts_query = view.address.query().with(COUNTS, Some("1"));
        let counts_path = with_query(ListAddress::PATH, counts_query);

        html! {
            div id="summary" data-deferred[self.is_deferred] data-search[view.has_search()]
                data-retried=[view.context.query.get(RETRIED)]
            {
                (tabs(view, Some(view.tab), &self.counts, own_results))
                @match (&self.retry_outcome, &self.histogram) {
                    (Some(outcome), _) => (outcome.card(view.context, &view.address)),
                    (None, Some(histogram)) => (histogram.render(view, self.counts.all)),
                    (None, None) => (Histogram::placeholder(&counts_path)),
                }
            }
        }
    }
}

/// Renders the tabs. If `current` is None, the Rejected tab is the current one.
pub(super) fn tabs(
    view: &ListView<'_>,
    current: Option<Tab>,
    counts: &TabCounts,
    own_results: Option<&OwnForwardResults>,
) -> Html {
    let shown: &[Tab] = if shows_deliveries(view, counts) {
        &USUAL_TABS
    } else {
        &[Tab::All]
    };
    let extra = current.filter(|tab| !shown.contains(tab));

    html! { nav.tabs aria-label="State" {
        @for tab in shown.iter().copied().chain(extra) {
            a href=(view.tab_path(tab)) aria-current=[(current == Some(tab)).then_some("page")] {
                (tab.name())
                @if tab == Tab::All { (live_badge(counts.all)) }
                @else { (badge(counts.of(tab), tab == Tab::Failures)) }
            }
        }
        @if shows_rejected(view) {
            a href=(view.address.only(&[Param::Source]).at("/rejected"))
                aria-current=[current.is_none().then_some("page")]
                title="Requests that were rejected in the last 24 hours"
            {
                "Rejected" (badge(counts.rejected, false))
            }
        }
        @if let Some(own_results) = own_results { (own_results.caption()) }
    } }
}

fn badge(count: Option<Count>, is_bad: bool) -> Html {
    html! { @if let Some(count) = count && !count.is_zero() {
        " " span.count.bad[is_bad && count.number > 0] { (count) }
    } }
}

/// The badge of All. It exists even for no events, because the live list may add some.
fn live_badge(count: Option<Count>) -> Html {
    html! { @if let Some(count) = count {
        " " span.count data-counted=(count.number) hidden[count.is_zero()] {
            @if !count.is_zero() { (count) }
        }
    } }
}

/// Whether to show the tabs for deliveries. A source without subscriptions can need them too, if
/// one of its events was replayed to a subscription of another source and hasn't arrived.
fn shows_deliveries(view: &ListView<'_>, counts: &TabCounts) -> bool {
    let has_subscription = view
        .subscriptions
        .iter()
        .any(|subscription| view.filter.covers(&subscription.source));
    let has_undelivered = [counts.failed, counts.pending]
        .into_iter()
        .flatten()
        .any(|count| count.number > 0);

    view.selected_subscription.is_some() || has_subscription || has_undelivered
}

/// Whether to show the Rejected tab. It is only for administrators, because a rejected request can
/// contain anything, and is hidden while a subscription is chosen.
fn shows_rejected(view: &ListView<'_>) -> bool {
    view.context.caller.is_admin() && view.selected_subscription.is_none()
}

async fn count_rejected(view: &ListView<'_>, db: &Connection) -> Result<Option<Count>, Error> {
    if !shows_rejected(view) {
        return Ok(None);
    }

    let count = rejected::count_of_day(db, view.filter.source.as_deref()).await?;
    Ok(Some(Count::exactly(count)))
}

/// Counts the Waiting tab: untried deliveries, plus the events that subscriptions haven't reached.
async fn count_pending(
    view: &ListView<'_>,
    db: &Connection,
    untried: &UndeliveredEntries,
) -> Result<Count, Error> {
    let scope = view.scope(&view.filter);
    let backlog = if view.has_period() || view.has_search() {
        Count::of(&scope.backlog(db, MAX_COUNTED_BACKLOG).await?)
    } else {
        Count::exactly(
            scope
                .lagging()
                .map(|subscription| subscription.behind)
                .sum(),
        )
    };

    let untried = Count::of(untried);
    let has_filter = scope
        .lagging()
        .any(|subscription| subscription.settings.r#where.is_some());
    Ok(Count {
        number: untried.number + backlog.number,
        may_be_more: untried.may_be_more || backlog.may_be_more,
        may_be_fewer: has_filter && backlog.number > 0,
        is_estimate: false,
    })
}

/// Counts and plots the matches of a search, as far as one request may read.
async fn count_matches(
    view: &ListView<'_>,
    db: &Connection,
    undelivered: &NewestUndelivered,
) -> Result<(TabCounts, Histogram), Error> {
    let filter = EventFilter {
        state: None,
        without_deliveries: true,
        limit: MAX_COUNTED_MATCHES,
        ..view.filter.clone()
    };
    let up_to_heads = EventFilter {
        sequences: Some(view.up_to_heads()),
        ..filter.clone()
    };
    let matches = events::list(db, &view.visible, &up_to_heads).await?;
    let failed = undelivered.failed.clone().search(db, &filter).await?;
    let untried = undelivered.untried.clone().search(db, &filter).await?;

    let counts = TabCounts {
        all: Some(Count::exactly(matches.rows.len() as i64).or_more_if(matches.next.is_some())),
        failed: Some(undelivered.count_failed(&failed)),
        pending: Some(count_pending(view, db, &untried).await?),
        ..TabCounts::default()
    };
    Ok((counts, Histogram::of_matches(view, &matches)))
}

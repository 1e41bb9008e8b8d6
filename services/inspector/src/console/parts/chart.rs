//! The plots of attempts and response times, and the success rate
//! (docs/design/search-and-reports.md#attempt-totals).

use crate::http::RequestContext;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::push::store::totals::{self, AttemptTotal, TotalsScope};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::plot::{self, Attempts, Axis, Bar, Plot};
use crate::ui::wording::{duration, grouped, percent};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::overview::Period;
use maud::{Html, html};
use std::ops::Range;
use time::{Duration, OffsetDateTime};

/// The attempts in one time period, from which a page draws its plots and numbers.
pub struct AttemptChart {
    period: Period,
    axis: Axis,
    bars: Vec<Bar>,
}

impl AttemptChart {
    /// Reads the attempts of all visible sources, on a database connection of its own.
    pub async fn of_caller(
        context: &RequestContext,
        period: Period,
        axis: Axis,
    ) -> Result<Self, Error> {
        let visible = context.caller.visible_sources();
        let subject = visible_attempts(&visible);
        Self::read(context, subject, period, axis, &ListAddress::default()).await
    }

    /// Reads the attempts of a subscription, on a database connection of its own.
    pub async fn of_subscription(
        context: &RequestContext,
        id: &SubscriptionId,
        source: &str,
        period: Period,
        axis: Axis,
    ) -> Result<Self, Error> {
        let list = ListAddress::of_subscription(id);
        let subject = TotalsScope::Subscription { id, source };
        Self::read(context, subject, period, axis, &list).await
    }

    async fn read(
        context: &RequestContext,
        subject: TotalsScope<'_>,
        period: Period,
        axis: Axis,
        list: &ListAddress,
    ) -> Result<Self, Error> {
        let db = context.connection().await?;
        let totals = totals::read(&db, subject, axis.from..axis.to, axis.slot_length()).await?;

        let bars = totals.iter().map(|total| bar(total, list)).collect();
        Ok(Self { period, axis, bars })
    }

    /// Plots the attempts, with their success rate as a headline that links to `path`. Unsent
    /// failures lower the rate too.
    pub fn attempts(&self, path: &str) -> Plot {
        let total = self.total();
        let rate = percent(total.succeeded, total.count());
        let plot =
            plot::attempts(&self.bars, self.axis).with_headline("Successful attempts", path, rate);
        if total.count() == 0 {
            return plot;
        }

        let failed = grouped(total.failed + total.unsent);
        plot.with_legend(&format!("{failed} of {} failed", grouped(total.count())))
    }

    /// Plots the response times, with their mean as a headline that links to `path`.
    pub fn response_times(&self, path: &str) -> Plot {
        let mean = self.total().mean_seconds();
        plot::response_times(&self.bars, self.axis)
            .with_headline("Response time", path, mean.map_or("–".to_owned(), duration))
            .with_legend(if mean.is_some() { "on average" } else { "" })
    }

    pub fn spark(&self) -> Html {
        plot::spark_bars(&self.bars, self.axis)
    }

    pub fn total(&self) -> Attempts {
        Attempts::total(&self.bars)
    }

    /// The number of successful deliveries, as a link to them in `list`.
    pub fn delivered_tile(&self, list: &ListAddress) -> Html {
        let (last, words) = match self.period {
            Period::Hour => ("1h", "hour"),
            Period::Day => ("24h", "24 hours"),
            Period::Week => ("168h", "7 days"),
        };
        let delivered = list.with_tab(Tab::Delivered).with(Param::Last, last);

        html! { a.stat href=(delivered.path()) {
            b { (grouped(self.total().succeeded)) }
            span { "Delivered" }
            small { "In the last " (words) }
        } }
    }
}

/// Selects the attempts for all events of the visible sources.
pub fn visible_attempts(visible: &VisibleSources) -> TotalsScope<'_> {
    match visible {
        VisibleSources::All => TotalsScope::Relay,
        VisibleSources::Only(sources) => TotalsScope::Sources(sources),
    }
}

/// The period in which the events of these attempts arrived, which can be days before the attempts.
/// Links to the list need this period, because the list filters by arrival time.
pub fn event_period(total: &AttemptTotal) -> Range<OffsetDateTime> {
    total.first_received_at..total.last_received_at + Duration::MILLISECOND
}

/// Turns the attempts of one interval into a bar that links to their events in `list`.
fn bar(total: &AttemptTotal, list: &ListAddress) -> Bar {
    Bar {
        starts_at: total.starts_at,
        attempts: Attempts {
            succeeded: total.succeeded,
            failed: total.failed,
            unsent: total.unsent,
            seconds: total.seconds,
        },
        link: list.path_during(&event_period(total)),
    }
}

//! The plots of attempts and response times, and the success rate (ADR 41).

use crate::http::RequestContext;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::push::store::totals::{self, Subject, Total};
use crate::ui::list_address::ListAddress;
use crate::ui::phrases::counted;
use crate::ui::plot::{self, Attempts, Axis, Bar, Plot};
use crate::ui::words::percent;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::overview::Period;
use maud::{Markup, html};
use std::ops::Range;
use time::{Duration, OffsetDateTime};

/// The attempts of the period that a page shows.
pub struct AttemptChart {
    period: Period,
    axis: Axis,
    bars: Vec<Bar>,
}

impl AttemptChart {
    /// Reads the attempts of all sources that the caller may see. Takes its own connection.
    pub async fn of_caller(
        context: &RequestContext,
        period: Period,
        axis: Axis,
    ) -> Result<Self, Error> {
        let visible = context.caller.visible_sources();
        let subject = visible_attempts(&visible);
        Self::read(context, subject, period, axis, &ListAddress::default()).await
    }

    /// Reads the attempts of a subscription. Takes its own connection.
    pub async fn of_subscription(
        context: &RequestContext,
        id: &SubscriptionId,
        source: &str,
        period: Period,
        axis: Axis,
    ) -> Result<Self, Error> {
        let list = ListAddress::of_subscription(id);
        let subject = Subject::Subscription { id, source };
        Self::read(context, subject, period, axis, &list).await
    }

    async fn read(
        context: &RequestContext,
        subject: Subject<'_>,
        period: Period,
        axis: Axis,
        list: &ListAddress,
    ) -> Result<Self, Error> {
        let db = context.connection().await?;
        let totals = totals::read(&db, subject, axis.from..axis.to, axis.slot_length()).await?;

        let bars = totals.iter().map(|total| bar(total, list)).collect();
        Ok(Self { period, axis, bars })
    }

    pub fn attempts(&self) -> Plot {
        plot::attempts(&self.bars, self.axis)
    }

    pub fn response_times(&self) -> Plot {
        plot::response_times(&self.bars, self.axis)
    }

    pub fn spark(&self) -> Markup {
        plot::spark_bars(&self.bars, self.axis)
    }

    pub fn total(&self) -> Attempts {
        Attempts::total(&self.bars)
    }

    /// The share of successful attempts. A request that could not be sent lowers it too.
    pub fn success_tile(&self) -> Markup {
        let total = self.total();

        html! { div.stat {
            b { (percent(total.succeeded, total.count())) }
            span { "Success rate" }
            small {
                @if total.count() == 0 { "no attempts counted" }
                @else { "of " (counted(total.count(), "attempt")) }
                ", past " (self.period.as_str())
            }
        } }
    }
}

/// The attempts for the events of these sources.
pub fn visible_attempts(visible: &VisibleSources) -> Subject<'_> {
    match visible {
        VisibleSources::All => Subject::Relay,
        VisibleSources::Only(sources) => Subject::Sources(sources),
    }
}

/// When the events of a total's attempts arrived, which can be days before the attempts. Lists
/// filter by that time.
pub fn event_period(total: &Total) -> Range<OffsetDateTime> {
    total.first_received_at..total.last_received_at + Duration::MILLISECOND
}

/// Turns a total into a bar that leads to its events in `list`.
fn bar(total: &Total, list: &ListAddress) -> Bar {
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

//! The plots of attempts and response times, and the success rate (ADR 41).

use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{RequestContext, encode};
use crate::push::api::deliveries::cursor_at;
use crate::push::store::totals::{self, Subject, Total};
use crate::ui::phrases::counted;
use crate::ui::plot::{self, Attempts, Axis, Bar};
use crate::ui::words::percent;
use hooks_core::Timestamp;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::push::Subscription;
use maud::{Markup, html};
use time::Duration;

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
        let subject = match &visible {
            VisibleSources::All => Subject::Relay,
            VisibleSources::Only(sources) => Subject::Sources(sources),
        };
        Self::read(context, subject, period, axis, "/deliveries").await
    }

    /// Reads the attempts of a subscription. Takes its own connection.
    pub async fn of_subscription(
        context: &RequestContext,
        subscription: &Subscription,
        period: Period,
        axis: Axis,
    ) -> Result<Self, Error> {
        let list = format!("/push/{}/deliveries", subscription.id);
        Self::read(
            context,
            Subject::Subscription(subscription),
            period,
            axis,
            &list,
        )
        .await
    }

    async fn read(
        context: &RequestContext,
        subject: Subject<'_>,
        period: Period,
        axis: Axis,
        list: &str,
    ) -> Result<Self, Error> {
        let db = context.connection().await?;
        let totals = totals::read(&db, subject, axis.from..axis.to, axis.slot_length()).await?;

        let bars = totals.iter().map(|total| bar(total, list)).collect();
        Ok(Self { period, axis, bars })
    }

    pub fn plots(&self) -> Markup {
        html! {
            (plot::attempts(&self.bars, self.axis))
            (plot::response_times(&self.bars, self.axis))
        }
    }

    /// The share of successful attempts. A request that could not be sent lowers it too.
    pub fn success_tile(&self) -> Markup {
        let total = Attempts::total(&self.bars);

        html! { div.tile {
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

/// Turns a total into a bar that leads to its deliveries in `list`.
///
/// Lists filter by when an event arrived, which can be days before an attempt. They also read only
/// a limited number of rows, so the cursor skips the newer ones.
fn bar(total: &Total, list: &str) -> Bar {
    let from = Timestamp(total.first_received_at);
    let until = Timestamp(total.last_received_at + Duration::MILLISECOND);
    let cursor = cursor_at(total.last_sequence, &total.last_delivery_id);

    Bar {
        starts_at: total.starts_at,
        attempts: Attempts {
            succeeded: total.succeeded,
            failed: total.failed,
            unsent: total.unsent,
            seconds: total.seconds,
        },
        link: format!(
            "{list}?from={from}&until={until}&cursor={}",
            encode(&cursor)
        ),
    }
}

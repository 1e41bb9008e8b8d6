//! What the caller's own `hooksctl forward` has reported for the events of a list
//! (docs/design/codebase.md#forward-results).

use crate::event_log::store::events::EventRow;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::sources::forwarders;
use crate::sources::store::forward_results::{self, OwnResult};
use crate::sources::store::listeners::listeners;
use crate::ui::icons::styled_icon;
use crate::ui::wording::without_scheme;
use hooks_inspector_api::events::DeliverySummary;
use hooks_postgres::Connection;
use maud::{Html, html};
use std::collections::BTreeSet;

/// The caller's own forward results for the listed events whose source has no subscription.
#[derive(Debug, Default)]
pub struct OwnForwardResults {
    /// One item for each event. An event without a result has an item only while the caller
    /// forwards its source.
    pub results: Vec<OwnResult>,
    /// The URLs to which the caller is forwarding these events' sources right now.
    targets: BTreeSet<String>,
}

impl OwnForwardResults {
    /// Reads the results for the rows that have no delivery to show.
    pub async fn of_rows(
        context: &RequestContext,
        db: &Connection,
        rows: &[(EventRow, DeliverySummary)],
    ) -> Result<Self, Error> {
        let mut events = Vec::new();
        for (event, deliveries) in rows {
            if deliveries.total() == 0 {
                events.push((event.source.as_str(), event.sequence));
            }
        }
        Self::read(context, db, &events).await
    }

    /// Reads the results of these events, whose sources the caller must be allowed to see.
    pub async fn read(
        context: &RequestContext,
        db: &Connection,
        events: &[(&str, i64)],
    ) -> Result<Self, Error> {
        let user_id = context.caller.user_id();
        let built_in_tokens = forwarders::built_in_tokens(context);
        let mut results =
            forward_results::own_results(db, events, user_id, built_in_tokens).await?;
        if results.is_empty() {
            return Ok(Self::default());
        }

        let mut forwarded_sources = BTreeSet::new();
        let mut targets = BTreeSet::new();
        for listener in listeners(db, None).await? {
            let is_listed = results
                .iter()
                .any(|result| result.source == listener.source);
            if is_listed && forwarders::is_own_forwarder(context, &listener) {
                forwarded_sources.insert(listener.source);
                targets.extend(listener.forward_target);
            }
        }

        results.retain(|result| {
            result.duration_ms.is_some() || forwarded_sources.contains(&result.source)
        });
        Ok(Self { results, targets })
    }

    /// The forward result to show in this event's row, if any.
    pub fn result_of(&self, event: &EventRow) -> Option<&OwnResult> {
        let mut results = self.results.iter();
        results.find(|result| result.source == event.source && result.sequence == event.sequence)
    }

    /// Whether the caller forwards one of the sources right now.
    pub fn is_connected(&self) -> bool {
        !self.targets.is_empty()
    }

    /// The note beside the tabs, which says that the rows show results from the caller's laptop.
    pub fn caption(&self) -> Html {
        let class = if self.is_connected() { "good" } else { "quiet" };

        html! { @if !self.results.is_empty() { span.line.end {
            (styled_icon("laptop", class))
            span.cut {
                "Results from your laptop"
                @for target in &self.targets { ", " (without_scheme(target)) }
            }
        } } }
    }
}

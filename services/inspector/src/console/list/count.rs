//! Counts that may be inexact, and the events and deliveries that the tabs count.

use super::view::ListView;
use crate::event_log::store::periods;
use crate::events::undelivered::{FailuresPart, UndeliveredEntries};
use crate::http::error::Error;
use crate::ui::wording::grouped;
use hooks_postgres::{Connection, unless_locked};
use maud::{Html, Output, ToHtml, html};
use std::collections::HashMap;

/// A count that knows whether it is exact, or only a bound or an estimate.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Count {
    pub number: i64,
    /// Whether counting stopped at a limit.
    pub may_be_more: bool,
    /// Whether the count includes events that a subscription's filter may still exclude, or that
    /// retention may have deleted.
    pub may_be_fewer: bool,
    /// Whether the count comes from samples or totals, instead of the listed events themselves.
    pub is_estimate: bool,
}

impl Count {
    pub fn exactly(number: i64) -> Self {
        Self {
            number,
            ..Self::default()
        }
    }

    pub fn of(entries: &UndeliveredEntries) -> Self {
        Self::exactly(entries.items.len() as i64).or_more_if(entries.end.is_some())
    }

    pub fn or_more_if(self, may_be_more: bool) -> Self {
        Self {
            may_be_more: self.may_be_more || may_be_more,
            ..self
        }
    }

    pub fn estimated_if(self, is_estimate: bool) -> Self {
        Self {
            is_estimate: self.is_estimate || is_estimate,
            ..self
        }
    }

    /// Corrects a count that is lower than the rows of one page.
    pub fn at_least(self, rows: i64) -> Self {
        if self.number < rows {
            return Self::exactly(rows).or_more_if(true);
        }
        self
    }

    pub fn is_exact(self) -> bool {
        !self.may_be_more && !self.may_be_fewer && !self.is_estimate
    }

    pub fn is_zero(self) -> bool {
        self.number == 0 && !self.may_be_more
    }

    /// The count as text, such as `49`, `1,000+`, `up to 12` or `about 700`.
    pub fn text(self) -> String {
        let number = grouped(self.number);
        if self.may_be_more {
            format!("{number}+")
        } else if self.may_be_fewer {
            format!("up to {number}")
        } else if self.is_estimate {
            format!("about {number}")
        } else {
            number
        }
    }

    /// Renders a count of the listed events, to which `live-counts.js` adds those that it gets.
    pub fn live(self) -> Html {
        html! { span data-counted=(self.number) { (self) } }
    }
}

impl ToHtml for Count {
    fn append_html_to(&self, output: &mut Output) {
        output.push(self.text());
    }
}

/// The events that each visible source has received in the chosen period.
#[derive(Debug)]
pub(super) struct Received(HashMap<String, Count>);

impl Received {
    /// Returns None if the period has no start, or if one of its days is locked.
    pub async fn read(view: &ListView<'_>, db: &Connection) -> Result<Option<Self>, Error> {
        let Some(from) = view.filter.from else {
            return Ok(None);
        };

        let logs = view.logs();
        let read = async {
            Ok(Some(
                periods::count(db, &logs, from, view.filter.until).await?,
            ))
        };
        let Some(rows) = unless_locked(db, read).await? else {
            return Ok(None);
        };

        let counts = rows.into_iter().map(|row| {
            let count = Count {
                may_be_fewer: row.may_be_fewer && row.events > 0,
                ..Count::exactly(row.events)
            };
            (row.source, count)
        });
        Ok(Some(Self(counts.collect())))
    }

    pub fn of_source(&self, name: &str) -> Count {
        self.0.get(name).copied().unwrap_or_default()
    }

    /// The count of the All tab. None if a subscription is chosen, which may lack some events.
    pub fn listed(&self, view: &ListView<'_>) -> Option<Count> {
        if view.selected_subscription.is_some() {
            return None;
        }

        let mut total = Count::default();
        for (_, count) in self.0.iter().filter(|(name, _)| view.filter.covers(name)) {
            total.number += count.number;
            total.may_be_fewer |= count.may_be_fewer;
        }
        Some(total)
    }
}

/// The newest deliveries of the Failures and Waiting tabs, before any search is applied. They are
/// read for every tab, because the counts of those two tabs are always shown.
#[derive(Debug)]
pub(super) struct NewestUndelivered {
    pub failed: UndeliveredEntries,
    /// Where to continue reading if `failed` doesn't hold all failures.
    pub next_part: Option<FailuresPart>,
    pub untried: UndeliveredEntries,
}

impl NewestUndelivered {
    pub async fn read(view: &ListView<'_>, db: &Connection) -> Result<Self, Error> {
        let scope = view.scope(&view.filter);
        // Read the untried deliveries first, so that a delivery that fails between the two reads
        // appears in both tabs instead of in neither.
        let untried = scope.untried(db).await?;
        let (failed, next_part) = scope.failed(db, &FailuresPart::default()).await?;
        Ok(Self {
            failed,
            next_part,
            untried,
        })
    }

    /// Counts `entries`, a subset of `failed`. The count is a lower bound if more failures exist.
    pub fn count_failed(&self, entries: &UndeliveredEntries) -> Count {
        Count::of(entries).or_more_if(self.next_part.is_some())
    }
}

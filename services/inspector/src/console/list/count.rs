//! Counts that may be inexact, and the deliveries that the Failures and Waiting tabs count.

use super::view::ListView;
use crate::events::undelivered::{FailuresPart, UndeliveredEntries};
use crate::http::error::Error;
use crate::ui::wording::grouped;
use hooks_postgres::Connection;
use maud::{Markup, Render, html};

/// A count that knows whether it is exact, or only a lower or an upper bound.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Count {
    pub number: i64,
    /// Whether counting stopped at a limit.
    pub may_be_more: bool,
    /// Whether the count includes events that a subscription's filter may still exclude.
    pub may_be_fewer: bool,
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

    pub fn is_exact(self) -> bool {
        !self.may_be_more && !self.may_be_fewer
    }

    pub fn is_zero(self) -> bool {
        self.number == 0 && !self.may_be_more
    }

    /// The count as text, such as `49`, `1,000+` or `up to 12`.
    pub fn text(self) -> String {
        let number = grouped(self.number);
        if self.may_be_more {
            format!("{number}+")
        } else if self.may_be_fewer {
            format!("up to {number}")
        } else {
            number
        }
    }
}

impl Render for Count {
    fn render(&self) -> Markup {
        html! { (self.text()) }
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

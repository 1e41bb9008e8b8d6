//! What the pages of all tabs have in common.

use crate::event_log::titles::Titles;
use hooks_core::api::SearchHint;
use time::OffsetDateTime;

/// How many rows a page of the list has.
pub(super) const PAGE_ROWS: usize = 50;

/// One page of a tab.
pub(super) struct ListPage {
    pub titles: Titles,
    /// When the event of each row was received.
    pub times: Vec<OffsetDateTime>,
    pub is_first: bool,
    /// The address of the next page.
    pub next: Option<String>,
    /// Hints on why the search has found nothing. Empty if the page has rows.
    pub hints: Vec<SearchHint>,
}

impl ListPage {
    pub fn is_whole_list(&self) -> bool {
        self.is_first && self.next.is_none()
    }
}

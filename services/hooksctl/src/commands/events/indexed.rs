//! Searches with the inspector's index, for commands that read their events from subscribe.

use crate::args::Global;
use crate::client::{Endpoint, Inspector, Pages};
use anyhow::Result;
use hooks_inspector_api::events::{EventSummary, SearchQuery};

/// An inspector that selects the same events as a subscribe service would by scanning.
pub struct IndexedSearch(Inspector);

impl IndexedSearch {
    /// `None` if the inspector may belong to another relay or get another token, or if it is not
    /// reachable or refuses the token. The caller then lets subscribe scan.
    pub async fn beside(global: &Global, subscribe: &Endpoint) -> Option<Self> {
        if global.may_mix_relays() {
            return None;
        }

        let inspector = global.inspector().ok()?;
        let is_usable = inspector.has_token_of(subscribe) && inspector.may_read().await.ok()?;
        is_usable.then_some(Self(inspector))
    }

    /// The matching events. Unlike subscribe, this silently leaves out a source that doesn't exist or
    /// that the token may not search, so the caller must also send a request to subscribe.
    pub fn pages(&self, query: &SearchQuery) -> Result<Pages<'_, EventSummary>> {
        self.0.search_events(query)
    }
}

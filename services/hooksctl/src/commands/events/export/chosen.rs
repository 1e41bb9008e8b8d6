//! Exports the events that the inspector has chosen. Their content still comes from subscribe, in
//! batches.

use super::Export;
use crate::args::Global;
use crate::args::search::EventSelection;
use crate::client::number_queries;
use crate::commands::events::indexed::IndexedSearch;
use crate::error::CommandError;
use crate::output::fields::time;
use crate::output::hooksctl;
use crate::output::note_unjudged;
use crate::ranges::Ranges;
use anyhow::Result;
use hooks_core::Timestamp;
use hooks_inspector_api::erasure::{ErasurePlan, PlannedEvent};
use hooks_inspector_api::events::SearchQuery;
use hooks_subscribe_api::ListQuery;
use serde::Deserialize;
use std::collections::HashMap;

/// The members of a line that tell one event from another, also across relays.
#[derive(Deserialize, PartialEq, Eq)]
struct Identity {
    sequence: i64,
    received_at: Timestamp,
}

impl Export {
    /// The numbers of each source's matching events. `None` if there is no search, or if subscribe
    /// has to scan for it.
    pub(super) async fn search_index(
        &self,
        global: &Global,
        selection: &EventSelection,
        period: &ListQuery,
    ) -> Result<Option<HashMap<String, Vec<i64>>>> {
        if selection.text.is_none() {
            return Ok(None);
        }
        let Some(index) = IndexedSearch::beside(global, &self.endpoint).await else {
            return Ok(None);
        };

        // Newest first, so that a busy source cannot keep the search running.
        let mut pages = index.pages(&SearchQuery {
            after: period.after,
            from: period.from,
            until: period.until,
            limit: Some(ListQuery::MAX_LIMIT),
            ..selection.inspector_query()
        })?;

        let mut found: HashMap<String, Vec<i64>> = HashMap::new();
        while let Some(page) = pages.next().await? {
            for event in page {
                found.entry(event.source).or_default().push(event.sequence);
            }
            if let Some(at) = pages.searched_to {
                self.screen.status(format!("searched to {}", time(at)));
            }
        }
        self.screen.suspend(|| note_unjudged(&pages.unjudged));
        Ok(Some(found))
    }

    /// Writes what [`Self::search_index`] has found in a source. Subscribe checks the search again.
    pub(super) async fn write_found(
        &mut self,
        source: &str,
        numbers: Option<Vec<i64>>,
        query: &ListQuery,
    ) -> Result<()> {
        let Some(numbers) = numbers else {
            // This fails if the source doesn't exist, or if the token may not export it.
            self.endpoint
                .export_page(source, &ListQuery::nothing())
                .await?;
            return Ok(());
        };

        for chosen in number_queries(&Ranges::from_iter(numbers)) {
            let mut next = Some(ListQuery {
                q: query.q.clone(),
                whole_values: query.whole_values,
                ..chosen
            });
            while let Some(query) = next {
                let page = self.endpoint.export_page(source, &query).await?;
                if let Some(lines) = page.open_lines {
                    self.append(&lines)?;
                }
                self.screen.status(self.amount());
                next = page.next;
            }
        }
        Ok(())
    }

    /// Writes the events that the inspector has found for `--containing`. The export is marked as
    /// complete only if the inspector could read every body.
    pub(super) async fn write_scanned(&mut self, plan: &ErasurePlan) -> Result<()> {
        let mut events: Vec<&PlannedEvent> = plan.events.iter().collect();
        events.sort_by_key(|event| (&event.source, event.sequence));
        for of_source in events.chunk_by(|one, next| one.source == next.source) {
            self.write_planned(of_source).await?;
        }

        if plan.unreadable.is_empty() {
            return self.target.finish();
        }

        // End the last line without marking the export as complete.
        self.target.append(b"")?;
        let problem = format!(
            "the bodies that could not be read may contain the text; check them with `{}`",
            hooksctl!("events show EVENT --body")
        );
        Err(CommandError::failed(problem).into())
    }

    /// Writes exactly these events of one source, or fails at the first that subscribe lacks.
    async fn write_planned(&mut self, events: &[&PlannedEvent]) -> Result<()> {
        let source = &events[0].source;
        let mut expected = events.iter();

        for chosen in number_queries(&events.iter().map(|event| event.sequence).collect()) {
            let mut next = Some(chosen);
            while let Some(query) = next {
                let page = self.endpoint.export_page(source, &query).await?;
                let lines = page.open_lines.unwrap_or_default();
                for line in lines
                    .split(|byte| *byte == b'\n')
                    .filter(|line| !line.is_empty())
                {
                    // If `--server` and `--inspector` belong to different relays, the same source
                    // and sequence could name a different event.
                    if let Some(event) = expected.next()
                        && identity(line) != Some(Identity::from(*event))
                    {
                        return Err(missing(event).into());
                    }
                }

                if !lines.is_empty() {
                    self.append(&lines)?;
                }
                self.screen.status(self.amount());
                next = page.next;
            }
        }
        expected
            .next()
            .map_or(Ok(()), |event| Err(missing(event).into()))
    }
}

impl From<&PlannedEvent> for Identity {
    fn from(event: &PlannedEvent) -> Self {
        Self {
            sequence: event.sequence,
            received_at: event.received_at,
        }
    }
}

/// Reads the start of a line. The members that it needs come before `method`.
fn identity(line: &[u8]) -> Option<Identity> {
    let end = memchr::memmem::find(line, br#","method":""#)?;
    serde_json::from_slice(&[&line[..end], b"}"].concat()).ok()
}

fn missing(event: &PlannedEvent) -> CommandError {
    CommandError::failed(format!(
        "{} is missing or was just erased; check that --server and --inspector name the same relay, \
         and export again",
        event.key()
    ))
}

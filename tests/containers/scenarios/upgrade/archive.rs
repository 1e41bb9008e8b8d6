//! A second source, whose events the previous release has indexed, and has not delivered.

use super::existing;
use super::traffic::sequences_at;
use crate::stack::Stack;
use crate::{ledger, load};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

/// They fill one block of the search index, and begin the next.
pub const ARCHIVED_EVENTS: usize = 1_050;

/// Describes the rows of both tables of the search index for the first block.
const FIRST_BLOCK: &str = "
    select count(*), md5(string_agg(terms, '' order by slice, terms))
    from (
        select source, slice, terms from search_terms
        union all
        select source, slice, terms from search_words
    ) search_index
    where source = 'archive' and slice >= 0";

/// The source `archive`, and a paused subscription of that name.
pub struct Archive {
    /// The result of [`FIRST_BLOCK`] before the upgrade.
    first_block: String,
}

impl Archive {
    /// Stores the events, and waits until they are indexed. Each has its sequence in its id.
    pub async fn start(stack: &Stack) -> Self {
        existing::add_source(stack, "archive").await;
        let url = "http://receiver:8090/archive";
        existing::subscriptions(stack, &["add", "archive", url, "--name=archive"]).await;
        existing::subscriptions(stack, &["pause", "archive"]).await;

        for sequence in 1..=ARCHIVED_EVENTS {
            let id = format!("archive-event{sequence}");
            load::send_one(stack.ingest(), "archive", &id).await;
        }

        for table in ["search_terms", "search_words"] {
            let indexed = format!(
                "select max(last_sequence) = {ARCHIVED_EVENTS}
                    and count(*) filter (where slice >= 0) = 64
                from {table} where source = 'archive'"
            );
            stack.until_psql(TIMEOUT, &indexed, "t").await;
        }
        let first_block = stack.psql(FIRST_BLOCK).await;

        Self { first_block }
    }

    /// Checks that this build keeps the old index, and that searches find the right events.
    pub async fn assert_searchable(&self, stack: &Stack) {
        assert_searches_find_events(stack).await;
        assert_eq!(stack.psql(FIRST_BLOCK).await, self.first_block);
    }

    /// Resumes the subscription, which must get its whole backlog.
    pub async fn deliver(self, stack: &Stack) {
        let arrived = async || sequences_at(&ledger::received(stack).await, "/archive");
        assert_eq!(arrived().await.len(), 0, "it is no longer paused");

        stack.operate(&["subscriptions", "resume", "archive"]).await;
        until(TIMEOUT, "the backlog of archive", async || {
            let mut sequences = arrived().await;
            sequences.sort_unstable();
            sequences.dedup();

            let count = sequences.len();
            let is_complete = sequences.into_iter().eq(1..=ARCHIVED_EVENTS as u64);
            is_complete.then_some(()).ok_or(format!("{count} events"))
        })
        .await;
    }
}

/// Searches for a field, a bare value and a word in another case, in and behind the complete block.
async fn assert_searches_find_events(stack: &Stack) {
    for sequence in [517, ARCHIVED_EVENTS] {
        for prefix in ["id=archive-event", "archive-event", "ARCHIVE-EVENT"] {
            let search = format!("--search={prefix}{sequence}");
            let list = stack
                .operate(&["events", "list", "archive", &search, "--json"])
                .await;

            let found: Vec<Value> = list
                .lines()
                .map(|line| serde_json::from_str(line).expect("an event"))
                .map(|event: Value| event["sequence"].clone())
                .collect();
            assert_eq!(found, [sequence], "{search}");
        }
    }
}

//! Fills the search index, in one process at a time. It reads committed events and writes to
//! tables that ingest never uses. If it falls behind, searches read the newest events directly.
//! `postings.rs` explains blocks and entries.

use super::bursts::BurstDetector;
use super::postings::{BLOCK, Postings, block_end};
use crate::event_log::store::events::SequenceRange;
use crate::events::search;
use crate::events::store::index::{self, Table};
use crate::sources;
use crate::state::AppState;
use hooks_core::event::decode_headers;
use hooks_filter::EventParts;
use hooks_net::backoff::Backoff;
use hooks_postgres::{
    Connection, ConnectionOptions, DatabaseTarget, StoreError, connect, transaction,
};
use hooks_verify::Locations;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many events are read at a time.
const PAGE_EVENTS: i64 = 64;
/// How many entries are collected before they are written, even if their block is not complete.
/// Each takes 8 bytes of memory. A block of GitHub's events has about 600,000 for its values alone.
const MAX_ENTRIES: usize = 3 << 19;
/// How often to look for new events. The indexer ignores notifications: a round for every few
/// events would compete with their delivery.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// While the indexer is behind, it pauses for this multiple of the time that it has worked. It thus
/// takes at most a fifth of one processor, and leaves the rest to ingest.
const REST_FACTOR: u32 = 4;
/// How often to look for blocks that an earlier release has indexed. During an upgrade, it may still
/// be writing them.
const OUTDATED_EVERY: Duration = Duration::from_mins(10);

/// Runs until shutdown.
pub(crate) async fn run(state: AppState, target: DatabaseTarget, shutdown: CancellationToken) {
    let mut pause = Backoff::default();
    loop {
        let result = tokio::select! {
            result = keep_indexing(&state, &target) => result,
            () = shutdown.cancelled() => return,
        };
        if let Err(error) = result {
            log::warn!("updating the search index failed, will retry: {error}");
        } else {
            pause.reset();
        }

        tokio::select! {
            () = pause.wait() => {}
            () = shutdown.cancelled() => return,
        }
    }
}

/// Connects, and indexes new events until a statement fails.
async fn keep_indexing(state: &AppState, target: &DatabaseTarget) -> Result<(), StoreError> {
    let db = connect(target, &ConnectionOptions::service("hooks-inspector index")).await?;
    let mut bursts = BurstDetector::new(Instant::now());
    let mut outdated = OutdatedBlocks {
        blocks: Vec::new(),
        next_look: Instant::now(),
    };

    loop {
        let backlogs = index::backlogs(&db).await?;

        let heads = backlogs
            .iter()
            .map(|backlog| (backlog.source.as_str(), backlog.newest));
        if bursts.should_wait(heads, Instant::now()) {
            tokio::time::sleep(POLL_EVERY).await;
            continue;
        }

        // One block per source in turn, so that a busy source does not delay the others.
        let mut has_more = false;
        for backlog in backlogs {
            let started_at = Instant::now();
            if transaction(&db, index_source(state, &db, &backlog.source)).await? {
                has_more = true;
                tokio::time::sleep(started_at.elapsed() * REST_FACTOR).await;
            }
        }

        if !has_more {
            bursts.caught_up();
            outdated.renew_for_a_while(state, &db).await?;
        }
    }
}

/// The blocks that an earlier release has indexed, which read some bodies differently. Searches use
/// each of them until it is replaced.
struct OutdatedBlocks {
    /// Each block's source and end. The newest of a source come last.
    blocks: Vec<(String, i64)>,
    next_look: Instant,
}

impl OutdatedBlocks {
    /// Indexes blocks again, or waits, for at least [`POLL_EVERY`].
    async fn renew_for_a_while(
        &mut self,
        state: &AppState,
        db: &Connection,
    ) -> Result<(), StoreError> {
        let until = Instant::now() + POLL_EVERY;
        if self.blocks.is_empty() && Instant::now() >= self.next_look {
            self.next_look = Instant::now() + OUTDATED_EVERY;
            for head in sources::store::sources::heads(db).await? {
                let ends = index::outdated_blocks(db, &head.source).await?;
                self.blocks
                    .extend(ends.into_iter().map(|end| (head.source.clone(), end)));
            }
        }

        while Instant::now() < until
            && let Some((source, end)) = self.blocks.last()
        {
            let started_at = Instant::now();
            if !transaction(db, renew_block(state, db, source, *end)).await? {
                break;
            }
            self.blocks.pop();
            tokio::time::sleep(started_at.elapsed() * REST_FACTOR).await;
        }
        tokio::time::sleep_until(until.into()).await;
        Ok(())
    }
}

/// Replaces an outdated block. Returns false if another process is writing to the index.
async fn renew_block(
    state: &AppState,
    db: &Connection,
    source: &str,
    end: i64,
) -> Result<bool, StoreError> {
    if !index::try_lock(db).await? {
        return Ok(false);
    }

    if index::forget_outdated(db, source, end).await? {
        let locations = locations(state, db, source).await?;
        let mut range = SequenceRange::new(source, end - BLOCK + 1..=end);
        while index_block(db, &Table::ALL, range.clone(), &locations).await? {
            range.after = index::indexed_words(db, source, end).await?;
        }
    }
    Ok(true)
}

/// Where the source's credentials are or have been.
async fn locations(
    state: &AppState,
    db: &Connection,
    source: &str,
) -> Result<Locations, StoreError> {
    let mut locations = sources::store::sources::source_locations(db, source).await?;
    if let Some(scheme) = state.current().schemes.get(source) {
        locations.extend(&scheme.locations);
    }
    Ok(locations)
}

/// Indexes the next new events of a source, or else an older block that lacks its words. Returns
/// true if more may be waiting.
async fn index_source(state: &AppState, db: &Connection, source: &str) -> Result<bool, StoreError> {
    if !index::try_lock(db).await? {
        return Ok(false);
    }

    // Another process may have indexed events before this one got the lock.
    let Some(backlog) = index::backlog(db, source).await? else {
        return Ok(false);
    };

    let locations = locations(state, db, source).await?;
    let fill = async |tables: &'static [Table], after: i64, last: i64| {
        let range = SequenceRange::new(source, after + 1..=last);
        index_block(db, tables, range, &locations).await
    };

    // Usually both tables have come equally far, so each event is read and parsed only once.
    let has_more = if backlog.indexed_terms == backlog.indexed_words {
        fill(&Table::ALL, backlog.indexed_terms, backlog.newest).await?
    } else {
        fill(&[Table::Values], backlog.indexed_terms, backlog.newest).await?
            | fill(&[Table::Words], backlog.indexed_words, backlog.newest).await?
    };

    let (false, Some(end)) = (has_more, backlog.unfinished_block) else {
        return Ok(has_more);
    };
    let indexed = index::indexed_words(db, source, end).await?;
    if !fill(&[Table::Words], indexed, end.min(backlog.newest)).await? {
        index::finish_block(db, source, end).await?;
    }
    Ok(true)
}

/// Indexes the first events of a range, up to the end of their block or [`MAX_ENTRIES`]. Returns
/// true if it stopped at one of those limits before the end of the range.
async fn index_block(
    db: &Connection,
    tables: &'static [Table],
    range: SequenceRange,
    locations: &Locations,
) -> Result<bool, StoreError> {
    let mut last = range.after;
    // The next event decides which block is filled, because sequences can have gaps.
    let mut end = None;
    let mut postings: Vec<Postings> = tables.iter().map(|_| Postings::default()).collect();
    let mut is_full = false;
    while !is_full && last < range.last {
        let mut rows = index::page(db, &range.source, last, PAGE_EVENTS).await?;
        let Some(first) = rows.first() else { break };
        let end = *end.get_or_insert(block_end(first.sequence).min(range.last));
        rows.retain(|row| row.sequence <= end);
        let Some(newest) = rows.last() else { break };
        last = newest.sequence;

        let locations = locations.clone();
        // Parsing large bodies takes a while, which must not delay requests.
        let task = tokio::task::spawn_blocking(move || {
            for row in rows.iter().filter(|row| !row.is_erased) {
                for (postings, terms) in postings.iter_mut().zip(terms(tables, row, &locations)) {
                    postings.add(row.sequence, &terms);
                }
            }
            postings
        });
        // The task is cancelled only at shutdown.
        let Ok(extended_postings) = task.await else {
            return Ok(true);
        };
        postings = extended_postings;
        let entries: usize = postings.iter().map(Postings::entry_count).sum();
        is_full = last == end || entries >= MAX_ENTRIES;
    }

    if last > range.after {
        for (table, postings) in tables.iter().zip(postings) {
            index::add(db, *table, &range.source, last, postings).await?;
        }
    }
    Ok(is_full && last < range.last)
}

fn terms(
    tables: &[Table],
    row: &index::IndexInput,
    locations: &Locations,
) -> Vec<Vec<search::Term>> {
    let provider_id = row.provider_id.as_deref().unwrap_or(&row.event_id);
    let ids = [row.event_id.as_str(), provider_id];
    let event = EventParts {
        event_type: row.event_type.as_deref(),
        method: "",
        target: &row.target,
        headers: &decode_headers(&row.headers),
        body: row.body.clone(),
    };
    search::event_terms(tables, &ids, &event, row.has_body, locations)
}

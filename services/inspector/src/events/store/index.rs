//! Reads and fills the search index. `search/postings.rs` explains its blocks, pieces and slices.

use crate::event_log::store::events::{RangeColumns, SequenceRange};
use crate::events::search::postings::{
    EventSet, PIECE, Postings, block_end, block_start, without_events,
};
use bytes::Bytes;
use hooks_core::db::event_days::{DaySpan, day_after};
use hooks_inspector_api::erasure::EventKey;
use hooks_postgres::{Connection, FromRow, Query, Sql, StoreError, query};
use std::collections::BTreeMap;

/// Once a block's pieces have more bytes than this, they are divided into slices, because every
/// search has to read all pieces.
const MAX_PIECE_BYTES: i64 = 256 * 1024;

/// The key of the advisory lock that every writer of the index holds.
const LOCK_KEY: i64 = 7_523_094_288_207_667_817;
/// How long an erasure waits for that lock, as a value of `lock_timeout`.
const LOCK_TIMEOUT: &str = "20s";

/// The two tables of the index, which have the same layout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Table {
    /// `search_terms`, with whole values, fields, headers, ids and types.
    Values,
    /// `search_words`, with the words of values.
    Words,
}

impl Table {
    pub const ALL: [Self; 2] = [Self::Values, Self::Words];

    /// Makes a query for [`Self::Values`] use the statement `for_words` if this is the other table.
    fn choose(self, mut query: Query<'_>, for_words: Sql) -> Query<'_> {
        if self == Self::Words {
            query.sql = for_words;
        }
        query
    }
}

/// The size of a source's pieces between two sequences.
macro_rules! piece_bytes {
    ($table:literal) => {
        concat!(
            "select coalesce(sum(octet_length(terms)), 0) as bytes from hooks_relay.",
            $table,
            "
             where source = $source and slice = -1 and last_sequence >= $first
                 and last_sequence <= $last"
        )
    };
}

/// Removes and returns a source's pieces between two sequences, to divide them into slices.
macro_rules! take_pieces {
    ($table:literal) => {
        concat!(
            "delete from hooks_relay.",
            $table,
            "
             where source = $source and slice = -1 and last_sequence >= $first
                 and last_sequence <= $last
             returning terms"
        )
    };
}

/// The rows with the numbers `$slices` of the blocks that overlap the ranges. A row is stored under
/// its last sequence, which can lie anywhere in its block.
macro_rules! read {
    ($table:literal) => {
        concat!(
            "select index_row.source, index_row.slice, index_row.last_sequence, index_row.terms
             from unnest($sources::text[], $after_sequences::bigint[], $last_sequences::bigint[])
                 as request (source, after, last)
             cross join unnest($slices::smallint[]) as part (slice)
             cross join lateral (
                 select * from hooks_relay.", $table, "
                 where source = request.source and slice = part.slice
                     and last_sequence > request.after and last_sequence <= (request.last | 1023)
                 offset 0) as index_row")
    };
}

hooks_postgres::statements! {
    /// Tries to take the indexer's lock, and turns off synchronous commit.
    ///
    /// The lock and the setting last only for the transaction, because a pooler gives the session
    /// to other clients. The commit need not wait for the disk, because the index is its own record
    /// of progress: whatever a crash loses is simply indexed again.
    TRY_LOCK =
        "select pg_try_advisory_xact_lock($lock_key) as locked,
             set_config('synchronous_commit', 'off', true)";

    LOCK = "select pg_advisory_xact_lock($lock_key)";

    /// Sets `lock_timeout` to `$timeout` for this transaction, and returns its earlier value.
    SWAP_LOCK_TIMEOUT =
        "with before as materialized (select current_setting('lock_timeout') as earlier)
         select earlier, set_config('lock_timeout', $timeout, true) from before";

    BEHIND = include_str!("index_behind.sql");

    /// The next events of a source on one day, oldest first. Overlong bodies are returned as empty.
    PAGE =
        "select sequence, event_id, provider_id, event_type, target, headers,
             erased_at is not null as is_erased,
             octet_length(body) <= $max_body_bytes::bigint as has_body,
             case when octet_length(body) > $max_body_bytes::bigint then ''::bytea
                  else body end as body
         from hooks_relay.events
         where source = $source and sequence > $after and received_at >= $day_start
             and received_at < $day_end
         order by sequence limit $limit";

    PIECE_BYTES = piece_bytes!("search_terms");
    WORD_PIECE_BYTES = piece_bytes!("search_words");
    TAKE_PIECES = take_pieces!("search_terms");
    TAKE_WORD_PIECES = take_pieces!("search_words");
    READ = read!("search_terms");
    READ_WORDS = read!("search_words");

    /// Adds a piece, or the slices of a block.
    ADD =
        "insert into hooks_relay.search_terms (source, slice, last_sequence, terms, format)
         select $source, slice, $last, terms, 4
         from unnest($slices::smallint[], $terms::bytea[]) as new_row (slice, terms)
         on conflict do nothing";

    ADD_WORDS =
        "insert into hooks_relay.search_words (source, slice, last_sequence, terms)
         select $source, slice, $last, terms
         from unnest($slices::smallint[], $terms::bytea[]) as new_row (slice, terms)
         on conflict do nothing";

    /// The last event of a block whose words are indexed, or else the sequence before the block.
    WORDS_OF_BLOCK =
        "select coalesce(max(last_sequence), $first::bigint - 1) as indexed
         from hooks_relay.search_words
         where source = $source and slice in (-1, 0) and last_sequence >= $first
             and last_sequence <= $last";

    /// Removes the mark of a block whose words were not all indexed.
    FINISH_BLOCK =
        "delete from hooks_relay.search_words
         where source = $source and slice = -2 and last_sequence = $last";

    /// The blocks that an earlier release has indexed, by their ends, oldest first.
    OUTDATED =
        "select distinct last_sequence | 1023 as block_end from hooks_relay.search_terms
         where source = $source and slice in (-1, 0) and format < 4 order by block_end";

    /// Removes a block from both tables, if an earlier release has indexed any of it.
    FORGET_OUTDATED =
        "with outdated as materialized (
             select from hooks_relay.search_terms
             where source = $source and slice in (-1, 0) and format < 4
                 and last_sequence >= $first and last_sequence <= $last),
         words as (
             delete from hooks_relay.search_words
             where source = $source and slice = any(array(select generate_series(-2, 63)::smallint))
                 and last_sequence >= $first and last_sequence <= $last
                 and exists (select from outdated))
         delete from hooks_relay.search_terms
         where source = $source and slice = any(array(select generate_series(-1, 63)::smallint))
             and last_sequence >= $first and last_sequence <= $last
             and exists (select from outdated)";

    /// All pieces and slices of a source between two sequences.
    BLOCK_PARTS =
        "select source, slice, last_sequence, terms from hooks_relay.search_terms
         where source = $source and slice = any(array(select generate_series(-1, 63)::smallint))
             and last_sequence >= $first and last_sequence <= $last";

    /// Replaces the terms of some rows of a source.
    REPLACE =
        "update hooks_relay.search_terms as index_row set terms = replacement.terms
         from unnest($slices::smallint[], $last_sequences::bigint[], $terms::bytea[])
             as replacement (slice, last_sequence, terms)
         where index_row.source = $source and index_row.slice = replacement.slice
             and index_row.last_sequence = replacement.last_sequence";
}

/// Takes the indexer's lock for this transaction. Returns false if another process has it.
pub(crate) async fn try_lock(db: &Connection) -> Result<bool, StoreError> {
    Ok(db.value(query!(TRY_LOCK { lock_key: LOCK_KEY })).await?)
}

/// A source with events that are not indexed yet.
#[derive(Debug, FromRow)]
pub struct IndexBacklog {
    pub source: String,
    /// The sequence after which [`Table::Values`] continues.
    pub indexed_terms: i64,
    /// The sequence after which [`Table::Words`] continues.
    pub indexed_words: i64,
    /// The end of the newest block that is marked as lacking words, by an upgrade or an erasure.
    pub unfinished_block: Option<i64>,
    /// The last sequence in the log.
    pub newest: i64,
}

/// The sources whose index is behind. Each source costs five index look-ups.
pub(crate) async fn backlogs(db: &Connection) -> Result<Vec<IndexBacklog>, StoreError> {
    let source: Option<&str> = None;
    Ok(db.poll_list(query!(BEHIND { source })).await?)
}

/// How far the index of one source is behind. None if it is complete.
pub(crate) async fn backlog(
    db: &Connection,
    source: &str,
) -> Result<Option<IndexBacklog>, StoreError> {
    Ok(db.find(query!(BEHIND { source })).await?)
}

/// The sequence after which the words of the block that ends at `last` have yet to be indexed.
pub(crate) async fn indexed_words(
    db: &Connection,
    source: &str,
    last: i64,
) -> Result<i64, StoreError> {
    let first = block_start(last);
    let query = query!(WORDS_OF_BLOCK {
        source,
        first,
        last
    });
    Ok(db.value(query).await?)
}

/// Records that the block that ends at `last` no longer lacks words.
pub(crate) async fn finish_block(
    db: &Connection,
    source: &str,
    last: i64,
) -> Result<(), StoreError> {
    db.run(query!(FINISH_BLOCK { source, last })).await?;
    Ok(())
}

/// The ends of a source's blocks that an earlier release has indexed, oldest first.
pub(crate) async fn outdated_blocks(db: &Connection, source: &str) -> Result<Vec<i64>, StoreError> {
    let rows = db.rows(query!(OUTDATED { source })).await?;
    Ok(rows.iter().map(|row| row.get("block_end")).collect())
}

/// Removes the outdated block that ends at `last`. Returns false if it is up to date or gone.
pub(crate) async fn forget_outdated(
    db: &Connection,
    source: &str,
    last: i64,
) -> Result<bool, StoreError> {
    let first = block_start(last);
    let query = query!(FORGET_OUTDATED {
        source,
        first,
        last
    });
    Ok(db.run(query).await? > 0)
}

/// The data of an event that the index needs.
#[derive(Debug, FromRow)]
pub struct IndexInput {
    pub sequence: i64,
    pub event_id: String,
    pub provider_id: Option<String>,
    pub event_type: Option<String>,
    pub target: Vec<u8>,
    pub headers: Vec<u8>,
    pub is_erased: bool,
    /// Whether `body` was read. A body that is too long to be indexed is left empty.
    pub has_body: bool,
    #[from_row(from = "Vec<u8>")]
    pub body: Bytes,
}

/// The next events of the source, oldest first. Empty if there are none.
pub(crate) async fn page(
    db: &Connection,
    source: &str,
    after: i64,
    limit: i64,
) -> Result<Vec<IndexInput>, StoreError> {
    let Some(DaySpan { day, .. }) = day_after(db, source, after).await? else {
        return Ok(Vec::new());
    };

    let max_body_bytes = crate::events::search::MAX_INDEXED_BODY;
    let day_start = day.start();
    let day_end = day.end();
    let query = query!(PAGE {
        source,
        after,
        day_start,
        day_end,
        limit,
        max_body_bytes
    });
    Ok(db.list(query).await?)
}

/// Adds the entries of events up to sequence `last`. Call this in a transaction.
///
/// It is public because the tests at scale fill the index with it.
pub async fn add(
    db: &Connection,
    table: Table,
    source: &str,
    last: i64,
    mut postings: Postings,
) -> Result<(), StoreError> {
    let first = block_start(last);
    let piece = postings.piece();
    let query = query!(PIECE_BYTES {
        source,
        first,
        last
    });
    let stored_bytes: i64 = db.value(table.choose(query, WORD_PIECE_BYTES)).await?;

    let is_block_complete = last == block_end(last);
    if !is_block_complete && stored_bytes + piece.len() as i64 <= MAX_PIECE_BYTES {
        return insert(db, table, source, last, &[PIECE], &[piece]).await;
    }

    // Replace the pieces of the block with slices.
    let query = query!(TAKE_PIECES {
        source,
        first,
        last
    });
    let pieces = db.rows(table.choose(query, TAKE_WORD_PIECES)).await?;
    for row in pieces {
        postings.add_stored(row.try_get("terms")?);
    }
    let terms = postings.slices();
    let slices: Vec<i16> = (0..).take(terms.len()).collect();
    insert(db, table, source, last, &slices, &terms).await
}

/// Writes one row for each slice number and its terms.
async fn insert(
    db: &Connection,
    table: Table,
    source: &str,
    last: i64,
    slices: &[i16],
    terms: &[Vec<u8>],
) -> Result<(), StoreError> {
    let query = query!(ADD {
        source,
        slices,
        last,
        terms
    });
    db.run(table.choose(query, ADD_WORDS)).await?;
    Ok(())
}

/// Removes the entries of these events from [`Table::Values`]. Call this in the transaction that
/// erases them, in which `erase_events()` removes their words.
///
/// It holds the indexer's lock until the commit. So the indexer has either written the entries
/// already, and they are removed here, or it reads the events afterwards and finds them erased.
pub(crate) async fn remove(db: &Connection, events: &[EventKey]) -> Result<(), StoreError> {
    let mut blocks: BTreeMap<(&str, i64), EventSet> = BTreeMap::new();
    for EventKey { source, sequence } in events {
        blocks
            .entry((source, block_end(*sequence)))
            .or_default()
            .insert(*sequence);
    }

    lock(db).await?;
    for ((source, end), events) in blocks {
        remove_from_block(db, source, end, &events).await?;
    }
    Ok(())
}

/// Rewrites the rows of the block that ends at `last` without the entries of these events.
async fn remove_from_block(
    db: &Connection,
    source: &str,
    last: i64,
    events: &EventSet,
) -> Result<(), StoreError> {
    let first = block_start(last);
    let query = query!(BLOCK_PARTS {
        source,
        first,
        last
    });
    let rows: Vec<IndexRow> = db.list(query).await?;

    let mut slices = Vec::new();
    let mut last_sequences = Vec::new();
    let mut terms = Vec::new();
    for row in rows {
        if let Some(rest) = without_events(&row.terms, events) {
            slices.push(row.slice);
            last_sequences.push(row.last_sequence);
            terms.push(rest);
        }
        // A block can have a million entries, so let other requests run between its rows.
        tokio::task::yield_now().await;
    }

    let query = query!(REPLACE {
        source,
        slices,
        last_sequences,
        terms
    });
    db.run(query).await?;
    Ok(())
}

/// Waits for the indexer's lock, with a longer `lock_timeout` than usual, because indexing a block
/// of large events can take longer than the usual limit.
async fn lock(db: &Connection) -> Result<(), StoreError> {
    let query = query!(SWAP_LOCK_TIMEOUT {
        timeout: LOCK_TIMEOUT
    });
    let usual_timeout: String = db.value(query).await?;

    db.run(query!(LOCK { lock_key: LOCK_KEY })).await?;

    db.one_row(query!(SWAP_LOCK_TIMEOUT {
        timeout: usual_timeout
    }))
    .await?;
    Ok(())
}

/// A piece or a slice: the terms of some events of a block.
#[derive(Debug, FromRow)]
pub struct IndexRow {
    pub source: String,
    pub slice: i16,
    pub last_sequence: i64,
    pub terms: Vec<u8>,
}

/// The rows with these slice numbers of the blocks that overlap the ranges.
pub(crate) async fn read(
    db: &Connection,
    table: Table,
    ranges: &[SequenceRange],
    slices: &[i16],
) -> Result<Vec<IndexRow>, StoreError> {
    let columns = RangeColumns::of(ranges);
    let query = query!(READ {
        sources: columns.sources,
        after_sequences: columns.after,
        last_sequences: columns.last,
        slices
    });
    Ok(db.list(table.choose(query, READ_WORDS)).await?)
}

//! Reads and fills the search index. `search/postings.rs` explains its rows.

use crate::event_log::store::events::Range;
use crate::events::search::postings::{BLOCK, PIECE, Postings, block_end};
use bytes::Bytes;
use hooks_core::db::{Connection, FromRow, StoreError};
use hooks_core::event_days::{DaySpan, day_after};

/// The size of a block's pieces above which they are divided into slices, in bytes. Every search reads all pieces.
const MAX_PIECE_BYTES: i64 = 256 * 1024;

hooks_core::statements! {
    /// Both end with the transaction, because a pooler passes sessions on. The commit need not wait for the disk: a
    /// crash loses index and progress together, so the lost part is indexed again.
    TRY_LOCK =
        "select pg_try_advisory_xact_lock(7523094288207667817) as locked,
             set_config('synchronous_commit', 'off', true)";
    BEHIND = include_str!("index_behind.sql");
    /// The events of source $1 after sequence $2 that were received in [$3, $4), oldest first, at most $5, with bodies
    /// up to $6 bytes.
    PAGE =
        "select sequence, event_id, provider_id, event_type, target, headers,
             octet_length(body) <= $6::bigint as has_body,
             case when octet_length(body) > $6::bigint then ''::bytea else body end as body
         from hooks_relay.events
         where source = $1 and sequence > $2 and received_at >= $3 and received_at < $4
         order by sequence limit $5";
    /// The size of the pieces of source $1 from sequence $2 to $3.
    PIECE_BYTES =
        "select coalesce(sum(octet_length(terms)), 0) as bytes from hooks_relay.search_terms
         where source = $1 and slice = -1 and last_sequence >= $2 and last_sequence <= $3";
    /// Removes the pieces of source $1 from sequence $2 to $3, to divide them into slices.
    TAKE_PIECES =
        "delete from hooks_relay.search_terms
         where source = $1 and slice = -1 and last_sequence >= $2 and last_sequence <= $3
         returning terms";
    /// Adds the slices $2 with the terms $4 of source $1, up to sequence $3.
    ADD =
        "insert into hooks_relay.search_terms (source, slice, last_sequence, terms, format)
         select $1, slice, $3, terms, 3 from unnest($2::smallint[], $4::bytea[]) as one (slice, terms)
         on conflict do nothing";
    /// For each source $1, the last indexed sequence in the block of sequence $2 or in an earlier one, or 0.
    INDEXED =
        "select coalesce((
             select max(newest.last_sequence)
             from unnest('{-1,0}'::smallint[]) as part (slice)
             cross join lateral (
                 select t.last_sequence from hooks_relay.search_terms t
                 where t.source = wanted.source and t.slice = part.slice and t.last_sequence <= (wanted.last | 1023)
                 order by t.last_sequence desc
                 limit 1) newest), 0) as indexed
         from unnest($1::text[], $2::bigint[]) with ordinality as wanted (source, last, place)
         order by place";
    /// Rows with the slices $4 of blocks that contain events of source $1 after sequence $2 and up to $3. A block's row
    /// may end up to 1,023 events later.
    READ =
        "select t.source, t.slice, t.last_sequence, t.terms
         from unnest($1::text[], $2::bigint[], $3::bigint[]) as wanted (source, after, last)
         cross join unnest($4::smallint[]) as part (slice)
         join hooks_relay.search_terms t on t.source = wanted.source and t.slice = part.slice
             and t.last_sequence > wanted.after and t.last_sequence <= wanted.last + 1023";
}

/// Takes the indexer's lock for this transaction. False if another process has it.
pub async fn try_lock(db: &Connection) -> Result<bool, StoreError> {
    let statement = db.statement(TRY_LOCK).await?;
    Ok(db.query_one(&statement, &[]).await?.try_get("locked")?)
}

/// A source with events that are not indexed yet.
#[derive(Debug, FromRow)]
pub struct Unindexed {
    pub source: String,
    pub indexed: i64,
}

/// The sources to look at. Each costs two index look-ups.
#[derive(Debug, Clone, Copy)]
pub enum Among<'a> {
    All,
    /// Those with an event in the last seconds.
    Active,
    One(&'a str),
}

/// The sources whose index is behind.
pub async fn behind(db: &Connection, among: Among<'_>) -> Result<Vec<Unindexed>, StoreError> {
    let source = if let Among::One(source) = among { Some(source) } else { None };
    Ok(db.list(BEHIND, &[&source, &matches!(among, Among::Active)]).await?)
}

/// The data of an event that the index needs.
#[derive(Debug, FromRow)]
pub struct Raw {
    pub sequence: i64,
    pub event_id: String,
    pub provider_id: Option<String>,
    pub event_type: Option<String>,
    pub target: Vec<u8>,
    pub headers: Vec<u8>,
    /// False if the body is too long to be indexed, and therefore empty.
    pub has_body: bool,
    #[from_row(from = "Vec<u8>")]
    pub body: Bytes,
}

/// The next events of the source, oldest first. Empty if there are none.
pub async fn page(db: &Connection, source: &str, after: i64, limit: i64) -> Result<Vec<Raw>, StoreError> {
    let Some(DaySpan { day, .. }) = day_after(db, source, after).await? else { return Ok(Vec::new()) };
    let max_bytes = crate::events::search::MAX_INDEXED_BODY;
    Ok(db.list(PAGE, &[&source, &after, &day.start(), &day.end(), &limit, &max_bytes]).await?)
}

/// Adds the entries of events up to sequence `last`. Call this in a transaction.
pub async fn add(db: &Connection, source: &str, last: i64, mut postings: Postings) -> Result<(), StoreError> {
    let first = block_end(last) - (BLOCK - 1);
    let piece = postings.piece();
    let stored = db.row(PIECE_BYTES, &[&source, &first, &last]).await?;
    let stored: i64 = stored.map_or(Ok(0), |row| row.try_get("bytes"))?;
    let (slices, terms) = if last == block_end(last) || stored + piece.len() as i64 > MAX_PIECE_BYTES {
        for row in db.rows(TAKE_PIECES, &[&source, &first, &last]).await? {
            postings.add_stored(row.try_get("terms")?);
        }
        let terms = postings.slices();
        ((0..).take(terms.len()).collect(), terms)
    } else {
        (vec![PIECE], vec![piece])
    };
    db.run(ADD, &[&source, &slices, &last, &terms]).await?;
    Ok(())
}

/// Ends each range where its indexed events end, and returns the rest of it. Omits empty ranges from both.
pub async fn split_off_unindexed(db: &Connection, ranges: &mut Vec<Range>) -> Result<Vec<Range>, StoreError> {
    let (sources, last): (Vec<&str>, Vec<i64>) =
        ranges.iter().map(|range| (range.source.as_str(), range.last)).unzip();
    let rows = db.rows(INDEXED, &[&sources, &last]).await?;
    let mut rest = Vec::new();
    for (range, row) in ranges.iter_mut().zip(rows) {
        let indexed = row.try_get::<_, i64>("indexed")?.clamp(range.after, range.last);
        rest.extend((indexed < range.last).then(|| Range { after: indexed, ..range.clone() }));
        range.last = indexed;
    }
    ranges.retain(|range| range.after < range.last);
    Ok(rest)
}

/// Terms of some events of a block.
#[derive(Debug, FromRow)]
pub struct Part {
    pub source: String,
    pub slice: i16,
    pub last_sequence: i64,
    pub terms: Vec<u8>,
}

/// The parts of the index that contain these events, with the given slices and all pieces.
pub async fn read(db: &Connection, ranges: &[Range], slices: &[i16]) -> Result<Vec<Part>, StoreError> {
    let sources: Vec<&str> = ranges.iter().map(|range| range.source.as_str()).collect();
    let after: Vec<i64> = ranges.iter().map(|range| range.after).collect();
    let last: Vec<i64> = ranges.iter().map(|range| range.last).collect();
    Ok(db.list(READ, &[&sources, &after, &last, &slices]).await?)
}

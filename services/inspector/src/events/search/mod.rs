//! Searches events for words in any field, or by any condition that a filter can have. The index
//! contains only hashes, so it yields candidates, each of which is then checked against the search.

mod bursts;
pub mod completion;
pub mod hints;
pub mod indexer;
pub mod lookup;
pub mod postings;
mod query;
#[cfg(test)]
mod reference;
mod terms;

pub use postings::Term;
pub use query::{Judgement, Search, TermClause, search_for};
pub use terms::{PARTIAL, event_terms};

use hooks_filter::WalkLimits;

/// Maximum size of an indexed body, in bytes. An event whose body is longer or exceeds
/// `INDEX_LIMITS` is marked as [`PARTIAL`], and is a candidate in every search of bodies.
pub const MAX_INDEXED_BODY: i64 = 256 * 1024;
/// Limits the work of walking through a body's fields. For an ordinary body, the walk's `cost` is
/// at most five times the body's size.
const INDEX_LIMITS: WalkLimits = WalkLimits {
    depth: 64,
    cost: 16 * MAX_INDEXED_BODY as usize,
};

//! Limits the memory that the bodies of events take.

use hooks_server::body_memory::BodyMemory;

/// The maximum total size of the bodies in memory. It applies separately to the small bodies that
/// are loaded with their claim, and to the large bodies that attempts load later.
const MAX_BODIES_BYTES: usize = 128 << 20;
/// `inline_limit` divides the memory into at least this many shares, so that a claim loads no body
/// above 256 KiB even if the worker has few slots.
const MIN_SHARES: usize = 512;

/// Returns the size of the largest body that a claim loads, in bytes. Even if all `slots` hold such
/// a body, the total stays within `MAX_BODIES_BYTES`.
pub fn inline_limit(slots: usize) -> usize {
    MAX_BODIES_BYTES / slots.max(MIN_SHARES)
}

/// Creates the memory budget for bodies that are too large to be loaded with their claim.
pub fn large_bodies() -> BodyMemory {
    BodyMemory::new(MAX_BODIES_BYTES)
}

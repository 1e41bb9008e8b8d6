//! Counts how many relays an event has passed, so that relays that push to each other do not loop.

use hooks_verify::Header;

/// The header with the number of times that relays have sent the event on.
pub const HOPS: &str = "X-Hooks-Hops";

/// The highest value of [`HOPS`] in a request, or 0.
pub fn hops(headers: &[Header]) -> u32 {
    let values = headers
        .iter()
        .filter(|(name, _)| name.eq_ignore_ascii_case(HOPS.as_bytes()));
    values
        .filter_map(|(_, value)| std::str::from_utf8(value).ok()?.trim().parse().ok())
        .max()
        .unwrap_or(0)
}

//! Default values for `#[serde(default = "…")]`, which only accepts the path of a function.

use std::time::Duration;

/// `true`.
pub fn yes() -> bool {
    true
}

/// The number `N`.
///
/// # Panics
/// If `N` does not fit into `T`.
pub fn number<T: TryFrom<u64>, const N: u64>() -> T {
    T::try_from(N).ok().expect("a default that fits its type")
}

/// `N` MiB, in bytes.
pub fn mebibytes<const N: u64>() -> u64 {
    N * super::MEBIBYTE
}

/// `N` seconds.
pub fn seconds<const N: u64>() -> Duration {
    Duration::from_secs(N)
}

/// `N` hours.
pub fn hours<const N: u64>() -> Duration {
    Duration::from_hours(N)
}

/// `N` days.
pub fn days<const N: u64>() -> Duration {
    Duration::from_hours(N * 24)
}

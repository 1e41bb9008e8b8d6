//! Fresh and stale events, with the clock fixed at noon.

use super::{Setup, TestApp, signed_event};
use hooks_core::Clock;
use hooks_subscribe::app::Dependencies;
use hooks_testkit::events::NewEvent;
use time::macros::datetime;
use time::{Duration, OffsetDateTime};

pub const NOON: OffsetDateTime = datetime!(2026-05-09 12:00 UTC);

pub fn at_noon() -> Dependencies {
    Dependencies {
        clock: Clock::fixed(NOON).0,
        ..Dependencies::default()
    }
}

pub async fn relay_at_noon(sources: &'static [&'static str]) -> TestApp {
    Setup {
        sources,
        dependencies: at_noon(),
        ..Setup::default()
    }
    .start()
    .await
}

/// An event signed this many seconds before noon.
pub fn signed(seconds_ago: i64) -> NewEvent<'static> {
    signed_event(Some(NOON - Duration::seconds(seconds_ago)))
}

/// The age in seconds of an event outside the five-minute window.
pub const STALE: i64 = 600;

/// The age in seconds of an event inside the window.
pub const FRESH: i64 = 60;

pub async fn relay_with(seconds_ago: &[i64]) -> TestApp {
    let relay = relay_at_noon(&["render"]).await;
    for ago in seconds_ago {
        relay.writer.append_quietly(&signed(*ago)).await;
    }
    relay
}

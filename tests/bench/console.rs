//! `--console`: what the relay does for somebody who watches the live list of events. The browser's
//! own work is left out, because it runs on another machine.

use crate::options::Options;
use crate::relay::{Testbed, stop};
use hooks_testkit::http::{exchange, request};
use hooks_testkit::process::Service;
use hooks_testkit::relay::ADMIN;
use hooks_testkit::sse::{ReadOutcome, Stream};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The stream that `live.js` follows when more than ten events arrive in a second.
const STREAM_PATH: &str = "/events/live?count=1";
/// How often `counts.js` loads the counts and the histogram.
const COUNTS_EVERY: Duration = Duration::from_secs(15);

/// Runs a measurement that has no inspector of its own. With `--console`, every build gets one.
pub async fn beside<T>(
    relay: &Testbed,
    options: &Options,
    measurement: impl Future<Output = T>,
) -> T {
    if !options.console {
        return measurement.await;
    }

    let inspector = relay.start("hooks-inspector").await;
    let result = open_during(relay, &inspector, options, measurement).await;
    stop(&inspector).await;
    result
}

/// Runs a measurement, and with `--console` watches this build's list meanwhile. Nobody watches
/// another build, so that the ratio includes the whole cost.
pub async fn open_during<T>(
    relay: &Testbed,
    inspector: &Service,
    options: &Options,
    measurement: impl Future<Output = T>,
) -> T {
    let is_this_build = relay.folder.is_empty();
    if !options.console || !is_this_build {
        return measurement.await;
    }

    let address = inspector.address().await;
    tokio::select! {
        result = measurement => result,
        never = watch(address) => never,
    }
}

async fn watch(inspector: SocketAddr) -> ! {
    let bearer = format!("Bearer {ADMIN}");
    let counts = request(
        "GET",
        "/events?counts=1",
        &[("Authorization", &bearer)],
        b"",
    );
    let mut stream = Stream::open(inspector, STREAM_PATH, ADMIN).await;

    loop {
        let page = exchange(inspector, &counts).await;
        assert_eq!(page.status, 200, "{}", page.text());

        let counted_at = Instant::now();
        while let Some(remaining) = COUNTS_EVERY.checked_sub(counted_at.elapsed()) {
            if let ReadOutcome::End(_) = stream.try_next(remaining).await {
                stream = Stream::open(inspector, STREAM_PATH, ADMIN).await;
            }
        }
    }
}

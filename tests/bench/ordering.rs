//! `ordering`: delivers a backlog to a receiver that takes 100 ms, with each kind of order. Other
//! settings have their defaults, and every measurement has a new database.

use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, Values};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::sleep;

const HANDLER_TIME: Duration = Duration::from_millis(100);
/// The time that the window needs to reach its full size.
const WARM_UP: Duration = Duration::from_secs(4);
/// Events per second of the run. `max_in_flight` allows 2,000, so the backlog lasts to the end.
const BACKLOG: f64 = 2_500.0;
/// The options of `subscriptions add`. Without `--against`, the ratio compares keys with a filter,
/// which creates deliveries in the same way.
const SIDES: [(&str, &[&str]); 5] = [
    ("1,000 keys", &["--ordering-key", "customer"]),
    ("1 key", &["--ordering-key", "data.id"]),
    ("ordered", &["--ordered"]),
    ("no order", &[]),
    ("no order, a filter", &["--where", "customer>=0"]),
];

pub async fn run(options: &Options) {
    let mut report = ScenarioResults::new(options);

    if options.against.is_some() {
        for (name, settings) in SIDES {
            let measure = async |build: &String| measure(build, settings, options).await;
            report.compare(name, &options.builds(), measure).await;
        }
    } else {
        let sides = SIDES.map(|(name, settings)| (name.to_owned(), settings));
        let measure = async |settings: &&[&str]| measure("", settings, options).await;
        report.compare("receiver of 100 ms", &sides, measure).await;
    }
    report.finish();
}

async fn measure(build: &str, settings: &[&str], options: &Options) -> Values {
    let relay = Testbed::from_build(build).await;
    let (address, received) = receiver::counting(HANDLER_TIME).await;
    relay.subscribe("sink", "s0", address, settings).await;

    let warm_up = if options.rounds == 0 {
        HANDLER_TIME
    } else {
        WARM_UP
    };
    let backlog = ((warm_up + options.seconds).as_secs_f64() * BACKLOG) as usize;
    relay.store_for_customers("s0", backlog).await;

    let worker = relay.start("hooks-push-worker").await;
    sleep(warm_up).await;
    received.store(0, Ordering::Relaxed);
    sleep(options.seconds).await;
    let delivered = received.load(Ordering::Relaxed) as f64;

    stop(&worker).await;
    vec![(
        "delivered per second".to_owned(),
        delivered / options.seconds.as_secs_f64(),
    )]
}

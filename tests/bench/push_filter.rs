//! `push-filter`: sends as many webhooks to one source as ingest accepts, while a push-worker
//! applies the different filters of 1,000 subscriptions to them. The baselines are the same load
//! with one of the subscriptions, and with none.

use crate::ingest::{ONE_SOURCE, accepted};
use crate::options::Options;
use crate::receiver;
use crate::relay::{Testbed, stop};
use crate::report::{ScenarioResults, counted};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::until;
use std::slice;
use std::time::{Duration, Instant};

const FILTERS: usize = 1_000;
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(600);
/// Every event whose number ends in 07 matches one of the filters. The number must have five
/// digits.
const MATCHING: &str = "select count(*) from events
    where sequence > $1 and convert_from(body, 'UTF8')::jsonb->'data'->>'id' ~ '[0-9]{3}07$'";

pub async fn run(options: &Options) {
    let relay = Testbed::new().await;
    let receiver = receiver::start(|_| Duration::ZERO).await;
    let subscription = |number: usize| {
        let filter = format!("data.id$={:05}", number * 100 + 7);
        format!("    f{number}: {{source: s0, url: 'http://{receiver}/', where: '{filter}'}}\n")
    };
    let subscriptions: String = (0..FILTERS).map(subscription).collect();
    let file = ConfigFile::write(&format!(
        "sources:\n  s0: {{verifier: github, secret: benchmark}}\n\
         push:\n  subscriptions:\n{subscriptions}"
    ));

    relay.store("s0", 0, b"").await;
    relay
        .operate(&[
            "subscriptions",
            "apply",
            "--yes",
            "--json",
            file.path().to_str().expect("a path"),
        ])
        .await;

    let ingest = relay.start("hooks-ingest").await;
    let address = [ingest.address().await];
    let count = async |sql: &str, after: i64| {
        relay
            .client
            .query_one(sql, &[&after])
            .await
            .expect("a number")
            .get::<_, i64>(0)
    };

    let mut report = ScenarioResults::new(options);
    let sides = [FILTERS, 1, 0].map(|filters| (counted(filters, "filter"), filters));
    let measure = async |filters: &usize| {
        let sql = "update subscription_cursors c set cursor = h.last_sequence,
                state = case when substr(s.name, 2)::bigint < $1 then 'active' else 'paused' end
            from source_heads h, subscriptions s
            where h.source = c.source and s.id = c.subscription_id";
        relay.database.execute(sql, &[&(*filters as i64)]).await;
        let first = count(
            "select last_sequence from source_heads where source = 's0' and $1 = 0::bigint",
            0,
        )
        .await;

        let worker = relay.start("hooks-push-worker").await;
        let services = [
            ("ingest", slice::from_ref(&ingest)),
            ("worker", slice::from_ref(&worker)),
        ];

        let meter = relay.meter(&services).await;
        let cpu_before = worker.cpu_seconds();
        let events = accepted(&address, ONE_SOURCE, &None, options.seconds).await;
        let mut values = meter.end(events).await;

        if *filters == FILTERS {
            let ended = Instant::now();
            let behind =
                "select count(*) from subscription_cursors join source_heads using (source)
                where cursor < last_sequence and $1 = 0::bigint";
            until(BACKLOG_TIMEOUT, "the filters to be applied", async || {
                count(behind, 0).await == 0
            })
            .await;

            let each = (worker.cpu_seconds() - cpu_before) * 1e6 / events / FILTERS as f64;
            values.push(("worker µs per filter".to_owned(), each));
            values.push(("seconds behind".to_owned(), ended.elapsed().as_secs_f64()));

            let created = count("select count(*) from deliveries where sequence > $1", first).await;
            assert_eq!(
                created,
                count(MATCHING, first).await,
                "deliveries and matching events"
            );
            values.push(("deliveries".to_owned(), created as f64));
        }

        stop(&worker).await;
        values
    };

    report
        .compare("one source, 64 connections", &sides, measure)
        .await;
    stop(&ingest).await;
    report.finish();
}

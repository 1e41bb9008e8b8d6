//! Finding a time among the 200,000 events of one day.

use crate::test_app::TestApp;
use hooks_inspector::statements;
use hooks_postgres::number_parameters;
use serde_json::Value;

#[tokio::test]
async fn list_costs_the_same_anywhere_in_a_long_day() {
    let app = TestApp::open().await;
    let client = app.db.client().await;
    client
        .batch_execute(
            "insert into source_heads (source, last_sequence) values ('alpha', 200000)
             on conflict do nothing;
             insert into events (source, sequence, received_at, event_id, dedupe_key,
                 method, target, headers, exact, body, body_sha256)
             select 'alpha', n, date_trunc('day', now() at time zone 'UTC') at time zone 'UTC'
                 + make_interval(secs => n / 4),
                 'evt_' || n, '', 'POST', '/', '', true, '{}', sha256('{}')
                 from generate_series(1, 200000) n;
             insert into event_days (source, day, first_sequence)
             values ('alpha', (now() at time zone 'UTC')::date, 1);
             analyze events",
        )
        .await
        .expect("a long day");

    let sql = statements()
        .into_iter()
        .find(|sql| sql.name == "events::RANGES")
        .expect("the statement");
    client
        .batch_execute(&format!(
            "set plan_cache_mode = force_custom_plan; prepare ranges as {}",
            number_parameters(sql.text)
        ))
        .await
        .expect("prepared");

    let day = "date_trunc('day', now() at time zone 'UTC') at time zone 'UTC'";
    for seconds in [1_000, 25_000, 49_000] {
        let until = format!("{day} + interval '{seconds} seconds'");
        // The values follow the first appearance of their names in ranges.sql.
        let explain = format!(
            "explain (format json, analyze, buffers) execute ranges(
                 false, null, {day}, {day} + interval '1 day', null, {until}, null, null,
                 array['alpha'], ({day})::date)"
        );

        // A run also reads the catalog if it is the first, or if other tests have invalidated the
        // session's caches.
        let mut pages = Vec::new();
        for _ in 0..4 {
            let plan: Value = client
                .query_one(&explain, &[])
                .await
                .expect("explained")
                .get(0);
            let blocks = |name: &str| plan[0]["Plan"][name].as_i64().unwrap_or(0);
            pages.push(blocks("Shared Hit Blocks") + blocks("Shared Read Blocks"));
        }

        assert!(
            pages.iter().any(|pages| *pages < 400),
            "{pages:?} pages at {seconds} s"
        );
    }
}

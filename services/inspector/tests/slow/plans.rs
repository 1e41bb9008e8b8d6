//! Checks the plans of statements on a log with many partitions: each reads few pages of one day.

use crate::support::test_app::{Stored, TestApp};
use hooks_inspector::statements;
use serde_json::Value;

const DAYS: i32 = 400;

/// Collects the scanned partitions of the log from a plan.
fn collect_partitions(plan: &Value, partitions: &mut Vec<String>) {
    if let Some(name) = plan["Relation Name"].as_str()
        && name.starts_with("events_2")
    {
        partitions.push(name.to_owned());
    }
    for inner in plan["Plans"].as_array().into_iter().flatten() {
        collect_partitions(inner, partitions);
    }
}

/// Creates a partition for each day, and a few events.
async fn create_long_log(app: &TestApp) {
    let client = app.db.client().await;
    client
        .batch_execute(&format!(
            "set role hooks_owner;
             do $$ begin for n in 0..{DAYS} loop
                 perform create_events_partition((now() at time zone 'UTC')::date - n);
                 end loop; end $$"
        ))
        .await
        .expect("partitions");

    app.store("alpha", "1 hour", &[Stored::with_body(b"{}"); 3])
        .await;
}

/// The name of each statement on the log, with arguments for it.
fn calls() -> Vec<(&'static str, String)> {
    let today = "date_trunc('day', now() at time zone 'UTC') at time zone 'UTC'";
    let tomorrow = format!("({today} + interval '1 day')");
    vec![
        (
            "events::LIST",
            format!("array['alpha'], array[0], array[3], array[50], false, {today}, {tomorrow}"),
        ),
        (
            "events::CONTENTS",
            format!("array['alpha'], array[0], array[3], true, {today}, {tomorrow}"),
        ),
        (
            "events::RANGES",
            format!(
                "false, now(), {today}, {tomorrow}, null, now(), 'beta', 1, array['alpha'], \
                 ({today})::date"
            ),
        ),
        (
            "events::SHOW",
            format!("1000, 'alpha', 1, {today}, {tomorrow}"),
        ),
        (
            "managed::COUNT_OLDER",
            format!("'alpha', {today}, {tomorrow}, 50"),
        ),
        ("erased::SHOW", format!("'alpha', 1, {today}, {tomorrow}")),
        (
            "stored_body::BODY",
            format!("1000, 'alpha', 1, {today}, {tomorrow}"),
        ),
        (
            "events::NEWEST",
            format!("'alpha', 4, {today}, {tomorrow}, 50, 1000"),
        ),
        (
            "events::OLDEST",
            format!("array[1], array[3], 'alpha', {today}, {tomorrow}, 50, 1000"),
        ),
        (
            "events::AFTER",
            format!("'alpha', 1, 50, {today}, {tomorrow}"),
        ),
        (
            "store::CONTENTS",
            format!("'alpha', 1, {today}, {tomorrow}, 50, 1000"),
        ),
        ("store::INTACT", format!("'alpha', 1, {today}, {tomorrow}")),
        (
            "store::TYPES_AND_SIZES",
            format!("'alpha', array[1, 3], {today}, {tomorrow}"),
        ),
        (
            "sources::YOUNG",
            format!("array['alpha'], {today}, {tomorrow}, {today}"),
        ),
        (
            "summaries::READ",
            format!("array['alpha'], array[3], array[true], 1000, {today}, {tomorrow}"),
        ),
        (
            "index::PAGE",
            format!("1000, 'alpha', 1, {today}, {tomorrow}, 50"),
        ),
    ]
}

#[tokio::test]
async fn each_statement_on_the_log_reads_one_day() {
    let app = TestApp::open().await;
    create_long_log(&app).await;
    let client = app.db.client().await;
    client
        .batch_execute("set plan_cache_mode = force_custom_plan")
        .await
        .expect("set");

    let calls = calls();

    // The push-worker's growth test checks the plans of operators' actions.
    let log_statements: Vec<_> = statements()
        .into_iter()
        .filter(|sql| !hooks_inspector_domain::push::STATEMENTS.contains(sql))
        .filter(|sql| {
            sql.text.contains("from hooks_relay.events")
                || sql.text.contains("join hooks_relay.events")
        })
        .collect();

    for sql in &log_statements {
        let (_, params) = calls
            .iter()
            .find(|(name, _)| *name == sql.name)
            .unwrap_or_else(|| panic!("{} is missing: add its parameters to `calls`", sql.name));
        let text = hooks_postgres::number_parameters(sql.text);
        let prepare = format!("prepare {:?} as {text}", sql.name);
        client
            .batch_execute(&prepare)
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));

        let explain = format!(
            "explain (format json, analyze, buffers) execute {:?}({params})",
            sql.name
        );
        let row = client
            .query_one(&explain, &[])
            .await
            .unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
        let plan: Value = row.get(0);

        let mut partitions = Vec::new();
        collect_partitions(&plan[0]["Plan"], &mut partitions);
        assert!(partitions.len() <= 2, "{} scans {partitions:?}", sql.name);
        let pages = plan[0]["Plan"]["Shared Hit Blocks"].as_i64().unwrap_or(0)
            + plan[0]["Plan"]["Shared Read Blocks"].as_i64().unwrap_or(0);
        assert!(pages < 200, "{} reads {pages} pages", sql.name);
    }

    assert_eq!(log_statements.len(), calls.len());
}

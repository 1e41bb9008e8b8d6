//! Reads from `pg_stat_statements` what the services' statements cost.
//!
//! A statement inside a function counts as part of the one that called the function.

use crate::report::Values;
use hooks_testkit::pg::ClusterOptions;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio_postgres::Client;

/// The view leaves out other databases, and the statements of the benchmark itself.
const INSTALL: &str = "
    create extension pg_stat_statements schema public;
    create view public.service_statements as
    select query, calls, plans, total_plan_time as plan_ms, total_exec_time as exec_ms, rows,
        shared_blks_hit + shared_blks_read as buffers
    from public.pg_stat_statements
    where dbid = (select oid from pg_database where datname = current_database())
        and pg_get_userbyid(userid) <> current_user";
const TOTALS: &str = "
    select sum(calls)::float8 as calls, sum(plans)::float8 as plans, sum(plan_ms) as plan_ms,
        sum(plan_ms + exec_ms) as total_ms
    from public.service_statements";
const SLOWEST: &str = r"
    select calls, plans, plan_ms, exec_ms, rows, buffers,
        left(trim(regexp_replace(query, '(\s|--[^\n]*)+', ' ', 'g')), 70) as beginning
    from public.service_statements
    order by plan_ms + exec_ms desc
    limit 14";

static IS_PROFILING: AtomicBool = AtomicBool::new(false);

pub fn set_profiling(is_on: bool) {
    IS_PROFILING.store(is_on, Ordering::Relaxed);
}

/// Whether `--statements` was given.
pub fn is_profiling() -> bool {
    IS_PROFILING.load(Ordering::Relaxed)
}

/// The options of a cluster that tracks statements, which costs it some CPU time.
pub fn tracking_cluster() -> ClusterOptions {
    ClusterOptions::durable()
        .with("shared_preload_libraries", "pg_stat_statements")
        .with("pg_stat_statements.track_planning", "on")
}

/// The options of a cluster that tracks statements if `--statements` was given.
pub fn cluster_options() -> ClusterOptions {
    if is_profiling() {
        tracking_cluster()
    } else {
        ClusterOptions::durable()
    }
}

/// Prepares a database of a [`tracking_cluster`] for the functions below.
pub async fn install(client: &Client) {
    client.batch_execute(INSTALL).await.expect("the extension");
}

pub async fn reset(client: &Client) {
    let sql = "select public.pg_stat_statements_reset()";
    client.batch_execute(sql).await.expect("a reset");
}

/// The totals per second. `elapsed` is the time since [`reset`].
pub async fn rates(client: &Client, elapsed: Duration) -> Values {
    let totals = client.query_one(TOTALS, &[]).await.expect("the totals");

    let mut values = Vec::new();
    for (unit, column) in [
        ("statements per second", "calls"),
        ("planned anew per second", "plans"),
        ("ms in statements per second", "total_ms"),
        ("ms of that in planning", "plan_ms"),
    ] {
        let total: Option<f64> = totals.get(column);
        let rate = total.unwrap_or_default() / elapsed.as_secs_f64();
        values.push((unit.to_owned(), rate));
    }
    values
}

/// Prints the statements that have taken the most time since [`reset`], without their comments.
pub async fn print_slowest(client: &Client) {
    println!("   calls   plans   plan ms   exec ms     rows   buffers  statement");
    for row in client.query(SLOWEST, &[]).await.expect("the statements") {
        println!(
            "{:>8}{:>8}{:>10.2}{:>10.2}{:>9}{:>10}  {}",
            row.get::<_, i64>("calls"),
            row.get::<_, i64>("plans"),
            row.get::<_, f64>("plan_ms"),
            row.get::<_, f64>("exec_ms"),
            row.get::<_, i64>("rows"),
            row.get::<_, i64>("buffers"),
            row.get::<_, &str>("beginning"),
        );
    }
}

//! Claims must stay cheap as the database grows: statements only use one partition, and the backlog of one subscription
//! does not slow down others.

use crate::rig::*;
use hooks_core::db::Sql;
use hooks_push_worker::store::STATEMENTS;
use hooks_testkit::db::TestDb;

/// The partitions in the plan of a statement with these arguments.
async fn partitions_in_plan(client: &tokio_postgres::Client, sql: Sql, args: &str) -> Vec<String> {
    let prepare = format!("prepare {:?} as {}", sql.name, sql.text);
    client.batch_execute(&prepare).await.unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    let explain = format!("explain (costs off) execute {:?}({args})", sql.name);
    let rows = client.query(&explain, &[]).await.unwrap_or_else(|error| panic!("{}: {error:?}", sql.name));
    let plan: Vec<String> = rows.iter().map(|row| row.get(0)).collect();
    let mut names: Vec<String> = plan
        .iter()
        .flat_map(|line| line.split_whitespace())
        .filter(|word| word.starts_with("events_2"))
        .map(|word| word[..15].to_owned())
        .collect();
    names.sort();
    names.dedup();
    names
}

fn named(all: &[Sql], name: &str) -> Sql {
    *all.iter().find(|sql| sql.name == name).unwrap_or_else(|| panic!("no statement {name}"))
}

#[tokio::test]
async fn statements_use_only_one_of_400_partitions() {
    let db = TestDb::create().await;
    db.execute(
        "select create_events_partition(((now() at time zone 'UTC')::date - n)) from generate_series(0, 400) n",
        &[],
    )
    .await;
    let client = db.client().await;
    client.batch_execute("set plan_cache_mode = force_custom_plan").await.expect("set");
    let day = "(now() at time zone 'UTC')::date - 100";
    let lower = format!("(({day})::timestamp at time zone 'UTC')");
    let upper = format!("(({day} + 1)::timestamp at time zone 'UTC')");
    let token = "'00000000-0000-0000-0000-000000000000'";
    let worker = [
        (
            "store::FAN_OUT",
            format!(
                "1, '{{a}}', '{{1}}', '{{d}}', array[{token}]::uuid[], 60, 'w', {day}, {lower}, {upper}, 1"
            ),
        ),
        ("store::FETCH_EVENTS", format!("'{{a}}', '{{1}}', '{{1}}', {lower}, {upper}, 10")),
        ("store::FETCH_BODY", format!("'a', 1, {lower}")),
    ];
    for (name, args) in &worker {
        let seen = partitions_in_plan(&client, named(STATEMENTS, name), args).await;
        assert_eq!(seen.len(), 1, "{name}: {seen:?}");
    }
    let operators = [
        ("statements::RETRY_DELIVERY", format!("'d', {lower}, {upper}")),
        ("statements::RETRY_PICKED", format!("'{{d}}', {lower}, {upper}")),
        ("statements::FIND_EVENT", format!("'a', 1, {lower}, {upper}")),
    ];
    for (name, args) in &operators {
        let seen =
            partitions_in_plan(&client, named(hooks_inspector::ops::push::STATEMENTS, name), args).await;
        assert_eq!(seen.len(), 1, "{name}: {seen:?}");
    }
}

#[tokio::test]
async fn backlog_of_one_subscription_does_not_slow_down_others() {
    let rig = Rig::new().await;
    let heavy = rig.subscribe("heavy", "http://127.0.0.1:9/heavy").await;
    let light = rig.subscribe("light", "http://127.0.0.1:9/light").await;
    rig.many_events(50_000).await;
    // This is the state after an operator has replayed everything.
    rig.db
        .execute(
            "insert into deliveries (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
             select 'dlv_' || sequence, $1, source, sequence, received_at, 'pending', now() - interval '1 hour'
             from events where source = $2",
            &[&heavy, &SOURCE],
        )
        .await;
    rig.db.execute("analyze deliveries", &[]).await;
    let session = rig.session().await;
    let claims = claim_up_to(&session, 10).await;
    let of = |id: &str| claims.iter().filter(|claim| claim.subscription == id).count();
    assert_eq!((of(&heavy), of(&light)), (5, 5), "an even share");
    // Count the rows that a claim reads, because its duration would vary.
    let reads = |row: tokio_postgres::Row| row.get::<_, i64>(0);
    let count =
        "select idx_tup_fetch + seq_tup_read from pg_stat_xact_user_tables where relname = 'deliveries'";
    session.batch_execute("begin").await.expect("begin");
    let before = reads(session.query_one(count, &[]).await.expect("stats"));
    let pick = hooks_push_worker::store::Pick {
        protocol: 1,
        paused_sources: &[],
        skip: &[],
        limit: 10,
        only_proven: false,
        min_due: time::OffsetDateTime::UNIX_EPOCH,
    };
    let picked = hooks_push_worker::store::pick(&session, &pick).await.expect("picked");
    let after = reads(session.query_one(count, &[]).await.expect("stats"));
    session.batch_execute("rollback").await.expect("rollback");
    assert_eq!(picked.len(), 2);
    assert!(after - before < 100, "{} rows read to select subscriptions", after - before);
}

#[tokio::test]
async fn plan_for_an_empty_table_does_not_read_finished_deliveries() {
    let rig = Rig::new().await;
    rig.db.execute("vacuum analyze deliveries", &[]).await;
    let sql =
        "set enable_seqscan = off; set enable_bitmapscan = off; explain select * from subscription_room";
    let plan = rig.session().await.simple_query(sql).await.expect("a plan");
    let lines = plan.iter().filter_map(|message| match message {
        tokio_postgres::SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    let scans: Vec<&str> = lines.filter(|line| line.contains(" on deliveries")).collect();
    assert!(scans.len() == 2 && scans.iter().all(|scan| scan.contains("deliveries_due")), "{scans:?}");
}

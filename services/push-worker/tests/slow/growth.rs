//! Claims must stay cheap as the database grows: statements only use one partition, and the backlog
//! of one subscription does not slow down others.

use crate::support::rig::{
    Rig, SOURCE, backlog_size, claim_request, claim_up_to, count_claims_of, release,
};
use hooks_core::db::PROTOCOL_VERSION;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, Sql, connect};
use hooks_push_worker::claim::batch::ClaimRequest;
use hooks_push_worker::claim::plan::SEARCH_LIMITS;
use hooks_push_worker::store::{self, LockRequest, STATEMENTS};
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::{TIMEOUT, until};
use std::time::Duration;

/// The partitions in the plan of a statement with these arguments.
async fn partitions_in_plan(
    client: &tokio_postgres::Client,
    name: &str,
    text: &str,
    args: &str,
) -> Vec<String> {
    let text = hooks_postgres::number_parameters(text);
    let prepare = format!("prepare {name:?} as {text}");
    client
        .batch_execute(&prepare)
        .await
        .unwrap_or_else(|error| panic!("{name}: {error:?}"));
    let explain = format!("explain (costs off) execute {name:?}({args})");
    let rows = client
        .query(&explain, &[])
        .await
        .unwrap_or_else(|error| panic!("{name}: {error:?}"));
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
    *all.iter()
        .find(|sql| sql.name == name)
        .unwrap_or_else(|| panic!("no statement {name}"))
}

#[tokio::test]
async fn statements_use_only_one_of_400_partitions() {
    let db = TestDb::create().await;
    db.execute(
        "select create_events_partition(((now() at time zone 'UTC')::date - n))
         from generate_series(0, 400) n",
        &[],
    )
    .await;
    let client = db.client().await;
    client
        .batch_execute("set plan_cache_mode = force_custom_plan")
        .await
        .expect("set");
    let day = "(now() at time zone 'UTC')::date - 100";
    let lower = format!("(({day})::timestamp at time zone 'UTC')");
    let upper = format!("(({day} + 1)::timestamp at time zone 'UTC')");
    let token = "'00000000-0000-0000-0000-000000000000'";
    // The values follow the order in which the parameters first appear in each statement.
    let worker = [
        (
            "store::FAN_OUT",
            format!(
                "'{{a}}', '{{a}}', '{{0}}', '{{1}}', '{{f}}', '{{1}}', '{{1}}', {lower}, {upper}, 1, \
                 {day}, now(), '{{d}}', array[{token}]::uuid[], 60, 'w'"
            ),
        ),
        (
            "store::FETCH_EVENTS",
            format!("10, '{{a}}', '{{1}}', '{{1}}', {lower}, {upper}"),
        ),
        (
            "store::FETCH_CLAIMED",
            format!("10, '{{a}}', now(), 60, {lower}, {upper}"),
        ),
        (
            "store::PUT_FIRST",
            format!("'d', 's', 'a', 1, {lower}, {upper}"),
        ),
    ];
    for (name, args) in &worker {
        let text = match store::DAY_STATEMENTS.iter().find(|sql| sql.name == *name) {
            Some(sql) => sql.text_for("hooks_relay.events"),
            None => named(STATEMENTS, name).text.to_owned(),
        };
        let seen = partitions_in_plan(&client, name, &text, args).await;
        assert_eq!(seen.len(), 1, "{name}: {seen:?}");
    }
    let operators = [
        (
            "statements::RETRY_PICKED",
            format!("null, '{{d}}', 's', '{{1}}', {lower}, {upper}"),
        ),
        (
            "statements::FIND_EVENT",
            format!("'a', 1, {lower}, {upper}"),
        ),
    ];
    for (name, args) in &operators {
        let seen = partitions_in_plan(
            &client,
            name,
            named(hooks_inspector_domain::push::STATEMENTS, name).text,
            args,
        )
        .await;
        assert_eq!(seen.len(), 1, "{name}: {seen:?}");
    }
}

#[tokio::test]
async fn backlog_of_one_subscription_does_not_slow_down_others_at_any_size() {
    let rig = Rig::new().await;
    let heavy = rig.subscribe("heavy", "http://127.0.0.1:9/heavy").await;
    let light = rig.subscribe("light", "http://127.0.0.1:9/light").await;
    rig.many_events(backlog_size() / 4).await;

    // This is the state after an operator has replayed everything.
    rig.db
        .execute(
            "insert into deliveries
             (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
             select 'dlv_' || sequence, $1, source, sequence, received_at, 'pending',
                 now() - interval '1 hour'
             from events where source = $2",
            &[&heavy, &SOURCE],
        )
        .await;
    rig.db.execute("analyze deliveries", &[]).await;

    let connection = rig.connection().await;
    let claims = claim_up_to(&connection, 10).await;

    assert_eq!(count_claims_of(&claims, &heavy), 5, "an even share");
    assert_eq!(count_claims_of(&claims, &light), 5, "an even share");

    let (locked, read) =
        rows_read_by_lock(&rig.claiming_session().await, &[], &[heavy, light]).await;
    assert!(
        locked == 2 && read < 100,
        "{read} rows read to select {locked} subscriptions"
    );
}

/// How many subscriptions a claim locks, and how many cursors and deliveries it reads. Its
/// duration would vary.
async fn rows_read_by_lock(
    connection: &Connection,
    sources: &[String],
    subscriptions: &[SubscriptionId],
) -> (usize, i64) {
    let count = "select sum(idx_tup_fetch + seq_tup_read)::bigint from pg_stat_xact_user_tables
        where relname in ('deliveries', 'subscription_cursors', 'subscriptions')";
    let rows_read = async || -> i64 {
        connection
            .query_one(count, &[])
            .await
            .expect("stats")
            .get(0)
    };

    connection.batch_execute("begin").await.expect("begin");
    let before = rows_read().await;
    let lock = LockRequest {
        expected: None,
        excluded: &[],
        protocol: PROTOCOL_VERSION,
        sources,
        subscriptions,
        paused_sources: &[],
        limit: 10,
        only_proven: false,
        search: SEARCH_LIMITS,
    };
    let selection = store::lock(connection, &lock).await.expect("locked");
    (selection.locked.len(), rows_read().await - before)
}

#[tokio::test]
async fn claim_reads_nothing_of_subscriptions_that_are_idle_or_wait_for_a_retry() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    let others = "insert into subscriptions (id, name, source, url, secret, created_by)
            select 'sub_' || n, n, 'other', 'http://127.0.0.1:9/', '', 'test'
                from generate_series(1, 2000) n;
        insert into subscription_cursors (subscription_id, source, cursor)
            select 'sub_' || n, 'other', 0 from generate_series(1, 2000) n;
        insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, attempts, cycle_attempts,
            next_attempt_at)
            select 'dlv_' || n, 'sub_' || n, 'other', 1, now(), 'pending', 1, 1,
                now() + interval '1 hour' from generate_series(1, 1000) n;
        analyze";
    rig.db
        .client()
        .await
        .batch_execute(others)
        .await
        .expect("stored");
    rig.events(1).await;

    let (locked, read) =
        rows_read_by_lock(&rig.claiming_session().await, &[SOURCE.to_owned()], &[]).await;
    assert!(
        locked == 1 && read < 20,
        "{read} rows read to select {locked} subscriptions"
    );
}

#[tokio::test]
async fn slow_claims_are_planned_again_but_not_each_time() {
    let db = TestDb::create().await;
    let proxy = Proxy::to_database(&db.url()).await;
    let target = DatabaseTarget::parse(&proxy.url(&db.url()).into()).expect("a URL");
    let connection = connect(&target, &ConnectionOptions::service("test"))
        .await
        .expect("a session");
    let discarded = proxy.count(At::statement("discard").always());
    let slow = async || {
        connection
            .replan_if_slow(std::time::Duration::from_secs(1))
            .await;
        discarded.fired()
    };

    until(TIMEOUT, "a slow claim that keeps its plans", async || {
        slow().await == slow().await
    })
    .await;
    let before = discarded.fired();
    until(TIMEOUT, "new plans", async || slow().await > before).await;
}

/// Locking and measuring is one round trip. The fan-out cannot end here, so whatever is sent after it has not
/// waited for a response.
#[tokio::test]
async fn new_event_needs_two_round_trips() {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    let proxy = Proxy::to_database(&rig.db.url_for("push_worker")).await;
    let target =
        DatabaseTarget::parse(&proxy.url(&rig.db.url_for("push_worker")).into()).expect("a URL");
    let connection = connect(&target, &ConnectionOptions::without_limits("test"))
        .await
        .expect("a session");
    let request = ClaimRequest {
        sources: vec![SOURCE.to_owned()],
        ..claim_request(10)
    };
    let claim = || hooks_push_worker::claim::batch::claim(&connection, &request, |_| false);

    // The first claim prepares the statements.
    rig.events(1).await;
    claim().await.expect("a claim");

    rig.events(1).await;
    let blocker = rig.db.client().await;
    blocker
        .batch_execute("begin; lock deliveries in share mode")
        .await
        .expect("a lock");
    let statements = proxy.count(At::sql(|_| true).always());
    let release = async {
        // begin and lock; fan-out, commit, definition, event and confirmation.
        until(TIMEOUT, "seven statements", async || {
            statements.fired() == 7
        })
        .await;
        blocker.batch_execute("commit").await.expect("commit");
    };
    let (batch, ()) = tokio::join!(claim(), release);
    let batch = batch.expect("a claim");

    assert_eq!(batch.claims.len(), 1);
    assert_eq!(batch.events.len(), 1);
    assert_eq!(batch.active.len(), 1);
    assert_eq!(statements.fired(), 7);
}

#[tokio::test]
async fn plan_for_an_empty_table_does_not_read_finished_deliveries() {
    let rig = Rig::new().await;
    rig.db.execute("vacuum analyze deliveries", &[]).await;

    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(1).await;
    rig.run("update subscription_cursors set failing_since = now()")
        .await;

    // The session keeps the plans of its first claim.
    let connection = rig.claiming_session().await;
    release(&connection, &claim_up_to(&connection, 1).await).await;
    rig.run(
        "insert into deliveries (id, subscription_id, source, sequence, received_at, state, completed_at)
         select 'dlv_' || n, subscription_id, source, -n, now(), 'delivered', now()
         from subscription_cursors, generate_series(1, 1000) n",
    )
    .await;

    let (locked, read) = rows_read_by_lock(&connection, &[], &[id]).await;
    assert!(locked == 1 && read < 20, "{read} rows read");
}

#[tokio::test]
async fn deliveries_of_a_slow_claim_are_checked_again_together() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    rig.subscribe("active", &receiver.url("/active")).await;
    let paused = rig.subscribe("paused", &receiver.url("/paused")).await;
    rig.db
        .execute("update subscription_cursors set window_size = 50", &[])
        .await;
    let old_event = NewEvent {
        received_at: Some(time::OffsetDateTime::now_utc() - time::Duration::DAY),
        ..NewEvent::of(SOURCE)
    };
    rig.db.append_copies(&old_event, 50).await;

    // Old events of returned claims are loaded after their subscriptions were confirmed.
    let connection = rig.connection().await;
    release(&connection, &claim_up_to(&connection, 200).await).await;
    let url = rig.db.url_for("push_worker");
    let proxy = Proxy::to_database(&url).await;
    let loading = proxy.pause_when(At::statement("store::FETCH_EVENTS"), gate.clone());
    let confirmations = proxy.count(At::statement("store::CONFIRM"));
    let mut config = rig.config("");
    config.common.database_url = proxy.url(&url).into();
    let worker = rig.start(config, |dependencies| dependencies).await;

    loading.wait(TIMEOUT).await;
    assert_eq!(rig.count("processing").await, 100);

    rig.db
        .execute(
            "update subscription_cursors set state = 'paused' where subscription_id = $1",
            &[&paused],
        )
        .await;

    // Nothing shows from outside that the confirmation has become too old.
    tokio::time::sleep(Duration::from_millis(500)).await;
    gate.open();
    until(TIMEOUT, "every claim to end", async || {
        rig.count("delivered").await >= 50 && rig.count("processing").await == 0
    })
    .await;
    worker.stop().await;

    assert_eq!(
        ["/active", "/paused"].map(|path| receiver.requests_to(path).len()),
        [50, 0]
    );
    assert!(
        (2..20).contains(&confirmations.fired()),
        "{} confirmations",
        confirmations.fired()
    );
}

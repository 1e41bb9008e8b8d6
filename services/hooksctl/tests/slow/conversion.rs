//! `hooksctl migrate` on the stored dump of 1.2.0. The suite's `stored_data` tests check that the
//! services then work with its data.

use crate::support::migrate::{
    assert_same, ctl, dump, execute, migrate, migrated_database, role_prefix, text,
};
use crate::support::relay::assert_says;
use hooks_testkit::db::TestDb;
use hooks_testkit::dump::Dump;
use hooks_testkit::{TIMEOUT, until};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../migrations");

async fn database_of_1_2() -> TestDb {
    Dump::of("1.2.0").load().await
}

async fn execute_as_owner(db: &TestDb, sql: &str) {
    let owner = format!("{}_owner", role_prefix(db));
    let session = format!("set role {owner}; set search_path = hooks_relay");
    execute(db, &format!("{session}; {sql}")).await;
}

/// The schema with its grants. Statements and their lines are sorted, so that the order of columns
/// doesn't matter. Partitions are left out, because their names depend on the day.
async fn schema_in_any_order(db: &TestDb) -> Vec<String> {
    let options = ["--schema-only", "--exclude-table=hooks_relay.events_2*"];
    let lines = dump(db, &options).await;

    let mut statements = Vec::new();
    for statement in lines.split(String::is_empty) {
        let mut lines: Vec<_> = statement.iter().map(|line| without_order(line)).collect();
        lines.sort_unstable();
        statements.push(lines.join("\n"));
    }
    statements.sort_unstable();
    statements
}

fn without_order(line: &str) -> &str {
    // A view lists all columns of `deliveries` wherever it calls a function that returns such rows.
    if line.contains("FROM hooks_relay.")
        && let Some((call, _columns)) = line.split_once("(id, subscription_id, source, sequence")
    {
        return call;
    }
    line.trim_end_matches(',')
}

/// What a new database contains besides its schema, as far as that is the same in each.
async fn bookkeeping(db: &TestDb) -> String {
    let rows = "
        array(select (version, oldest_build, completed_at is null) from schema_versions order by 1),
        array(select (version, name, checksum) from migration_history order by 1),
        array(select (path, checksum) from repeatable_files order by 1),
        (select version from claim_protocol)";
    text(db, rows).await
}

async fn assert_is_converted(db: &TestDb, new: &TestDb) {
    assert_same(
        &schema_in_any_order(new).await,
        &schema_in_any_order(db).await,
    );
    assert_eq!(bookkeeping(db).await, bookkeeping(new).await);

    let again = migrate(db).await.expect_success();
    assert_eq!(again.stdout, "the schema is up to date\n");
}

#[tokio::test]
async fn converted_schema_equals_a_new_one() {
    let db = database_of_1_2().await;
    let identity = "select id from database_identity";
    let identity_before = text(&db, identity).await;

    let check = ctl(&db, &["migrate", "--check"]).await;
    assert_eq!(check.stdout, "missing: the conversion from 1.x\n");
    let output = migrate(&db).await.expect_success();
    assert!(
        output
            .stdout
            .starts_with("applied the conversion from 1.x\n")
    );

    assert_is_converted(&db, &migrated_database().await).await;
    assert_eq!(text(&db, identity).await, identity_before, "not a restore");
}

#[tokio::test]
async fn database_of_a_build_in_between_gets_only_the_remaining_steps() {
    let db = database_of_1_2().await;
    // Those builds have removed the outbox before step 11.
    execute(&db, "drop schema hooks cascade").await;
    for file in [
        "from-1.x/prepare.sql",
        "repeatable/helpers.sql",
        "from-1.x/10_count_gone_deliveries.sql",
        "from-1.x/11_remove_features.sql",
    ] {
        let sql = std::fs::read_to_string(format!("{FOLDER}/{file}")).expect("a file");
        execute_as_owner(&db, &sql).await;
    }
    execute(&db, "insert into schema_versions values (11, 11)").await;

    migrate(&db).await.expect_success();

    assert_is_converted(&db, &migrated_database().await).await;
}

#[tokio::test]
async fn database_from_before_1_2_is_left_alone() {
    let db = database_of_1_2().await;
    execute(&db, "delete from schema_versions where version = 9").await;
    let before = dump(&db, &[]).await;

    let output = migrate(&db).await;

    assert_says(
        &output,
        4,
        &["schema version 8", "`hooksctl migrate` of 1.2.0"],
    );
    assert_same(&before, &dump(&db, &[]).await);
}

#[tokio::test]
async fn interrupted_conversion_changes_nothing() {
    let db = database_of_1_2().await;
    let before = dump(&db, &[]).await;

    // The grants are the last step, and have to wait for this transaction.
    let blocker = db.client().await;
    let block = "begin; grant usage on schema hooks_relay to public";
    blocker.batch_execute(block).await.expect("a grant");
    let interrupt = async {
        let terminate = "select count(pg_terminate_backend(pid)) from pg_stat_activity
            where datname = current_database() and application_name = 'hooksctl migrate'
                and wait_event = 'transactionid' and query like '-- Least privilege%'";
        until(TIMEOUT, "migrate waits", async || {
            text(&db, terminate).await == "1"
        })
        .await;
    };
    let (output, ()) = tokio::join!(migrate(&db), interrupt);
    blocker.batch_execute("rollback").await.expect("rollback");

    assert_says(&output, 5, &["was not converted"]);
    assert_same(&before, &dump(&db, &[]).await);

    migrate(&db).await.expect_success();
    let converted = "select on_failure || ' ' || action from subscriptions
        join audit on subject = subscriptions.id
        where name = 'shop' and action like '%pause%'";
    assert_eq!(text(&db, converted).await, "continue subscription.pause");
}

#[tokio::test]
async fn conversion_is_refused_while_a_service_of_1_x_sends_heartbeats() {
    let db = database_of_1_2().await;
    let processes = "
        insert into service_instances (id, service, version, config_hash, started_at, seen_at)
        values (gen_random_uuid(), 'ingest', '1.2.0', '', now(), now()),
            (gen_random_uuid(), 'subscribe', '1.2.0', '', now(), now() - interval '1 hour'),
            (gen_random_uuid(), 'inspector', '2.0.0', '', now(), now() + interval '1 hour')";
    execute(&db, processes).await;

    let other_prefix = format!("{}x", role_prefix(&db));
    let to_other_roles = ["migrate", "--role-prefix", &other_prefix];
    let before = dump(&db, &["--schema-only"]).await;

    let heartbeat = "update service_instances set seen_at = now() where service = 'ingest'";
    let heartbeats = until(TIMEOUT, "migrate ends", async || {
        execute(&db, heartbeat).await;
        false
    });
    let output = tokio::select! {
        output = ctl(&db, &to_other_roles) => output,
        () = heartbeats => unreachable!("the condition is never true"),
    };
    assert_says(&output, 4, &["still using the database (ingest)"]);
    assert_same(&before, &dump(&db, &["--schema-only"]).await);

    // A killed process leaves its row behind.
    let killed = "update service_instances set seen_at = now() - interval '28 seconds'
        where service = 'ingest'";
    execute(&db, killed).await;
    migrate(&db).await.expect_success();
}

#[tokio::test]
async fn conversion_is_refused_if_a_service_starts_while_it_waits_for_locks() {
    let db = database_of_1_2().await;
    let starting = db.client().await;
    let first_heartbeat = "begin;
        insert into service_instances (id, service, version, config_hash, started_at, seen_at)
        values (gen_random_uuid(), 'ingest', '1.2.0', '', now(), now() + interval '1 hour')";
    starting
        .batch_execute(first_heartbeat)
        .await
        .expect("a row");

    let commit = async {
        let waits = "exists (select from pg_stat_activity
            where datname = current_database() and query like '%lock_for_migration(variadic%'
                and application_name = 'hooksctl migrate')";
        until(TIMEOUT, "migrate waits", async || {
            text(&db, waits).await == "true"
        })
        .await;
        starting.batch_execute("commit").await.expect("commit");
    };
    let (output, ()) = tokio::join!(migrate(&db), commit);

    assert_says(&output, 4, &["was not converted", "the database (ingest)"]);
}

#[tokio::test]
async fn conversion_waits_for_the_open_requests_of_a_stopping_worker() {
    let db = database_of_1_2().await;
    let claimed = "
        update deliveries
        set state = 'processing', completed_at = null, next_attempt_at = now(),
            claim_token = gen_random_uuid(), claim_expires_at = now() + interval '1 hour'
        where source = 'shop'";
    execute(&db, claimed).await;

    let record_result = async {
        let waits = "exists (select from pg_stat_activity
            where datname = current_database() and state = 'idle'
                and query like '-- The services of 1.x%')";
        until(TIMEOUT, "migrate waits", async || {
            text(&db, waits).await == "true"
        })
        .await;

        let record = "update deliveries
            set state = 'delivered', completed_at = now(), claim_token = null,
                claim_expires_at = null
            where source = 'shop' and (select version from claim_protocol) = 1";
        execute(&db, record).await;
    };
    let (output, ()) = tokio::join!(migrate(&db), record_result);

    assert_says(&output, 0, &["have stopped: push-worker"]);
    let state = "select state from deliveries where source = 'shop'";
    assert_eq!(text(&db, state).await, "delivered");
}

#[tokio::test]
async fn operators_view_is_named_instead_of_dropped() {
    let db = database_of_1_2().await;
    let report = "create view public.report as select source from hooks_relay.provider_heads";
    execute(&db, report).await;
    let before = dump(&db, &[]).await;

    let output = migrate(&db).await;

    assert_says(&output, 1, &["drop your own objects", "report depends on"]);
    assert_same(&before, &dump(&db, &[]).await);
}

#[tokio::test]
async fn outbox_is_dropped_without_stranding_events_or_dropping_the_applications_tables() {
    let db = database_of_1_2().await;
    let application = "
        select hooks.publish('orders', 'order.placed', '{}'::jsonb);
        insert into outboxes (name, seen_at) values ('remote', now());
        create table hooks.of_the_application ();";
    execute(&db, application).await;
    let tables = "select string_agg(tablename, ' ') from pg_tables where schemaname = 'hooks'";

    assert_says(&migrate(&db).await, 4, &["still holds events (1)"]);
    execute(&db, "delete from hooks.outbox").await;

    let output = migrate(&db).await;
    assert_says(&output, 4, &["(remote, shop-database)", "another database"]);
    assert!(text(&db, tables).await.contains("outbox_mover"));
    execute(&db, "delete from outboxes").await;

    migrate(&db).await.expect_success();
    assert_eq!(text(&db, tables).await, "of_the_application");
}

/// The dump has a real outage. This test has the kinds that merge.
#[tokio::test]
async fn open_incidents_are_kept_and_subscriptions_with_a_filter_are_named() {
    let db = database_of_1_2().await;
    let alerts = r#"
        truncate tracked_problems, incidents;
        insert into tracked_problems (kind, subject, subject_kind, severity, since, opened_at)
        values ('blocked', 'both', 'subscription', 'error', now(), null),
            ('retrying', 'both', 'subscription', 'warning', now(), null),
            ('paused', 'other', 'subscription', 'warning', now(), now()),
            ('set_aside', 'other', 'subscription', 'error', now(), now());
        insert into incidents (kind, subject, since, opened_at, closed_at)
        values ('subscription.blocked', 'both', now(), now(), null),
            ('source.silent', 'shop', now(), now(), null),
            ('subscription.failing', 'over', now(), now(), now());

        insert into push_subscriptions (id, name, source, url, secret, created_by, filter)
        values ('sub_1', 'chat', 'hooks.system', 'http://a', '', '', null),
            ('sub_2', 'pager', 'hooks.system', 'http://a', '', '', '{"type": "source.silent"}');"#;
    execute(&db, alerts).await;

    let output = migrate(&db).await.expect_success();

    assert!(output.stderr.contains("check them: pager\n"), "{output:?}");
    let open = "select string_agg(concat_ws(' ', kind, subject_kind, subject), ', ' order by kind)
        from incidents where opened_at is not null and closed_at is null";
    assert_eq!(
        text(&db, open).await,
        "paused subscription other, quarantined subscription other, retrying subscription both, \
         silent source shop"
    );
}

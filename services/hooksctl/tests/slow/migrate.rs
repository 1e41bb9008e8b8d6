//! `hooksctl migrate`: the schema that it creates, its repeatable files, and databases of other
//! builds.

use crate::support::migrate::{
    assert_same, change_files, ctl, dump, empty_database, execute, migrate, migrated_database, text,
};
use crate::support::relay::assert_says;
use hooks_core::db::SCHEMA_VERSION;
use hooks_testkit::{TIMEOUT, until};

/// Tables of an application, with names that the relay uses too.
const APPLICATION: &str =
    "create table public.users (name text); insert into public.users values ('theirs');
    create function public.counted(text) returns int return 1;";

#[tokio::test]
async fn changed_files_and_grants_apply_together_and_let_services_use_the_tables() {
    let db = migrated_database().await;
    let current = dump(&db, &["--schema-only"]).await;
    change_files(&db).await;
    let changed = dump(&db, &["--schema-only"]).await;

    let check = ctl(&db, &["migrate", "--check"]).await;
    assert_eq!(
        check.stdout,
        "missing: repeatable/log.sql\nmissing: repeatable/push.sql\n"
    );

    let reader = db.client().await;
    reader
        .batch_execute("begin; select from subscription_capacity")
        .await
        .expect("a long transaction");
    let meanwhile = async {
        let waits = "exists (select from pg_locks where relation = \
            'subscription_capacity'::regclass and not granted)";
        until(TIMEOUT, "migrate waits", async || {
            text(&db, waits).await == "true"
        })
        .await;

        // The first file needs the table, and the second one the view. This is the lock timeout of
        // a service.
        let service = "set lock_timeout = '2s'; update source_heads set last_sequence = 0;
            select from subscription_capacity";
        execute(&db, service).await;
        assert_same(&changed, &dump(&db, &["--schema-only"]).await);
        reader.batch_execute("commit").await.expect("commit");
    };
    let output = tokio::join!(migrate(&db), meanwhile).0.expect_success();

    assert_eq!(
        output.stdout,
        "applied repeatable/log.sql\napplied repeatable/push.sql\nthe schema is up to date\n"
    );
    assert_same(&current, &dump(&db, &["--schema-only"]).await);
    ctl(&db, &["migrate", "--check"]).await.expect_success();
}

#[tokio::test]
async fn schema_is_not_ready_until_its_files_and_grants_are_applied() {
    let db = migrated_database().await;
    execute(
        &db,
        &format!("update schema_versions set completed_at = null where version = {SCHEMA_VERSION}"),
    )
    .await;
    assert_eq!(
        ctl(&db, &["migrate", "--check"]).await.stdout,
        "missing: grants.sql\n"
    );

    change_files(&db).await;
    execute(&db, "alter table samples rename to hidden").await;
    let before = dump(&db, &[]).await;
    assert_says(&migrate(&db).await, 1, &["samples", "unchanged"]);
    assert_same(&before, &dump(&db, &[]).await);

    let output = ctl(&db, &["tokens", "list"]).await;
    assert_says(&output, 1, &["run `hooksctl migrate`"]);

    execute(&db, "alter table hidden rename to samples").await;
    migrate(&db).await.expect_success();
    ctl(&db, &["tokens", "list"]).await.expect_success();
}

#[tokio::test]
async fn unchanged_files_take_no_lock_and_grants_block_no_service() {
    let db = migrated_database().await;

    // `exclusive` conflicts with every lock except a reader's. No service writes `schema_versions`,
    // and locking `store_problems` would lock the catalog.
    let lock_all = "begin; do $$ declare name text; begin
        for name in
            select oid::regclass from pg_class
            where relnamespace = 'hooks_relay'::regnamespace and relkind in ('r', 'p', 'v')
                and relname not in ('schema_versions', 'store_problems')
        loop execute format('lock table %s in exclusive mode', name); end loop;
    end $$";
    let holder = db.client().await;
    holder.batch_execute(lock_all).await.expect("the locks");

    let output = tokio::time::timeout(TIMEOUT, migrate(&db))
        .await
        .expect("migrate waits for no lock");
    assert_eq!(output.expect_success().stdout, "the schema is up to date\n");
}

#[tokio::test]
async fn newer_database_keeps_its_functions_and_grants() {
    let db = migrated_database().await;
    change_files(&db).await;
    let newer = format!(
        "insert into schema_versions (version, oldest_build)
         values ({SCHEMA_VERSION} + 1, {SCHEMA_VERSION});
         update repeatable_files set checksum = 'other';
         alter function lock_for_migration strict"
    );
    execute(&db, &newer).await;
    let before = dump(&db, &[]).await;

    assert_says(&migrate(&db).await, 0, &["newer build"]);
    assert_same(&before, &dump(&db, &[]).await);
    ctl(&db, &["migrate", "--check"]).await.expect_success();
}

#[tokio::test]
async fn migrate_leaves_an_application_in_public_alone() {
    let db = empty_database().await;
    let tables = ["events", "sessions", "schema_versions", "migration_history"];
    execute(
        &db,
        &tables
            .map(|name| format!("create table {name} as select 1 as id;"))
            .concat(),
    )
    .await;
    execute(&db, APPLICATION).await;
    let before = dump(&db, &["--schema=public"]).await;

    migrate(&db).await.expect_success();

    assert_same(&before, &dump(&db, &["--schema=public"]).await);
    assert_eq!(
        text(
            &db,
            "has_schema_privilege('public', 'hooks_relay', 'usage')"
        )
        .await,
        "false"
    );
}

#[tokio::test]
async fn database_with_another_version_of_a_migration_is_not_migrated() {
    let db = migrated_database().await;
    change_files(&db).await;
    execute(
        &db,
        "update migration_history set checksum = '1' where version = 103",
    )
    .await;
    let before = dump(&db, &[]).await;

    let output = migrate(&db).await;
    assert_says(
        &output,
        4,
        &["create_sources differs", "use an official build"],
    );
    assert!(
        !output.stderr.contains("--volumes"),
        "a released database is worth keeping: {}",
        output.stderr
    );
    assert_same(&before, &dump(&db, &[]).await);
}

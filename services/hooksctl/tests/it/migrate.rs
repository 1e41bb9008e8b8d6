//! `hooksctl migrate`: the schema that it creates, its repeatable files, and databases of other
//! builds.

use crate::support::assert_says;
use hooks_core::db::SCHEMA_VERSION;
use hooks_core::event::delivery::{DeliveryState, FailureReason};
use hooks_inspector_api::accounts::PairingState;
use hooks_inspector_api::audit::AuditOutcome;
use hooks_inspector_api::{Role, TokenKind};
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::encrypted::EncryptedSetting;
use hooks_push_api::{
    DueReason, ErrorKind, OnFailure, Outcome, SignatureRenewal, SubscriptionState, WindowReason,
};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{self, Cluster};
use hooks_testkit::process::{Output, run};
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;

/// Tables of an application, with names that the relay uses too.
const APPLICATION: &str =
    "create table public.users (name text); insert into public.users values ('theirs');
    create function public.counted(text) returns int return 1;";

async fn empty_database() -> TestDb {
    TestDb::empty_on(&Cluster::shared().await).await
}

/// Roles exist once per server, so each database gets its own.
fn role_prefix(db: &TestDb) -> String {
    format!("r{}", db.name())
}

async fn execute(db: &TestDb, sql: &str) {
    db.client()
        .await
        .batch_execute(sql)
        .await
        .unwrap_or_else(|error| panic!("{error:?}"));
}

async fn text(db: &TestDb, expression: &str) -> String {
    db.query_one(&format!("select ({expression})::text"), &[])
        .await
        .get(0)
}

async fn ctl(db: &TestDb, args: &[&str]) -> Output {
    let url = db.url();
    let prefix = role_prefix(db);
    run(
        "hooksctl",
        args,
        &[("HOOKS_DATABASE_URL", &url), ("HOOKS_ROLE_PREFIX", &prefix)],
        b"",
    )
    .await
}

async fn migrate(db: &TestDb) -> Output {
    ctl(db, &["migrate"]).await
}

async fn migrated_database() -> TestDb {
    let db = empty_database().await;
    migrate(&db).await.expect_success();
    db
}

/// Makes the database look as if another build had other versions of two files and of the grants.
async fn change_files(db: &TestDb) {
    let sql = format!(
        "update repeatable_files set checksum = 'other' where path ~ 'log|push';
         alter function count_after volatile;
         revoke select on samples from {}_reports",
        role_prefix(db)
    );
    execute(db, &sql).await;
}

/// The lines of `pg_dump`, without those that differ between any two runs or installations.
async fn dump(db: &TestDb, args: &[&str]) -> Vec<String> {
    let mut command = tokio::process::Command::new(pg::bindir().join("pg_dump"));
    let output = command
        .args(args)
        .arg(db.url())
        .output()
        .await
        .expect("pg_dump starts");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );

    let sql = String::from_utf8_lossy(&output.stdout).replace(&role_prefix(db), "hooks");
    sql.lines()
        .filter(|line| !line.contains("restrict "))
        .map(str::to_owned)
        .collect()
}

fn assert_same(left: &[String], right: &[String]) {
    if let Some(line) = (0..left.len().max(right.len())).find(|&n| left.get(n) != right.get(n)) {
        panic!(
            "the dumps differ:\n{}\n=====\n{}",
            lines_around(left, line),
            lines_around(right, line)
        );
    }
}

fn lines_around(lines: &[String], index: usize) -> String {
    lines[index.saturating_sub(5)..lines.len().min(index + 5)].join("\n")
}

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
async fn unchanged_files_take_no_lock_and_grants_and_outbox_block_no_service() {
    let db = migrated_database().await;

    // `exclusive` conflicts with every lock except a reader's, and `row exclusive` with every lock
    // that blocks a writer. No service writes `schema_versions`, and locking `store_problems` would
    // lock the catalog.
    let lock_all = "begin; do $$ declare name text; mode text; begin
        for name, mode in
            select oid::regclass,
                case when relnamespace = 'hooks'::regnamespace then 'row exclusive'
                    else 'exclusive' end
            from pg_class
            where relnamespace in ('hooks_relay'::regnamespace, 'hooks'::regnamespace)
                and relkind in ('r', 'p', 'v')
                and relname not in ('schema_versions', 'store_problems')
        loop execute format('lock table %s in %s mode', name, mode); end loop;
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
         alter function lock_for_migration strict;
         alter function hooks.take_turn strict"
    );
    execute(&db, &newer).await;
    let before = dump(&db, &[]).await;

    assert_says(&migrate(&db).await, 0, &["newer build"]);
    assert_same(&before, &dump(&db, &[]).await);
    ctl(&db, &["migrate", "--check"]).await.expect_success();
}

#[tokio::test]
async fn database_with_another_version_of_a_migration_is_not_migrated() {
    let db = migrated_database().await;
    change_files(&db).await;
    execute(
        &db,
        "update migration_history set checksum = '1' where version = 2",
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

#[tokio::test]
async fn migrate_leaves_an_application_in_public_alone() {
    let db = empty_database().await;
    let tables = [
        "events",
        "sessions",
        "schema_versions",
        "refinery_schema_history",
    ];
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
async fn enums_have_the_values_of_their_check_constraints() {
    let db = TestDb::create().await;
    macro_rules! values {
        ($name:ident) => {
            BTreeSet::from($name::ALL.map($name::as_str))
        };
    }

    for (table, column, values) in [
        ("deliveries", "state", values!(DeliveryState)),
        ("deliveries", "due_reason", values!(DueReason)),
        ("deliveries", "failure", values!(FailureReason)),
        ("attempts", "outcome", values!(Outcome)),
        ("attempts", "error_kind", values!(ErrorKind)),
        ("attempts", "signature", values!(SignatureRenewal)),
        ("subscription_tests", "outcome", values!(Outcome)),
        ("subscription_tests", "error_kind", values!(ErrorKind)),
        ("subscription_cursors", "state", values!(SubscriptionState)),
        (
            "subscription_cursors",
            "window_reason",
            values!(WindowReason),
        ),
        ("push_subscriptions", "on_failure", values!(OnFailure)),
        ("push_subscriptions", "format", values!(AlertFormat)),
        (
            "push_subscriptions",
            "encrypted_names",
            values!(EncryptedSetting),
        ),
        ("users", "role", values!(Role)),
        ("invites", "role", values!(Role)),
        ("tokens", "kind", values!(TokenKind)),
        ("pairings", "state", values!(PairingState)),
        ("audit", "outcome", values!(AuditOutcome)),
    ] {
        let query = format!(
            "select pg_get_constraintdef(oid) from pg_constraint
             where conname = '{table}_{column}_check'"
        );
        let definition = text(&db, &query).await;
        let allowed: BTreeSet<&str> = definition.split('\'').skip(1).step_by(2).collect();
        assert_eq!(allowed, values, "{table}.{column}");
    }
}

#[tokio::test]
async fn password_with_an_at_sign_is_explained_and_not_printed() {
    let env = [("HOOKS_DATABASE_URL", "postgres://u:p@Hidden9@host/hooks")];
    let stderr = hooks_testkit::process::run("hooksctl", &["migrate"], &env, b"")
        .await
        .stderr;
    assert!(
        stderr.contains("write @ as %40") && !stderr.contains("Hidden9"),
        "{stderr}"
    );
}

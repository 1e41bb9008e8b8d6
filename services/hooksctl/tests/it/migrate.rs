//! `hooksctl migrate`: the schema that it creates, and the conversion of the former one.

use crate::support::assert_says;
use hooks_api::accounts::PairingState;
use hooks_api::audit::AuditOutcome;
use hooks_api::push::encrypted::EncryptedSetting;
use hooks_api::{
    DeliveryState, DueReason, ErrorKind, FailureReason, OnFailure, Outcome, Role, SignatureRenewal,
    SubscriptionState, TokenKind, WindowReason,
};
use hooks_core::sealed::{KEYS_VARIABLE, Keyring, Location};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::{self, Cluster};
use hooks_testkit::process::{Output, run};
use std::collections::BTreeSet;

/// Tables of an application, with names that the relay uses too.
const APPLICATION: &str = "create table public.users (name text); insert into public.users values ('theirs');
    create function public.counted(text) returns int return 1;";

async fn empty_database() -> TestDb {
    TestDb::empty_on(&Cluster::shared().await).await
}

/// Roles exist once per server, so each database gets its own.
fn role_prefix(db: &TestDb) -> String {
    format!("r{}", db.name())
}

async fn execute(db: &TestDb, sql: &str) {
    db.client().await.batch_execute(sql).await.unwrap_or_else(|error| panic!("{error:?}"));
}

async fn text(db: &TestDb, expression: &str) -> String {
    db.query_one(&format!("select ({expression})::text"), &[]).await.get(0)
}

/// A database as the former build left it, with `rows`.
async fn former_database(rows: &str) -> TestDb {
    let db = empty_database().await;
    let (prefix, schema) = (role_prefix(&db), include_str!("former_schema.sql"));
    let sql = format!(
        "create role {prefix}_owner; create role {prefix}_reports login;
         grant all on schema public to {prefix}_owner; grant usage on schema public to {prefix}_reports;
         set role {prefix}_owner; {schema} {rows}
         grant select (source) on events to {prefix}_reports;"
    );
    execute(&db, &sql).await;
    db
}

async fn migrate_with(db: &TestDb, args: &[&str], keys: &str) -> Output {
    let (url, prefix) = (db.url(), role_prefix(db));
    let env = [("HOOKS_DATABASE_URL", url.as_str()), ("HOOKS_ROLE_PREFIX", &prefix), (KEYS_VARIABLE, keys)];
    run("hooksctl", &[&["migrate"], args].concat(), &env, b"").await
}

async fn migrate(db: &TestDb) -> Output {
    migrate_with(db, &[], "").await
}

/// The lines of `pg_dump`, without those that differ between any two runs or installations.
async fn dump(db: &TestDb, args: &[&str]) -> Vec<String> {
    let mut command = tokio::process::Command::new(pg::bindir().join("pg_dump"));
    let output = command.args(args).arg(db.url()).output().await.expect("pg_dump starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let sql = String::from_utf8_lossy(&output.stdout).replace(&role_prefix(db), "hooks");
    sql.lines().filter(|line| !line.contains("restrict ")).map(str::to_owned).collect()
}

fn assert_same(left: &[String], right: &[String]) {
    if let Some(line) = (0..left.len().max(right.len())).find(|&n| left.get(n) != right.get(n)) {
        let context = |lines: &[String]| lines[line.saturating_sub(5)..lines.len().min(line + 5)].join("\n");
        panic!("the dumps differ:\n{}\n=====\n{}", context(left), context(right));
    }
}

/// Expects a rejection that changes neither the database nor its roles.
async fn assert_rejected(db: &TestDb, keys: &str, words: &[&str]) -> Output {
    let before = dump(db, &[]).await;
    let output = migrate_with(db, &[], keys).await;
    assert_says(&output, 4, &[words, &["Nothing was changed"]].concat());
    assert_same(&before, &dump(db, &[]).await);
    assert_eq!(text(db, &format!("to_regrole('{}_ingest') is null", role_prefix(db))).await, "true");
    output
}

#[tokio::test]
async fn converted_database_has_the_same_schema_as_a_new_one() {
    let (new, converted) = (empty_database().await, former_database("").await);
    for db in [&new, &converted] {
        execute(db, APPLICATION).await;
        migrate(db).await.expect_success();
        migrate_with(db, &["--check"], "").await.expect_success();
        assert!(!migrate(db).await.expect_success().stdout.contains("applied"));
    }
    assert_same(&dump(&new, &["--schema-only"]).await, &dump(&converted, &["--schema-only"]).await);
    // The former build is ready only if this table exists.
    assert_eq!(text(&converted, "to_regclass('public.schema_versions') is null").await, "true");
}

#[tokio::test]
async fn conversion_keeps_the_data() {
    let db = former_database(include_str!("former_rows.sql")).await;
    execute(&db, APPLICATION).await;
    assert!(migrate_with(&db, &["--check"], "").await.stdout.contains("missing: the conversion"));
    assert!(migrate(&db).await.expect_success().stdout.contains("conversion"));
    let tables =
        "select tablename::text from pg_tables where schemaname = 'hooks_relay' and tablename !~ '^events_'";
    for row in db.query(tables, &[]).await {
        let table: &str = row.get(0);
        // The former build could not erase, and the inspector builds the index again in its new format.
        let starts_empty = matches!(table, "erased_events" | "search_terms");
        let count = text(&db, &format!("select count(*) from hooks_relay.{table}")).await;
        assert_eq!(count == "0", starts_empty, "{table}");
    }
    for (query, expected) in [
        ("select name from public.users", "theirs"),
        ("select convert_from(body, 'UTF8') from events", "two"),
        ("select convert_from(body, 'UTF8') from hooks_relay.events_20200101", "one"),
        ("select (last_sequence, floor) from source_heads, log_state where source = 'shop'", "(2,7000000)"),
        ("select name from hooks_relay.users u join sessions s on s.user_id = u.id", "Ada"),
        ("select reads from token_rights", "{shop}"),
        ("select (outcome, user_id is not null) from audit", "(rejected,t)"),
        ("nextval(pg_get_serial_sequence('audit', 'id'))", "2"),
        ("select (request_id, result_request_id, is_manual) from recoveries", "(second,first,t)"),
        ("select request_count from redelivery_requests", "2"),
        ("select filter from push_subscriptions", r#"{"type": "paid"}"#),
        ("select retry from push_subscriptions", r#"{"schedule": ["1500ms", "3s", "6s", "10s"]}"#),
        ("select (cursor, last_attempt_succeeded) from subscription_cursors", "(2,t)"),
        ("select (state, attempts, due_reason) from deliveries", "(pending,4,schedule)"),
        ("select array_agg(error_kind order by number) from attempts", "{dns,tls,connection_refused,NULL}"),
        ("select suppressed from system_notices", "3"),
        ("select series from samples", "pending"),
    ] {
        assert_eq!(text(&db, query).await, expected, "{query}");
    }
}

#[tokio::test]
async fn older_database_is_rejected_with_the_commit_to_upgrade_with() {
    let db = former_database("update schema_versions set version = 17;").await;
    assert_rejected(&db, "", &["version 17", "ce296c4"]).await;
}

#[tokio::test]
async fn conversion_is_rejected_while_the_former_build_runs() {
    let running =
        "insert into service_instances values (gen_random_uuid(), 'ingest', '1', '', now(), 'infinity');";
    assert_rejected(&former_database(running).await, "", &["are running: ingest"]).await;
}

#[tokio::test]
async fn subscription_with_a_text_key_is_named_before_any_change() {
    let db = former_database("").await;
    let keys = Keyring::mint("one");
    let keyring = Keyring::parse(&keys).expect("keys");
    let insert = "insert into push_subscriptions (id, name, source, url, signing, secret, created_by)
        values ($1, $1, 'shop', 'https://example.com', $2, $3, 'test')";
    for (id, signing, secret) in [
        ("legacy", "standard_webhooks", "a text of 16 or more characters"),
        ("fine-encoded", "standard_webhooks", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"),
        ("fine-scheme", "hooks", "a text of 16 or more characters"),
    ] {
        let secret = keyring.seal(&Secret::from(secret.to_owned()), Location { row: id, column: "secret" });
        db.execute(insert, &[&id, &signing, &secret]).await;
    }
    assert_rejected(&db, "", &[KEYS_VARIABLE]).await;
    let output = assert_rejected(&db, keys.expose_secret(), &["text key", "legacy"]).await;
    assert!(!output.stderr.contains("fine"), "{output:?}");
    db.execute("update push_subscriptions set deleted_at = now() where id = 'legacy'", &[]).await;
    migrate_with(&db, &[], keys.expose_secret()).await.expect_success();
}

#[tokio::test]
async fn view_of_an_application_stops_the_conversion() {
    let db = former_database(include_str!("former_rows.sql")).await;
    execute(&db, "create view weekly_report as select state from deliveries").await;
    let before = dump(&db, &[]).await;
    assert_says(&migrate(&db).await, 1, &["weekly_report", "unchanged"]);
    assert_same(&before, &dump(&db, &[]).await);
}

#[tokio::test]
async fn migrate_leaves_an_application_in_public_alone() {
    let db = empty_database().await;
    let tables = ["events", "sessions", "schema_versions", "refinery_schema_history"];
    execute(&db, &tables.map(|name| format!("create table {name} as select 1 as id;")).concat()).await;
    execute(&db, APPLICATION).await;
    let before = dump(&db, &["--schema=public"]).await;
    migrate(&db).await.expect_success();
    assert_same(&before, &dump(&db, &["--schema=public"]).await);
    assert_eq!(text(&db, "has_schema_privilege('public', 'hooks_relay', 'usage')").await, "false");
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
        ("subscription_cursors", "window_reason", values!(WindowReason)),
        ("push_subscriptions", "on_failure", values!(OnFailure)),
        ("push_subscriptions", "encrypted_names", values!(EncryptedSetting)),
        ("users", "role", values!(Role)),
        ("invites", "role", values!(Role)),
        ("tokens", "kind", values!(TokenKind)),
        ("pairings", "state", values!(PairingState)),
        ("audit", "outcome", values!(AuditOutcome)),
    ] {
        let query = format!(
            "select pg_get_constraintdef(oid) from pg_constraint where conname = '{table}_{column}_check'"
        );
        let definition = text(&db, &query).await;
        let allowed: BTreeSet<&str> = definition.split('\'').skip(1).step_by(2).collect();
        assert_eq!(allowed, values, "{table}.{column}");
    }
}

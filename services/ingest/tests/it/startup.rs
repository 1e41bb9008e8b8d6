//! Startup problems: the service either exits immediately with a clear error, or waits and reports
//! the reason.

use crate::support::{SOURCES, launch, plain, post, start_ingest, store_plain};
use hooks_postgres::{ConnectionOptions, DatabaseTarget, StoreError, connect};
use hooks_testkit::config::ConfigFile;
use hooks_testkit::db::TestDb;
use hooks_testkit::http::exchange;
use hooks_testkit::process::{Output, run};
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};
use std::net::TcpListener;

/// Runs the service and expects exit code 1.
async fn run_expecting_failure(config: &ConfigFile, args: &[&str], env: &[(&str, &str)]) -> Output {
    let path = config.path().display().to_string();
    let mut all = vec!["--config", &path];
    all.extend(args);
    let output = run("hooks-ingest", &all, env, b"").await;
    assert_eq!(output.code(), 1, "{output:?}");
    output
}

const NOWHERE: (&str, &str) = ("HOOKS_DATABASE_URL", "postgres://u:hunter2@127.0.0.1:9/x");

#[tokio::test]
async fn configuration_errors_name_line_and_key() {
    let config = ConfigFile::write(
        "body_size_limit: lots
sources:
  one: {verifier: github, secret: '${NOT_SET_ANYWHERE}'}
  two:
    verifier: github
    secret: ''
  hooks.mine: {verifier: github, secret: x}
  three:
    verifier: github
    secret_file: not-there
    dedupe_window: 100h
  four: {secret: x}
surplus: 1
",
    );

    for args in [&[][..], &["--check-config"]] {
        let output = run_expecting_failure(&config, args, &[NOWHERE]).await;
        for (location, expected) in [
            ("hooks.yaml:1: body_size_limit:", "lots"),
            ("hooks.yaml:3: sources.one.secret:", "NOT_SET_ANYWHERE"),
            ("hooks.yaml:6: sources.two.secret:", "empty"),
            ("sources.hooks.mine:", "belong to the relay"),
            ("hooks.yaml:10: sources.three.secret_file:", "No such file"),
            ("hooks.yaml:11: sources.three.dedupe_window:", "at most 72h"),
            ("hooks.yaml:12: sources.four.verifier:", "missing"),
            ("hooks.yaml:13: surplus:", "unknown key"),
        ] {
            let line = output.stderr.lines().find(|line| line.contains(location));
            assert!(
                line.is_some_and(|line| line.contains(expected)),
                "{location} {expected}:\n{}",
                output.stderr
            );
        }
    }
}

#[tokio::test]
async fn invalid_yaml_and_missing_file_are_reported() {
    let config = ConfigFile::write("sources:\n  one: {verifier: github\n  two: x\n");
    let output = run_expecting_failure(&config, &[], &[NOWHERE]).await;
    assert!(
        output.stderr.contains("hooks.yaml:") && output.stderr.contains("not valid YAML"),
        "{}",
        output.stderr
    );

    let output = run(
        "hooks-ingest",
        &["--config", "/nowhere/hooks.yaml"],
        &[NOWHERE],
        b"",
    )
    .await;
    assert!(
        output.stderr.contains("/nowhere/hooks.yaml") && output.stderr.contains("--config"),
        "{}",
        output.stderr
    );
}

#[tokio::test]
async fn invalid_verifier_is_reported_before_startup() {
    let config = ConfigFile::write(
        "sources:
  one: {verifier: githib, secret: x}
  two: {verifier: standard_webhooks, secret: 'whsec_not base64'}
  three: {verifier: github}
  four: {verifier: {type: hmac, signature: ['header:X'], signed: '{nonsense}'}, secret: x}
",
    );

    for args in [&[][..], &["--check-config"]] {
        let output = run_expecting_failure(&config, args, &[NOWHERE]).await;
        for expected in [
            "sources.one.verifier",
            "sources.two.secret",
            "sources.three.secret",
            "sources.four.verifier.signed",
        ] {
            assert!(
                output.stderr.contains(expected),
                "{expected}:\n{}",
                output.stderr
            );
        }
    }

    let good = ConfigFile::write(SOURCES);
    let path = good.path().display().to_string();
    let output = run(
        "hooks-ingest",
        &["--config", &path, "--check-config"],
        &[NOWHERE],
        b"",
    )
    .await
    .expect_success();
    assert!(
        output.stdout.contains("is valid (5 sources)"),
        "{}",
        output.stdout
    );
}

#[tokio::test]
async fn invalid_database_url_is_reported_without_its_password() {
    let config = ConfigFile::write(SOURCES);

    let output = run_expecting_failure(&config, &[], &[]).await;
    assert!(
        output.stderr.contains("HOOKS_INGEST_DATABASE_URL"),
        "{}",
        output.stderr
    );

    let bad = (
        "HOOKS_INGEST_DATABASE_URL",
        "postgres://u:hunter2@127.0.0.1:port/x",
    );
    let output = run_expecting_failure(
        &config,
        &["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"],
        &[bad],
    )
    .await;
    assert!(output.stderr.contains("database_url"), "{}", output.stderr);
    assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
}

#[tokio::test]
async fn occupied_port_is_reported() {
    let config = ConfigFile::write(SOURCES);
    let taken = TcpListener::bind("127.0.0.1:0").expect("bind");
    let address = taken.local_addr().expect("an address").to_string();

    for flags in [
        ["--listen", &address, "--admin-listen", "127.0.0.1:0"],
        ["--listen", "127.0.0.1:0", "--admin-listen", &address],
    ] {
        let output = run_expecting_failure(&config, &flags, &[NOWHERE]).await;
        assert!(
            output.stderr.contains(&address)
                && output.stderr.contains("another process has this port"),
            "{}",
            output.stderr
        );
    }

    let output = run_expecting_failure(
        &config,
        &["--listen", "nonsense", "--admin-listen", "127.0.0.1:0"],
        &[NOWHERE],
    )
    .await;
    assert!(
        output.stderr.contains("--listen nonsense"),
        "{}",
        output.stderr
    );
}

/// Drops the partitions of the log from today on. They must be empty.
async fn drop_days(db: &TestDb) {
    let drop = "do $$ declare name text; begin
        for name in select relname from pg_class where relkind = 'r'
            and relname >= 'events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD')
                and relname ~ '^events_[0-9]{8}$'
        loop execute 'drop table ' || name; end loop; end $$";
    db.client().await.batch_execute(drop).await.expect("drop");
}

async fn days_ahead(db: &TestDb) -> i64 {
    let sql = "select count(*) from pg_inherits i join pg_class c on c.oid = i.inhrelid
        where i.inhparent = 'events'::regclass
            and c.relname >= 'events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD')";
    db.query_one(sql, &[]).await.get(0)
}

/// There may be no push-worker to create them, and several ingest processes may create them at the
/// same time.
#[tokio::test]
async fn ingest_creates_missing_partitions() {
    let db = TestDb::create().await;
    drop_days(&db).await;
    let config = ConfigFile::write(SOURCES);
    let url = db.url_for("ingest");

    let start = async |_| launch(&config, &url).start_ready(TIMEOUT).await;
    let services = futures_util::future::join_all((0..3).map(start)).await;
    until(TIMEOUT, "a week ahead to be there", async || {
        days_ahead(&db).await >= 8
    })
    .await;

    // Simulate a long suspend: the partitions are missing again, and events arrive before the next
    // readiness check.
    drop_days(&db).await;
    for (n, service) in services.iter().enumerate() {
        let bytes = post("plain", &plain(&format!("m{n}"), b"1"), b"1");
        assert_eq!(exchange(service.address().await, &bytes).await.status, 202);
    }
}

#[tokio::test]
async fn startup_creates_heads_of_configured_sources() {
    let relay = start_ingest().await;

    let rows = relay
        .db
        .query(
            "select source, last_sequence from source_heads order by source",
            &[],
        )
        .await;
    let heads: Vec<(String, i64)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
    let expected =
        ["bare", "chat", "hooks.system", "hub", "pay", "plain"].map(|name| (name.to_owned(), 0));
    assert_eq!(heads, expected);

    // If a head is deleted, the next event creates it again.
    relay
        .db
        .execute("delete from source_heads where source = 'plain'", &[])
        .await;
    assert_eq!(store_plain(&relay, "m").await, 1);
}

#[tokio::test]
async fn port_0_selects_free_ports() {
    let relay = start_ingest().await;
    assert_ne!(relay.address(Program::Ingest).port(), 0);
    assert_ne!(relay.address(Program::Ingest), relay.ingest().admin().await);
}

/// PgBouncer before 1.21 hands each transaction a session without the client's prepared statements.
#[tokio::test]
async fn lost_prepared_statement_is_blamed_on_a_pooler() {
    let db = TestDb::create().await;
    let target = DatabaseTarget::parse(&db.url().into()).expect("a target");
    let options = ConnectionOptions::service("test");
    let connection = connect(&target, &options).await.expect("a connection");
    let statement = connection.prepare("select 1").await.expect("a statement");
    connection
        .batch_execute("deallocate all")
        .await
        .expect("deallocate");

    let error = connection
        .query_one(&statement, &[])
        .await
        .expect_err("an error");
    let error = StoreError::from(error).unless_outage(|_| "run `hooksctl migrate`".to_owned());

    assert!(error.is_caused_by_pooler());
    assert!(
        error.to_string().contains("PgBouncer needs version 1.21"),
        "{error}"
    );
}

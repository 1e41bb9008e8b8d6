//! Commands that use the database.

use crate::support::relay::{as_listener, assert_says, store_demo, stream_relay};
use hooks_testkit::db::TestDb;
use hooks_testkit::pg::Cluster;
use hooks_testkit::port;
use hooks_testkit::process::run;
use serde_json::Value;

async fn ctl(db: &TestDb, args: &[&str]) -> hooks_testkit::process::Output {
    run("hooksctl", args, &[("HOOKS_DATABASE_URL", &db.url())], b"").await
}

#[tokio::test]
async fn token_is_created_used_listed_and_revoked() {
    let relay = stream_relay("").await;
    store_demo(&relay, "one", b"1").await;

    let created = ctl(
        &relay.db,
        &["tokens", "add", "--scope", "demo", "--name", "laptop"],
    )
    .await
    .expect_success();
    let token = created.stdout.trim();
    assert!(
        token.starts_with("hk_") && token.len() == 46 && !created.stderr.contains(token),
        "{created:?}"
    );

    let tail = ["tail", "demo", "-n", "1"];
    as_listener(&relay)
        .run_with(&tail, &[("HOOKS_TOKEN", token)])
        .await
        .expect_success();

    let list = ctl(&relay.db, &["tokens", "list", "--json"])
        .await
        .expect_success();
    assert!(!list.stdout.contains(token));

    let listed = list
        .stdout
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect(line));
    let laptop = listed
        .into_iter()
        .find(|token| token["name"] == "laptop")
        .expect("in the list");
    assert_eq!(laptop["kind"], "listener");
    assert_eq!(laptop["scopes"], serde_json::json!(["demo"]));

    let id = laptop["id"].as_str().expect("an id").to_owned();
    ctl(&relay.db, &["tokens", "revoke", &id])
        .await
        .expect_success();
    let refused = as_listener(&relay)
        .run_with(&tail, &[("HOOKS_TOKEN", token)])
        .await;
    assert_says(&refused, 4, &["401"]);

    let list = ctl(&relay.db, &["tokens", "list"]).await.expect_success();
    assert!(!list.stdout.contains("laptop"), "{}", list.stdout);

    let shown = ctl(&relay.db, &["tokens", "show", &id])
        .await
        .expect_success()
        .stdout;
    assert!(
        shown.contains("laptop") && shown.contains("Revoked"),
        "{shown}"
    );

    let list = ctl(&relay.db, &["tokens", "list", "--all"])
        .await
        .expect_success();
    assert!(
        list.stdout.contains("laptop") && list.stdout.contains("revoked"),
        "{}",
        list.stdout
    );

    ctl(&relay.db, &["tokens", "revoke", &id])
        .await
        .expect_success();
    let audited = "select array_agg(action order by id) from audit
        where subject = $1 and actor like 'hooksctl as _%'";
    let actions: Vec<String> = relay
        .db
        .query_one(audited, &[&format!("token:{id}")])
        .await
        .get(0);
    assert_eq!(
        actions,
        ["token.create", "token.revoke"],
        "revoking twice leaves one entry"
    );

    let unknown = "00000000-0000-4000-8000-000000000000";
    let output = ctl(&relay.db, &["tokens", "revoke", unknown]).await;
    assert_says(&output, 3, &[unknown]);
}

#[tokio::test]
async fn admin_token_is_a_pat_and_expires() {
    let db = TestDb::create().await;

    ctl(
        &db,
        &["tokens", "add", "-s", "admin", "--expires-in", "30d"],
    )
    .await
    .expect_success();

    let row = db
        .query_one(
            "select kind, extract(epoch from expires_at - now())::float8 as left from tokens",
            &[],
        )
        .await;
    assert_eq!(row.get::<_, &str>("kind"), "pat");
    assert!((row.get::<_, f64>("left") - 30.0 * 86_400.0).abs() < 60.0);

    let output = ctl(&db, &["tokens", "add", "-s", "a", "--expires-in", "5"]).await;
    assert_says(&output, 2, &["30d"]);
}

#[tokio::test]
async fn verify_finds_a_changed_body() {
    let relay = stream_relay("").await;
    for n in 1..=7 {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }

    let good = ctl(&relay.db, &["admin", "check-bodies", "--page", "3"])
        .await
        .expect_success();
    assert!(
        good.stdout.contains("7 bodies checked, 0 differ"),
        "{}",
        good.stdout
    );

    relay
        .db
        .execute("update events set body = 'rot' where sequence = 5", &[])
        .await;
    let bad = ctl(&relay.db, &["admin", "check-bodies", "--page", "3"]).await;
    assert_eq!(bad.code(), 1);
    assert!(
        bad.stdout
            .contains("mismatch source=demo sequence=5 stored="),
        "{}",
        bad.stdout
    );
    assert!(
        bad.stdout.contains("7 bodies checked, 1 differ"),
        "{}",
        bad.stdout
    );

    let json = ctl(&relay.db, &["admin", "check-bodies", "--json"]).await;
    let last: Value =
        serde_json::from_str(json.stdout.lines().last().expect("a line")).expect("JSON");
    assert_eq!(json.code(), 1);
    assert_eq!(last["mismatches"], 1);

    ctl(&relay.db, &["admin", "check-bodies", "--source", "other"])
        .await
        .expect_success();
}

#[tokio::test]
async fn unsupported_schema_is_reported_with_a_solution() {
    let cluster = Cluster::shared().await;
    let empty = TestDb::empty_on(&cluster).await;

    for command in [
        &["tokens", "list"][..],
        &["admin", "check-bodies"],
        &["sources", "set-secret", "demo", "--from-provider"],
    ] {
        let output = ctl(&empty, command).await;
        assert_says(&output, 1, &["no schema hooks_relay", "hooksctl migrate"]);
    }

    let missing = ctl(&empty, &["migrate", "--check"]).await;
    assert!(
        missing.code() == 1 && missing.stdout.contains("create_log"),
        "{missing:?}"
    );

    let old = TestDb::create().await;
    old.execute("delete from schema_versions where version > 0", &[])
        .await;
    old.execute(
        "insert into schema_versions (version, oldest_build) values (0, 0)",
        &[],
    )
    .await;
    let output = ctl(&old, &["tokens", "list"]).await;
    assert_says(&output, 1, &["version 0", "hooksctl migrate"]);

    let new = TestDb::create().await;
    new.execute(
        "insert into schema_versions (version, oldest_build) values (1000, 1000)",
        &[],
    )
    .await;
    let output = ctl(&new, &["tokens", "list"]).await;
    assert_says(&output, 1, &["version 1000", "newer build"]);
}

#[tokio::test]
async fn unreachable_database_exits_with_5_and_hides_the_password() {
    let url = format!("postgres://me:hunter2@127.0.0.1:{}/hooks", port::free());

    for command in [
        &["tokens", "list"][..],
        &["admin", "check-bodies"],
        &["migrate"],
    ] {
        let output = run("hooksctl", command, &[("HOOKS_DATABASE_URL", &url)], b"").await;
        assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
        assert_says(&output, 5, &["127.0.0.1", "cannot be used"]);
    }

    let output = run("hooksctl", &["admin", "check-bodies"], &[], b"").await;
    assert_says(&output, 2, &["HOOKS_DATABASE_URL is not set"]);

    let output = run(
        "hooksctl",
        &["admin", "check-bodies"],
        &[("HOOKS_DATABASE_URL", "hunter2")],
        b"",
    )
    .await;
    assert_says(&output, 2, &["HOOKS_DATABASE_URL", "postgres://"]);
    assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
}

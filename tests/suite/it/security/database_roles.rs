//! Each service has its own role, which can write only that service's tables. The role for reports
//! can only read.

use hooks_testkit::db::TestDb;
use std::collections::BTreeSet;

const ROLES: [&str; 5] = ["ingest", "subscribe", "push_worker", "inspector", "reports"];

/// The writes that are allowed on the most important tables ([`TABLES`]). All others must fail.
/// Grants of single columns are not listed.
const MAY_WRITE: [(&str, &str, &str); 16] = [
    ("ingest", "INSERT", "events"),
    ("ingest", "INSERT", "source_heads"),
    ("ingest", "UPDATE", "source_heads"),
    ("ingest", "INSERT", "event_days"),
    ("push_worker", "INSERT", "deliveries"),
    ("push_worker", "UPDATE", "deliveries"),
    ("push_worker", "INSERT", "attempts"),
    ("inspector", "INSERT", "subscriptions"),
    ("inspector", "UPDATE", "subscriptions"),
    ("inspector", "INSERT", "subscription_cursors"),
    ("inspector", "UPDATE", "subscription_cursors"),
    ("inspector", "INSERT", "deliveries"),
    ("inspector", "UPDATE", "deliveries"),
    ("inspector", "INSERT", "tokens"),
    ("inspector", "UPDATE", "tokens"),
    ("inspector", "INSERT", "audit"),
];

const TABLES: [&str; 11] = [
    "schema_versions",
    "events",
    "source_heads",
    "event_days",
    "log_state",
    "tokens",
    "subscriptions",
    "subscription_cursors",
    "deliveries",
    "attempts",
    "audit",
];

/// A statement that needs the privilege for `action`. `where false` keeps it from changing rows.
fn statement(action: &str, table: &str) -> String {
    match action {
        "INSERT" => {
            format!("insert into {table} overriding system value select * from {table} where false")
        }
        "UPDATE" => format!("update {table} set COLUMN = default where false"),
        "DELETE" => format!("delete from {table} where false"),
        other => format!("{other} {table}"),
    }
}

#[tokio::test]
async fn roles_have_exactly_the_listed_write_privileges() {
    let db = TestDb::create().await;
    let allowed: BTreeSet<_> = MAY_WRITE.into();

    for role in ROLES {
        let client = db.client_for(role).await;
        for table in TABLES {
            let column: String = db
                .query_one(
                    "select attname::text from pg_attribute
                     where attrelid = $1::text::regclass and attnum = 1",
                    &[&table],
                )
                .await
                .get(0);

            for action in ["INSERT", "UPDATE", "DELETE", "TRUNCATE"] {
                let sql = statement(action, table).replace("COLUMN", &column);
                let result = client.batch_execute(&sql).await;
                let error_code = result
                    .as_ref()
                    .err()
                    .and_then(|error| error.code())
                    .map(|code| code.code());

                let is_allowed = allowed.contains(&(role, action, table));
                if is_allowed {
                    // The statement can fail although the write is allowed, because INSERT also
                    // reads the table. Check the privilege itself.
                    let sql = format!(
                        "select has_table_privilege('hooks_{role}', '{table}', '{action}')"
                    );
                    assert!(
                        db.query_one(&sql, &[]).await.get::<_, bool>(0),
                        "{role} cannot {action} {table}"
                    );
                } else {
                    assert_eq!(error_code, Some("42501"), "{role}: {sql}: {result:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn no_role_can_change_the_schema_or_partitions() {
    let db = TestDb::create().await;
    let day: String = db
        .query_one(
            "select 'events_' || to_char(now() at time zone 'UTC', 'YYYYMMDD')",
            &[],
        )
        .await
        .get(0);

    for role in ROLES {
        let client = db.client_for(role).await;
        for sql in [
            "create table hooks_relay.mine ()".to_owned(),
            "create function hooks_relay.mine() returns int language sql as 'select 1'".to_owned(),
            "alter table events add column mine int".to_owned(),
            "drop table events".to_owned(),
            "select create_events_partition(current_date + 100)".to_owned(),
            format!("alter table events detach partition {day}"),
            format!("drop table {day}"),
            format!("insert into {day} select * from events where false"),
            format!("delete from {day}"),
            "set role hooks_owner".to_owned(),
            "set role hooks_maintenance".to_owned(),
            "copy tokens to program 'true'".to_owned(),
        ] {
            let error = client.batch_execute(&sql).await.expect_err(&sql);
            assert_eq!(
                error.code().map(|code| code.code()),
                Some("42501"),
                "{role}: {sql}: {error:?}"
            );
        }
    }
}

#[tokio::test]
async fn worker_cannot_resume_or_redirect_a_subscription_or_hide_late_maintenance() {
    let db = TestDb::create().await;
    let client = db.client_for("push_worker").await;
    client
        .batch_execute("update subscription_cursors set cursor = cursor")
        .await
        .expect("it moves cursors");

    for sql in [
        "update subscription_cursors set state = 'active'",
        "update subscription_cursors set source = 'other'",
        "update subscription_cursors set filter_id = null",
        "insert into last_maintenance (completed_at, late_at) values (now(), 'infinity')",
        "update last_maintenance set late_at = 'infinity'",
    ] {
        let error = client.batch_execute(sql).await.expect_err(sql);
        assert_eq!(
            error.code().map(|code| code.code()),
            Some("42501"),
            "{sql}: {error:?}"
        );
    }
}

/// Checks trigger functions too, because a role can attach them to a temporary table.
#[tokio::test]
async fn functions_that_run_as_the_owner_have_a_fixed_search_path_and_are_not_public() {
    let db = TestDb::create().await;
    let sql =
        "select proname::text, coalesce('search_path=pg_catalog, pg_temp' = any(proconfig), false),
            has_function_privilege('public', oid, 'execute')
        from pg_proc where pronamespace = 'hooks_relay'::regnamespace and prosecdef";

    for row in db.query(sql, &[]).await {
        let name: &str = row.get(0);
        let has_search_path: bool = row.get(1);
        let is_public: bool = row.get(2);
        assert!(
            has_search_path,
            "{name} needs `set search_path = pg_catalog, pg_temp`"
        );

        let only_reads = ["count_events", "log_version"].contains(&name);
        assert!(
            !is_public || only_reads,
            "revoke execute on {name} from public"
        );
    }
}

/// Only the roles that need secrets and tokens can read them.
#[tokio::test]
async fn roles_cannot_read_tables_that_they_do_not_need() {
    let db = TestDb::create().await;

    for (role, table) in [
        ("ingest", "tokens"),
        ("ingest", "subscriptions"),
        ("ingest", "deliveries"),
        ("ingest", "audit"),
        ("push_worker", "tokens"),
        ("push_worker", "listeners"),
        ("push_worker", "log_state"),
        ("subscribe", "audit"),
        ("subscribe", "attempts"),
        ("subscribe", "subscriptions"),
        ("subscribe", "tokens"),
        ("subscribe", "source_secrets"),
        ("subscribe", "subscription_settings"),
        ("inspector", "source_secrets"),
        ("inspector", "captured_secrets"),
        ("inspector", "subscription_settings"),
        ("push_worker", "captured_secrets"),
        ("push_worker", "source_secrets"),
    ] {
        let client = db.client_for(role).await;
        let error = client
            .batch_execute(&format!("select * from {table}"))
            .await
            .expect_err(table);
        assert_eq!(
            error.code().map(|code| code.code()),
            Some("42501"),
            "{role}: {table}: {error:?}"
        );
    }
}

/// Reports can read which events arrived and how they were delivered. They cannot read columns that
/// may contain credentials or request contents. The check by name also covers columns that are
/// added later.
#[tokio::test]
async fn reports_read_events_and_deliveries_but_no_secrets() {
    let db = TestDb::create().await;
    let client = db.client_for("reports").await;

    for sql in [
        "select source, event_type, count(*) from events group by source, event_type",
        "select s.name, d.state, count(*) from deliveries d
         join subscriptions s on s.id = d.subscription_id
            group by s.name, d.state",
        "select outcome, status, avg(duration_ms) from attempts group by outcome, status",
        "select source, verdict, count(*) from rejected_requests group by source, verdict",
    ] {
        client
            .query(sql, &[])
            .await
            .unwrap_or_else(|error| panic!("{sql}: {error:?}"));
    }

    let sql = "select c.relname || '.' || a.attname from pg_class c
        join pg_attribute a on a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped
        where c.relnamespace = 'hooks_relay'::regnamespace and c.relkind in ('r', 'p', 'v', 'm')
            and has_column_privilege('hooks_reports', c.oid, a.attnum, 'select')";
    let readable: Vec<String> = db
        .query(sql, &[])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect();
    assert!(
        readable.contains(&"events.sequence".to_owned()),
        "{readable:?}"
    );

    let private = [
        "secret", "token", "hash", "key", "sealed", "password", "code", "headers", "target", "url",
        "response", "error", "details", "address", "email",
    ];
    let exposed: Vec<_> = readable
        .iter()
        .filter(|column| {
            column.ends_with(".body") || private.iter().any(|word| column.contains(word))
        })
        .collect();
    assert!(exposed.is_empty(), "{exposed:?}");
}

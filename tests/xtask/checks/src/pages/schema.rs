//! Generates `schema.md` from the catalog of a migrated database.

use crate::Findings;
use crate::repository::migrations::{self, SqlFile};
use hooks_testkit::db::TestDb;
use hooks_testkit::generated::{check_section, table};

use tokio_postgres::Row;

const RELATIONS: &str = include_str!("schema_relations.sql");
const FUNCTIONS: &str = "
    select proname::text as name, pg_get_function_identity_arguments(oid) as arguments, prosecdef,
        case when has_function_privilege('public', oid, 'execute') then 'all'
        else array_to_string(array(
            select grantee::regrole::text collate \"C\" from aclexplode(proacl)
            where grantee <> proowner order by 1), ', ')
        end as callers
    from pg_proc where pronamespace = 'hooks_relay'::regnamespace order by proname";

pub async fn check(db: &TestDb) -> Findings {
    let client = db.client().await;
    client
        .batch_execute("set search_path = hooks_relay; set timezone = 'UTC'")
        .await
        .expect("settings");
    let files = migrations::all();

    let relations = client.query(RELATIONS, &[]).await.expect("the relations");
    let (views, tables): (Vec<_>, Vec<_>) = relations.iter().partition(|row| row.get("is_view"));
    let tables: String = tables.into_iter().map(table_section).collect();

    let views = views.into_iter().map(|row| {
        let name: &str = row.get("name");
        let grants: Vec<&str> = row.get("grants");
        [
            format!("`{name}`"),
            grants.join("; "),
            defined_in(&files, "view", name),
        ]
    });
    let views = table(["view", "granted to", "defined in"], views);

    let functions = client.query(FUNCTIONS, &[]).await.expect("the functions");
    let functions = functions.iter().map(|row| {
        let name: &str = row.get("name");
        let arguments: &str = row.get("arguments");
        let runs_as = if row.get("prosecdef") {
            "owner"
        } else {
            "caller"
        };
        [
            format!("`{name}({arguments})`"),
            runs_as.to_owned(),
            row.get("callers"),
            defined_in(&files, "function", name),
        ]
    });
    let head = ["function", "runs as", "granted to", "defined in"];
    let functions = table(head, functions);

    [
        ("tables", tables),
        ("views", views),
        ("functions", functions),
    ]
    .iter()
    .filter_map(|(section, text)| check_section("schema.md", section, text).err())
    .collect()
}

fn table_section(row: &Row) -> String {
    let parts = ["columns", "rules", "grants"].map(|part| row.get::<_, Vec<&str>>(part).join("\n"));
    let parts: Vec<_> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    format!(
        "### {}\n\n```text\n{}\n```\n\n",
        row.get::<_, &str>("name"),
        parts.join("\n\n")
    )
}

/// A link to the file that defines a view or a function.
fn defined_in(files: &[SqlFile], kind: &str, name: &str) -> String {
    let object = (kind, format!("hooks_relay.{name}"));
    let definition = files.iter().find(|file| file.objects().contains(&object));
    let path = &definition
        .unwrap_or_else(|| panic!("no file defines the {kind} {name}"))
        .path;
    format!(
        "[{}](../../../migrations/{path})",
        path.trim_start_matches("repeatable/")
    )
}

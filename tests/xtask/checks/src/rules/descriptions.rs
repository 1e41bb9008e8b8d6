//! The migrations are the reference of the schema, so they describe every table and column.

use hooks_testkit::db::TestDb;

use crate::Findings;
use crate::repository::{migrations, read};

/// `db` is a migrated database.
pub async fn check(db: &TestDb) -> Findings {
    let files = migrations::all();
    let sql: String = files.iter().map(|file| file.sql.as_str()).collect();
    let sql = sql.replace("create unlogged table", "create table");
    let common_columns = common_columns(&read("migrations/README.md"));

    // `hooksctl migrate` creates the two excluded tables itself, and the README describes them.
    let catalog = "select relname::text, array_agg(attname::text order by attnum)
        from pg_class join pg_attribute on attrelid = pg_class.oid
        where relnamespace = 'hooks_relay'::regnamespace and relkind in ('r', 'p')
            and not relispartition and attnum > 0 and not attisdropped
            and relname not in ('migration_history', 'repeatable_files')
        group by relname order by relname";

    let mut findings = Findings::new();
    for row in db.query(catalog, &[]).await {
        let table: &str = row.get(0);
        let mut columns: Vec<&str> = row.get(1);
        columns.retain(|column| !common_columns.contains(&format!("`{column}`")));

        for name in undescribed(&sql, table, &columns) {
            findings.push(format!(
                "migrations: put a comment above {name}, as migrations/README.md describes"
            ));
        }
    }
    findings
}

/// The first cells of the README's table of the columns that many tables have.
fn common_columns(readme: &str) -> String {
    let lines = readme.lines();
    let table = lines.skip_while(|line| *line != "| column | meaning |");
    let rows = table.take_while(|line| line.starts_with('|'));
    rows.filter_map(|row| row.split('|').nth(1)).collect()
}

/// Names the table if it has no comment, and those of its `columns` that have none.
///
/// A column is described by a comment right above it, or by a comment of the same statement that
/// names it in backticks.
fn undescribed(sql: &str, table: &str, columns: &[&str]) -> Vec<String> {
    let create = format!("create table hooks_relay.{table} ");
    let alter = format!("alter table hooks_relay.{table}");

    // Each statement ends with its line, and includes the comment above it.
    let mut lines = Vec::new();
    for statement in sql.split_inclusive(";\n") {
        let is_altered = statement.lines().any(|line| line == alter);
        if statement.contains(&create) || is_altered {
            lines.extend(statement.lines().map(str::trim));
        }
    }

    let is_comment = |line: &str| line.starts_with("-- ");
    let has_comment_above = |beginning: &str| {
        lines.windows(2).any(|pair| {
            let definition = pair[1].trim_start_matches("add column ");
            is_comment(pair[0]) && definition.starts_with(beginning)
        })
    };

    let mut names = Vec::new();
    if !has_comment_above(&create) {
        names.push(table.to_owned());
    }
    for column in columns {
        let quoted = format!("`{column}`");
        let is_named = lines
            .iter()
            .any(|line| is_comment(line) && line.contains(&quoted));
        if !is_named && !has_comment_above(&format!("{column} ")) {
            names.push(format!("{table}.{column}"));
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    const SQL: &str = "-- A pet with a `name`.
create table hooks_relay.pets (
    name text,
    -- In years.
    age int,
    weight int
);

create table hooks_relay.owners (
    -- Has nothing to do with a pet's `weight`.
    name text
);

alter table hooks_relay.pets
    -- Such as brown.
    add column colour text,
    add column legs int;
";

    #[test]
    fn tables_and_columns_without_a_comment_are_found() {
        let columns = ["name", "age", "weight", "colour", "legs"];
        assert_eq!(
            undescribed(SQL, "pets", &columns),
            ["pets.weight", "pets.legs"]
        );
        assert_eq!(undescribed(SQL, "owners", &["name"]), ["owners"]);
    }
}

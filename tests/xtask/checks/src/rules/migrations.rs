//! Every migration is safe beside the previous release (migrations/README.md).

use std::collections::BTreeMap;

use hooks_testkit::db::TestDb;

use crate::Findings;
use crate::repository::migrations::{self, SqlFile, version_of};
use crate::repository::read;

pub fn check() -> Findings {
    let files = migrations::all();
    let released = read("migrations/released.txt");

    let results = [
        check_files(&files, &released),
        check_release(&files, &released),
    ];
    results.into_iter().filter_map(Result::err).collect()
}

/// The release and the fingerprint of each line of `released.txt`.
fn parse(released: &str) -> Vec<(&str, &str)> {
    let lines = released
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|line| {
            line.split_once(' ')
                .expect("a release, a checksum and a file")
        })
        .collect()
}

fn path_of(fingerprint: &str) -> &str {
    fingerprint
        .split_once(' ')
        .expect("a checksum and a file")
        .1
}

/// The files that are new or have changed since the last release.
fn unreleased<'a>(files: &'a [SqlFile], released: &str) -> Vec<&'a SqlFile> {
    let latest: BTreeMap<_, _> = parse(released)
        .into_iter()
        .map(|(_, line)| (path_of(line), line))
        .collect();
    files
        .iter()
        .filter(|file| latest.get(file.path.as_str()) != Some(&file.fingerprint().as_str()))
        .collect()
}

/// The error for a repeatable file that has changed without a new migration.
///
/// It needs one because readiness, and the check for a newer database, compare only numbers.
fn needs_migration(path: &str) -> Result<(), String> {
    Err(format!(
        "{path} has changed: add a migration, even an empty one"
    ))
}

/// Returns the first rule that the files break.
fn check_files(files: &[SqlFile], released: &str) -> Result<(), String> {
    check_migrations(files, released)?;

    let lines = parse(released);
    for release in lines.chunk_by(|a, b| a.0 == b.0) {
        let has_migration = release
            .iter()
            .any(|(_, line)| version_of(path_of(line)).is_some());
        if !has_migration {
            return needs_migration(path_of(release[0].1));
        }
    }

    // Migrations come first.
    match unreleased(files, released).first() {
        Some(file) if file.version().is_none() => needs_migration(&file.path),
        _ => Ok(()),
    }
}

fn check_migrations(files: &[SqlFile], released: &str) -> Result<(), String> {
    let migrations: Vec<_> = files
        .iter()
        .filter(|file| file.version().is_some())
        .collect();
    let mut released = parse(released);
    released.retain(|(_, line)| version_of(path_of(line)).is_some());

    for (index, (release, fingerprint)) in released.iter().enumerate() {
        let current = migrations.get(index).map(|file| file.fingerprint());
        if current.as_deref() != Some(*fingerprint) {
            return Err(format!(
                "{fingerprint} is part of {release}: restore it, and add a new migration"
            ));
        }
    }

    let mut lowest = 0;
    for (index, migration) in migrations.iter().enumerate() {
        let file = &migration.path;
        let oldest = migration
            .oldest_build()
            .ok_or(format!("{file} inserts no row into schema_versions"))?;

        // Services read only the newest row.
        if oldest < lowest {
            return Err(format!(
                "{file} lowers oldest_build; write at least {lowest}"
            ));
        }
        lowest = oldest;

        let own_release = released.get(index).map(|(release, _)| release);
        let previous = released
            .iter()
            .take(index)
            .rposition(|(release, _)| Some(release) != own_release);
        let Some(previous) = previous else { continue };

        let release = released[previous].0;
        let schema = migrations[previous].version().unwrap_or(0);
        if oldest > schema {
            return Err(format!(
                "{file} must keep {release} working: oldest_build can be at most {schema}"
            ));
        }
    }

    Ok(())
}

/// What a release of `files` appends to `released.txt`.
fn release_lines(release: &str, files: &[SqlFile], released: &str) -> String {
    unreleased(files, released)
        .iter()
        .map(|file| format!("{release} {}\n", file.fingerprint()))
        .collect()
}

/// The changelog's first section names a version when that is about to be tagged.
fn check_release(files: &[SqlFile], released: &str) -> Result<(), String> {
    let changelog = read("CHANGELOG.md");
    let heading = changelog
        .lines()
        .find_map(|line| line.strip_prefix("## "))
        .expect("a section");

    let release = env!("CARGO_PKG_VERSION");
    let lines = release_lines(release, files, released);

    if lines.is_empty() || heading == "Unreleased" {
        return Ok(());
    }
    Err(format!(
        "begin the changelog with `## Unreleased`. To release {release}, append to \
         migrations/released.txt:\n{lines}"
    ))
}

/// Every object must be defined once, and in the right kind of file. `db` is a migrated database,
/// which must have exactly the functions, views and triggers of the files.
pub async fn compare_with(db: &TestDb) -> Result<(), String> {
    let files = migrations::all();
    let mut homes = BTreeMap::new();

    for file in &files {
        for (kind, name) in file.objects() {
            let is_repeatable = ["function", "view", "trigger"].contains(&kind);
            let path = &file.path;
            if file.version().is_none() != is_repeatable {
                return Err(format!("{kind} {name} does not belong in {path}"));
            }

            if let Some(other) = homes.insert((kind, name.clone()), path) {
                return Err(format!(
                    "{kind} {name} of {other} is defined again in {path}"
                ));
            }
        }
    }

    // Also shows that `objects` overlooks nothing, and that a migration has dropped what the files
    // no longer define.
    let catalog = "select 'function', 'hooks_relay.' || proname from pg_proc
        where pronamespace = 'hooks_relay'::regnamespace
        union all select 'view', 'hooks_relay.' || viewname from pg_views
        where schemaname = 'hooks_relay'
        union all select 'trigger', tgname || ' on hooks_relay.' || relname
            from pg_trigger join pg_class c on c.oid = tgrelid
            where relnamespace = 'hooks_relay'::regnamespace and not tgisinternal";
    let rows = db.query(catalog, &[]).await;
    let mut actual: Vec<(&str, String)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
    actual.sort();

    homes.retain(|_, path| version_of(path).is_none());
    let defined: Vec<_> = homes.into_keys().collect();
    if actual == defined {
        return Ok(());
    }

    let undefined: Vec<_> = actual
        .iter()
        .filter(|object| !defined.contains(object))
        .collect();
    let missing: Vec<_> = defined
        .iter()
        .filter(|object| !actual.contains(object))
        .collect();
    Err(format!(
        "a migrated database differs from migrations/repeatable: it also has {undefined:?}, \
         and lacks {missing:?}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds migrations with the versions 1, 2 and so on, which have these values of `oldest_build`.
    fn migrations(oldest_builds: &[i32]) -> Vec<SqlFile> {
        let mut files = Vec::new();
        for (oldest, version) in oldest_builds.iter().zip(1..) {
            let sql = format!(
                "hooks_relay.schema_versions (version, oldest_build) values ({version}, {oldest})"
            );
            files.push(SqlFile {
                path: format!("{version}_x.sql"),
                sql,
            });
        }
        files
    }

    /// Builds [`migrations`], followed by one repeatable file with this text.
    fn with_repeatable(oldest_builds: &[i32], sql: &str) -> Vec<SqlFile> {
        let mut files = migrations(oldest_builds);
        files.push(SqlFile {
            path: "repeatable/log.sql".to_owned(),
            sql: sql.to_owned(),
        });
        files
    }

    /// Builds a `released.txt` that assigns each migration to the release at the same position.
    fn released_list(migrations: &[SqlFile], releases: &[&str]) -> String {
        releases
            .iter()
            .zip(migrations)
            .map(|(release, migration)| format!("{release} {}\n", migration.fingerprint()))
            .collect()
    }

    #[test]
    fn released_repeatable_file_changes_only_with_a_new_migration() {
        let first = release_lines("a", &with_repeatable(&[1], "old"), "");
        let missing =
            Err("repeatable/log.sql has changed: add a migration, even an empty one".to_owned());

        for (files, expected) in [
            (with_repeatable(&[1], "old"), Ok(())),
            (with_repeatable(&[1], "new"), missing),
            (with_repeatable(&[1, 1], "new"), Ok(())),
        ] {
            assert_eq!(check_files(&files, &first), expected);

            let second = first.clone() + &release_lines("b", &files, &first);
            assert_eq!(check_files(&files, &second), expected, "after its release");
        }
    }

    #[test]
    fn unsafe_migrations_are_found() {
        for (oldest_builds, releases, expected) in [
            (&[1, 2, 2, 2][..], &["a", "a"][..], None),
            (&[1, 2, 2, 3], &["a", "a", "b"], None),
            (
                &[1, 2, 2, 3],
                &["a", "a"],
                Some("4_x.sql must keep a working"),
            ),
            (
                &[1, 2, 2, 3],
                &["a", "a", "b", "b"],
                Some("4_x.sql must keep a working"),
            ),
            (&[1, 2, 1], &["a", "a"], Some("3_x.sql lowers")),
        ] {
            let migrations = migrations(oldest_builds);
            let mut error = check_files(&migrations, &released_list(&migrations, releases)).err();

            // Only the beginning of the message is compared.
            if let (Some(message), Some(beginning)) = (&mut error, expected) {
                message.truncate(beginning.len());
            }
            assert_eq!(
                error.as_deref(),
                expected,
                "{oldest_builds:?} in {releases:?}"
            );
        }

        let list = released_list(&migrations(&[1, 2]), &["a", "a"]);
        for changed in [migrations(&[1, 1]), migrations(&[1])] {
            assert!(
                check_files(&changed, &list)
                    .is_err_and(|error| error.contains("2_x.sql is part of a"))
            );
        }
    }
}

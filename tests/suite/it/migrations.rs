//! Every migration is safe beside the previous release (migrations/README.md).

use std::collections::BTreeMap;
use std::time::Duration;

use hooks_testkit::db::TestDb;
use hooks_testkit::until;
use sha2::{Digest as _, Sha256};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../migrations");
const RELEASED: &str = include_str!("../../../migrations/released.txt");

/// A file of `migrations/`: a numbered migration, or a repeatable file.
pub struct SqlFile {
    /// Such as `0001_create_log.sql` or `repeatable/log.sql`.
    pub path: String,
    pub sql: String,
}

impl SqlFile {
    fn version(&self) -> Option<i32> {
        version_of(&self.path)
    }

    /// Its line in `released.txt`, without the release.
    fn fingerprint(&self) -> String {
        format!("{} {}", hex::encode(Sha256::digest(&self.sql)), self.path)
    }

    fn oldest_build(&self) -> Option<i32> {
        let row = format!(
            "hooks_relay.schema_versions (version, oldest_build) values ({}, ",
            self.version()?
        );
        self.sql.split_once(&row)?.1.split_once(')')?.0.parse().ok()
    }

    /// The kind and the name of everything that it creates, such as
    /// `("view", "hooks_relay.token_rights")`. A trigger's name includes its table.
    pub fn objects(&self) -> Vec<(&str, String)> {
        let code = self
            .sql
            .lines()
            .filter(|line| !line.trim_start().starts_with("--"));
        let words = code.flat_map(|line| line.split([' ', '(', '\'', ';']));
        let fillers = ["", "or", "replace", "unique", "if", "not", "exists"];
        let words: Vec<&str> = words.filter(|word| !fillers.contains(word)).collect();

        let objects = words
            .split(|word| *word == "create")
            .skip(1)
            .filter_map(|statement| match statement {
                ["trigger", name, rest @ ..] => Some((
                    "trigger",
                    format!("{name} on {}", rest.iter().find(|word| word.contains('.'))?),
                )),
                // It holds data, so it is created only once, like a table.
                ["materialized", "view", name, ..] => Some(("table", (*name).to_owned())),
                [kind, name, ..] if !name.contains('%') => Some((*kind, (*name).to_owned())),
                _ => None,
            });
        objects.collect()
    }
}

fn version_of(path: &str) -> Option<i32> {
    path.split_once('_')?.0.parse().ok()
}

/// All files: the migrations, oldest first, and then the repeatable ones.
pub fn all() -> Vec<SqlFile> {
    let mut files = Vec::new();
    for folder in ["", "repeatable/"] {
        for entry in std::fs::read_dir(format!("{FOLDER}/{folder}"))
            .expect("the folder")
            .flatten()
        {
            let path = format!("{folder}{}", entry.file_name().display());
            if path.ends_with(".sql") {
                files.push(SqlFile {
                    path,
                    sql: std::fs::read_to_string(entry.path()).expect("a file"),
                });
            }
        }
    }

    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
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
fn check(files: &[SqlFile], released: &str) -> Result<(), String> {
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

#[test]
fn released_migrations_are_unchanged_and_later_ones_keep_the_previous_release_working() {
    assert_eq!(check(&all(), RELEASED), Ok(()));
}

/// What a release of `files` appends to `released.txt`.
fn release_lines(release: &str, files: &[SqlFile], released: &str) -> String {
    unreleased(files, released)
        .iter()
        .map(|file| format!("{release} {}\n", file.fingerprint()))
        .collect()
}

/// The changelog's first section names a version when that is about to be tagged.
#[test]
fn release_lists_all_its_migrations() {
    let changelog = include_str!("../../../.github/CHANGELOG.md");
    let heading = changelog
        .lines()
        .find_map(|line| line.strip_prefix("## "))
        .expect("a section");

    let release = env!("CARGO_PKG_VERSION");
    let lines = release_lines(release, &all(), RELEASED);

    assert!(
        lines.is_empty() || heading == "Unreleased",
        "begin the changelog with `## Unreleased`. To release {release}, append to \
         migrations/released.txt:\n{lines}"
    );
}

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
        assert_eq!(check(&files, &first), expected);

        let second = first.clone() + &release_lines("b", &files, &first);
        assert_eq!(check(&files, &second), expected, "after its release");
    }
}

#[tokio::test]
async fn every_object_is_defined_once_and_in_the_right_kind_of_file() {
    let files = all();
    let mut homes = BTreeMap::new();

    // The outbox has its own schema, and its functions are overloaded.
    for file in files.iter().filter(|file| file.path != "outbox.sql") {
        for (kind, name) in file.objects() {
            let is_repeatable = ["function", "view", "trigger"].contains(&kind);
            assert_eq!(
                file.version().is_none(),
                is_repeatable,
                "{kind} {name} does not belong in {}",
                file.path
            );

            let other = homes.insert((kind, name.clone()), &file.path);
            assert_eq!(
                other, None,
                "{kind} {name} is defined again in {}",
                file.path
            );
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
    let rows = TestDb::create().await.query(catalog, &[]).await;
    let mut actual: Vec<(&str, String)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();
    actual.sort();

    homes.retain(|_, path| version_of(path).is_none());
    assert_eq!(actual, homes.into_keys().collect::<Vec<_>>());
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
        let mut error = check(&migrations, &released_list(&migrations, releases)).err();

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
        assert!(check(&changed, &list).is_err_and(|error| error.contains("2_x.sql is part of a")));
    }
}

#[tokio::test]
async fn migration_that_waits_for_a_table_lets_services_use_it() {
    let db = TestDb::create().await;
    let reader = db.client().await;
    let migration = db.client().await;
    reader
        .batch_execute("begin; select from audit")
        .await
        .expect("a long transaction");

    let locking = migration.batch_execute("begin; select lock_for_migration('audit')");
    let meanwhile = async {
        let waiting = "select exists (select from pg_stat_activity
            where datname = current_database() and wait_event in ('relation', 'PgSleep'))";
        let is_waiting = async || db.query_one(waiting, &[]).await.get::<_, bool>(0);
        until(Duration::from_secs(30), "the migration waits", is_waiting).await;

        db.execute(
            "insert into audit (actor, action, subject) values ('a', 'b', 'c')",
            &[],
        )
        .await;
        reader.batch_execute("commit").await.expect("commit");
    };
    tokio::join!(locking, meanwhile).0.expect("the lock");

    let competing_lock = reader
        .batch_execute("begin; lock table audit in access share mode nowait")
        .await;
    assert!(competing_lock.is_err());
}

//! Every migration is safe beside the previous release (migrations/README.md).

use std::time::Duration;

use hooks_testkit::db::TestDb;
use hooks_testkit::until;
use sha2::{Digest as _, Sha256};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../migrations");
const RELEASED: &str = include_str!("../../../migrations/released.txt");

/// A numbered file of `migrations/`.
pub struct Migration {
    pub version: i32,
    /// Such as `0001_create_log.sql`.
    pub file: String,
    pub sql: String,
}

impl Migration {
    /// Its line in `released.txt`, without the release.
    fn fingerprint(&self) -> String {
        format!("{} {}", hex::encode(Sha256::digest(&self.sql)), self.file)
    }

    fn oldest_build(&self) -> Option<i32> {
        let row = format!("hooks_relay.schema_versions (version, oldest_build) values ({}, ", self.version);
        self.sql.split_once(&row)?.1.split_once(')')?.0.parse().ok()
    }
}

/// All migrations, oldest first.
pub fn all() -> Vec<Migration> {
    let entries = std::fs::read_dir(FOLDER).expect("the folder").flatten();
    let numbered = entries.filter_map(|entry| {
        let file = entry.file_name().into_string().ok()?;
        let version = file.split_once('_')?.0.parse().ok()?;
        Some(Migration { version, file, sql: std::fs::read_to_string(entry.path()).expect("a migration") })
    });
    let mut migrations: Vec<_> = numbered.collect();
    migrations.sort_by_key(|migration| migration.version);
    migrations
}

/// The release and the fingerprint of each line of `released.txt`.
fn parse(released: &str) -> Vec<(&str, &str)> {
    let lines = released.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split_once(' ').expect("a release, a checksum and a file")).collect()
}

/// Returns the first rule that the migrations break.
fn check(migrations: &[Migration], released: &str) -> Result<(), String> {
    let released = parse(released);
    for (index, (release, fingerprint)) in released.iter().enumerate() {
        if migrations.get(index).is_none_or(|migration| migration.fingerprint() != *fingerprint) {
            return Err(format!("{fingerprint} is part of {release}: restore it, and add a new migration"));
        }
    }
    let mut lowest = 0;
    for (index, migration) in migrations.iter().enumerate() {
        let file = &migration.file;
        let oldest = migration.oldest_build().ok_or(format!("{file} inserts no row into schema_versions"))?;
        // Services read only the newest row.
        if oldest < lowest {
            return Err(format!("{file} lowers oldest_build; write at least {lowest}"));
        }
        lowest = oldest;
        let own_release = released.get(index).map(|(release, _)| release);
        let previous = released.iter().take(index).rposition(|(release, _)| Some(release) != own_release);
        let Some(previous) = previous else { continue };
        let (release, schema) = (released[previous].0, migrations[previous].version);
        if oldest > schema {
            return Err(format!("{file} must keep {release} working: oldest_build can be at most {schema}"));
        }
    }
    Ok(())
}

#[test]
fn released_migrations_are_unchanged_and_later_ones_keep_the_previous_release_working() {
    assert_eq!(check(&all(), RELEASED), Ok(()));
}

/// The changelog's first section names a version when that is about to be tagged.
#[test]
fn release_lists_all_its_migrations() {
    let changelog = include_str!("../../../.github/CHANGELOG.md");
    let heading = changelog.lines().find_map(|line| line.strip_prefix("## ")).expect("a section");
    let release = env!("CARGO_PKG_VERSION");
    let unlisted = all().into_iter().skip(parse(RELEASED).len());
    let lines: String =
        unlisted.map(|migration| format!("{release} {}\n", migration.fingerprint())).collect();
    assert!(
        lines.is_empty() || heading == "Unreleased",
        "begin the changelog with `## Unreleased`. To release {release}, append to migrations/released.txt:\n{lines}"
    );
}

#[test]
fn unsafe_migrations_are_found() {
    let migrations = |oldest_builds: &[i32]| -> Vec<Migration> {
        let migration = |(oldest, version): (&i32, i32)| {
            let sql =
                format!("hooks_relay.schema_versions (version, oldest_build) values ({version}, {oldest})");
            Migration { version, file: format!("{version}.sql"), sql }
        };
        oldest_builds.iter().zip(1..).map(migration).collect()
    };
    let released = |migrations: &[Migration], releases: &[&str]| -> String {
        let lines = releases.iter().zip(migrations);
        lines.map(|(release, migration)| format!("{release} {}\n", migration.fingerprint())).collect()
    };
    for (oldest_builds, releases, expected) in [
        (&[1, 2, 2, 2][..], &["a", "a"][..], None),
        (&[1, 2, 2, 3], &["a", "a", "b"], None),
        (&[1, 2, 2, 3], &["a", "a"], Some("4.sql must keep a working")),
        (&[1, 2, 2, 3], &["a", "a", "b", "b"], Some("4.sql must keep a working")),
        (&[1, 2, 1], &["a", "a"], Some("3.sql lowers")),
    ] {
        let migrations = migrations(oldest_builds);
        let error = check(&migrations, &released(&migrations, releases)).err();
        let found = error.as_deref().map(|error| &error[..expected.map_or(error.len(), str::len)]);
        assert_eq!(found, expected, "{oldest_builds:?} in {releases:?}");
    }
    let list = released(&migrations(&[1, 2]), &["a", "a"]);
    for changed in [migrations(&[1, 1]), migrations(&[1])] {
        assert!(check(&changed, &list).is_err_and(|error| error.contains("2.sql is part of a")));
    }
}

#[tokio::test]
async fn migration_that_waits_for_a_table_lets_services_use_it() {
    let db = TestDb::create().await;
    let (reader, migration) = (db.client().await, db.client().await);
    reader.batch_execute("begin; select from audit").await.expect("a long transaction");
    let locking = migration.batch_execute("begin; select lock_for_migration('audit')");
    let meanwhile = async {
        let waiting = "select exists (select from pg_stat_activity
            where datname = current_database() and wait_event in ('relation', 'PgSleep'))";
        let is_waiting = async || db.query_one(waiting, &[]).await.get::<_, bool>(0);
        until(Duration::from_secs(30), "the migration waits", is_waiting).await;
        db.execute("insert into audit (actor, action, subject) values ('a', 'b', 'c')", &[]).await;
        reader.batch_execute("commit").await.expect("commit");
    };
    tokio::join!(locking, meanwhile).0.expect("the lock");
    assert!(reader.batch_execute("begin; lock table audit in access share mode nowait").await.is_err());
}

//! Loads the databases that releases have written. `tests/dumps/README.md` describes them.

use std::io::read_to_string;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{Date, Duration};

use crate::db::{TestDb, role_prefix};
use crate::midnight;
use crate::pg::{Cluster, ROLES};

/// How long ago a loaded dump was written, so that tests do the same on any date. With two days,
/// its data is between 24 and 72 hours old at any hour, and its partitions include today's.
const AGE: Duration = Duration::days(2);

/// The dump's first line, up to the date.
pub const WRITTEN_ON: &str = "-- Written on ";

const DATE: &[BorrowedFormatItem<'_>] = format_description!("[year]-[month]-[day]");
const PARTITION: &[BorrowedFormatItem<'_>] = format_description!("events_[year][month][day]");

/// Hides the restore, because an upgrade happens in place. Schema 115 has added the second column.
const KEEP_IDENTITY: &str = "
    update hooks_relay.log_state set database_id = (select id from hooks_relay.database_identity);
    do $$ begin
        update hooks_relay.log_state set confirmed_database_id = database_id;
    exception when undefined_column then
        null;
    end $$";

/// The folder of a release in `tests/dumps`.
#[derive(Debug)]
pub struct Dump {
    folder: PathBuf,
}

impl Dump {
    /// The file with the compressed output of `pg_dump`.
    pub const DATABASE: &str = "database.sql.gz";

    /// The dump of a release, such as `2.0.0`.
    pub fn of(release: &str) -> Self {
        let dumps = Path::new(env!("CARGO_MANIFEST_DIR")).join("../dumps");
        Self {
            folder: dumps.join(release),
        }
    }

    /// The path of the folder.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The text of one of the files beside the database.
    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.folder.join(name)).expect(name)
    }

    /// Creates the database as the release has left it `AGE` ago, without migrating it. Its roles
    /// have the [`role_prefix`], and no passwords yet.
    pub async fn load(&self) -> TestDb {
        let db = TestDb::empty_on(&Cluster::shared().await).await;

        let file = std::fs::File::open(self.folder.join(Self::DATABASE)).expect("a stored dump");
        let sql = read_to_string(GzDecoder::new(file)).expect("compressed SQL");
        let sql = with_age(&sql);
        let mut sql = with_roles(sql, &role_prefix(&db));
        if !has_lz4(&db).await {
            sql = sql.replace("SET COMPRESSION lz4", "SET COMPRESSION default");
        }

        // The dump changes the settings of its session, so it gets a connection of its own.
        let client = db.client().await;
        for statements in [&sql, KEEP_IDENTITY] {
            let result = client.batch_execute(statements).await;
            result.unwrap_or_else(|error| panic!("load {self:?}: {error:?}"));
        }
        db
    }
}

/// Moves all times by the same number of days, so that each event stays in its partition.
fn with_age(sql: &str) -> String {
    let first_line = sql.lines().next().unwrap_or_default();
    let written_on = first_line.strip_prefix(WRITTEN_ON).expect("a date");
    let written_on = Date::parse(written_on, DATE).expect(first_line);
    let shift = midnight::today() - AGE - written_on;

    let sql = shift_dates(sql, "20", DATE, shift);
    shift_dates(&sql, "events_20", PARTITION, shift)
}

/// Adds `shift` to each date that has this `format`, and begins with `start`.
fn shift_dates(
    sql: &str,
    start: &str,
    format: &[BorrowedFormatItem<'_>],
    shift: Duration,
) -> String {
    let write = |date: Date| date.format(format).expect("a date");
    let length = write(midnight::today()).len();

    let mut shifted = sql.to_owned();
    for (position, _) in sql.match_indices(start) {
        let range = position..position + length;
        let text = sql.get(range.clone()).unwrap_or_default();
        if let Ok(date) = Date::parse(text, format) {
            shifted.replace_range(range, &write(date + shift));
        }
    }
    shifted
}

/// Renames the roles, and creates them first, because a dump has only their rights.
fn with_roles(mut sql: String, prefix: &str) -> String {
    for role in ROLES.iter().chain(&["owner"]) {
        sql = sql.replace(&format!("hooks_{role}"), &format!("{prefix}_{role}"));
    }

    let logins = ROLES.map(|role| format!("create role {prefix}_{role} login;"));
    format!(
        "{} create role {prefix}_owner role {prefix}_maintenance;\n{sql}",
        logins.concat()
    )
}

/// Some builds of PostgreSQL lack lz4, which the migrations then don't choose either.
async fn has_lz4(db: &TestDb) -> bool {
    let query =
        "select 'lz4' = any(enumvals) from pg_settings where name = 'default_toast_compression'";
    db.query_one(query, &[]).await.get(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_partitions_move_together() {
        let sql = "events_20270131_pkey '2027-01-31 20:20:00+00' '\\x20270131' é20";
        let shift = Duration::days(366);

        let sql = shift_dates(sql, "20", DATE, shift);
        let sql = shift_dates(&sql, "events_20", PARTITION, shift);

        assert_eq!(
            sql,
            "events_20280201_pkey '2028-02-01 20:20:00+00' '\\x20270131' é20"
        );
    }
}

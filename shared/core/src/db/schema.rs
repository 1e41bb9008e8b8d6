//! Checks whether the database schema fits this build. Only `hooksctl migrate` changes the schema.

use hooks_postgres::{Connection, query};

/// The newest migration that this build knows.
pub const SCHEMA_VERSION: i32 = 119;

/// The version of the protocol with which this build's push-workers claim deliveries (invariant
/// "outdated workers do nothing" in services/push-worker/README.md).
pub const PROTOCOL_VERSION: i32 = 2;

/// Whether the schema fits this build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SchemaState {
    /// This build can use the schema.
    Fits,
    /// The database has no `hooks_relay` schema.
    Missing,
    /// The schema is older than this build.
    TooOld {
        /// The schema's version.
        database: i32,
    },
    /// The schema is so new that this build cannot use it.
    TooNew {
        /// The schema's version.
        database: i32,
        /// The lowest [`SCHEMA_VERSION`] of the builds that can use the schema.
        oldest: i32,
    },
}

impl SchemaState {
    /// Says what is wrong and what to do. Returns None if the schema fits.
    ///
    /// `migrate` is the command that updates the schema, as the reader must type it.
    pub fn problem(&self, migrate: impl std::fmt::Display) -> Option<String> {
        match self {
            SchemaState::Fits => None,
            SchemaState::Missing => Some(format!(
                "the database has no schema hooks_relay; run `{migrate}` to create it"
            )),
            SchemaState::TooOld { database } => Some(format!(
                "the database schema has version {database}, but this build needs version \
                 {SCHEMA_VERSION}; run `{migrate}`"
            )),
            SchemaState::TooNew { database, oldest } => Some(format!(
                "the database schema has version {database}, which needs a build for version \
                 {oldest} or later, but this build is for version {SCHEMA_VERSION}; start a newer \
                 build"
            )),
        }
    }
}

hooks_postgres::statements! {
    EXISTS = "select to_regclass('hooks_relay.schema_versions') is not null as exists";
    VERSION =
        "select version, oldest_build,
             (select coalesce(max(version), 0) from hooks_relay.schema_versions
              where completed_at is not null) as completed
         from hooks_relay.schema_versions order by version desc limit 1";
}

/// Checks whether the schema fits this build.
///
/// # Errors
/// If the database cannot be read. A missing schema is a state, not an error.
pub async fn check_schema(connection: &Connection) -> Result<SchemaState, tokio_postgres::Error> {
    let exists: bool = connection.value(query!(EXISTS)).await?;
    if !exists {
        return Ok(SchemaState::Missing);
    }

    let Some(row) = connection.row(query!(VERSION)).await? else {
        return Ok(SchemaState::Missing);
    };

    // A migration commits before its functions and grants are installed, so only count migrations
    // that are marked as completed.
    let completed: i32 = row.get("completed");
    if completed < SCHEMA_VERSION {
        return Ok(SchemaState::TooOld {
            database: completed,
        });
    }

    let oldest: i32 = row.get("oldest_build");
    if SCHEMA_VERSION < oldest {
        return Ok(SchemaState::TooNew {
            database: row.get("version"),
            oldest,
        });
    }

    Ok(SchemaState::Fits)
}

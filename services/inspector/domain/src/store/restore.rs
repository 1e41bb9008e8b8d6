//! Whether the database is a restored dump or a copy (docs/design/storage.md#restores).

use hooks_postgres::{Connection, query};
use tokio_postgres::Error;

hooks_postgres::statements! {
    RESTORE_STATE =
        "select hooks_relay.is_unconfirmed_restore() as is_unconfirmed,
             hooks_relay.is_unreviewed_restore() as is_unreviewed,
             exists (select from hooks_relay.log_state where is_copy) as is_copy,
             hooks_relay.current_database_id() is not null as has_id";
}

/// What is known about where the database has come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestoreState {
    /// It is the real relay's, and nothing is left to do.
    Real,
    /// It is a restored dump that waits for `admin after-restore`, so only alerts are delivered.
    Unconfirmed,
    /// Like `Unconfirmed`, but it also lacks the id that `migrate` gives it.
    WithoutId,
    /// It was restored before it got a schema with which deliveries wait. They go on, but nobody
    /// has run `admin after-restore`.
    Unreviewed,
    /// `admin after-restore --copy` has run.
    Copy,
    /// Its id cannot be read, so a restore would go unnoticed.
    Unknown,
}

impl RestoreState {
    /// Why a source may not ask its provider for missed events, in words that follow its name.
    pub fn reason_against_recovery(self) -> Option<&'static str> {
        match self {
            Self::Unconfirmed | Self::WithoutId => Some(
                "recovers nothing, because the database was restored from a dump: run `hooksctl \
                 admin after-restore` first",
            ),
            Self::Copy => Some(
                "recovers nothing, because this relay is a copy, which would use the original's \
                 account at the provider",
            ),
            Self::Real | Self::Unreviewed | Self::Unknown => None,
        }
    }
}

/// Reads the state.
///
/// # Errors
/// If the statement fails.
pub async fn state(db: &Connection) -> Result<RestoreState, Error> {
    let row = db.one_row(query!(RESTORE_STATE)).await?;
    let has_id: bool = row.get("has_id");
    let is_unconfirmed: bool = row.get("is_unconfirmed");
    let is_unreviewed: Option<bool> = row.get("is_unreviewed");
    let is_copy: bool = row.get("is_copy");

    Ok(match is_unreviewed {
        _ if is_unconfirmed && has_id => RestoreState::Unconfirmed,
        _ if is_unconfirmed => RestoreState::WithoutId,
        _ if is_copy => RestoreState::Copy,
        Some(true) => RestoreState::Unreviewed,
        Some(false) => RestoreState::Real,
        None => RestoreState::Unknown,
    })
}

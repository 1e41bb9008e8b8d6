//! Repairs PostgreSQL's sequences. Logical replication copies rows but not the values of sequences,
//! so the copy would assign ids that are already in use.

use super::{statement_error, store};
use anyhow::Result;
use hooks_postgres::{Connection, FromRow, query};

/// A row of `sequences.sql`.
#[derive(FromRow)]
struct Sequence {
    name: String,
    table_name: String,
    column_name: String,
}

/// A sequence whose next value is not above the highest value in its column.
pub struct LaggingSequence {
    pub name: String,
    highest_used: i64,
}

/// Finds the sequences that are behind their columns.
pub(crate) async fn lagging(connection: &Connection) -> Result<Vec<LaggingSequence>> {
    let sequences: Vec<Sequence> = connection
        .list(query!(store::SEQUENCES))
        .await
        .map_err(statement_error)?;

    let mut lagging_sequences = Vec::new();
    for Sequence {
        name,
        table_name,
        column_name,
    } in sequences
    {
        // The sequence is read after the statement's snapshot was taken, so concurrent inserts
        // cannot make it seem behind.
        let query = format!(
            "select used.highest::bigint
             from (select max({column_name}) as highest from {table_name}) used, {name} sequence
             where used.highest >= sequence.last_value + sequence.is_called::int"
        );
        if let Some(row) = connection
            .query_opt(&query, &[])
            .await
            .map_err(statement_error)?
        {
            lagging_sequences.push(LaggingSequence {
                name,
                highest_used: row.get(0),
            });
        }
    }
    Ok(lagging_sequences)
}

/// Raises the sequences that are behind their columns, and returns their names.
pub(crate) async fn raise(connection: &Connection) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for sequence in lagging(connection).await? {
        connection
            .run(query!(store::RAISE_SEQUENCE {
                name: sequence.name,
                highest_used: sequence.highest_used
            }))
            .await
            .map_err(statement_error)?;
        names.push(sequence.name);
    }
    Ok(names)
}

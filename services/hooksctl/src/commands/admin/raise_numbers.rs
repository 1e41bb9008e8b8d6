//! `hooksctl admin after-failover` and `after-restore`: raise the event numbers of all sources
//! (ADR 17).

use crate::args::Global;
use crate::database::{self, store};
use crate::output::{done, line, note};
use anyhow::Result;
use hooks_core::db::ConnectionOptions;
use hooks_core::query;
use serde_json::json;

/// What a restore undoes, and how to start safely. `guides/back-up.md` has the details.
const RESTORE_ADVICE: &str = "\
Every change since the backup is undone. Withdrawn secrets, revoked tokens, old passwords and \
deactivated users work again, and newer secrets do not. Deleted sources and subscriptions, erased \
events and cancelled deliveries are back. Pauses, URLs, filters and retentions are as in the backup.

Start only the inspector, and repeat those changes. `hooksctl events erase --from-receipt FILE` \
repeats an erasure. Then start ingest. Start subscribe, the push-workers and the maintenance job last.";

pub(crate) async fn after_restore(global: &Global) -> Result<()> {
    raise(global).await?;
    note(&format!("\n{RESTORE_ADVICE}"));
    Ok(())
}

/// Raises every source's event numbers above any number that may have been used before.
pub(crate) async fn raise(global: &Global) -> Result<()> {
    let connection =
        database::connect_checked(ConnectionOptions::service("hooksctl admin")).await?;

    connection
        .row(query!(store::RAISE_HEADS))
        .await
        .map_err(database::statement_error)?;

    if global.json {
        return line(&json!({"done": "raised"}).to_string());
    }
    done("every source's numbers were raised above all that were used");
    Ok(())
}

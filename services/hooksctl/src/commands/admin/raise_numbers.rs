//! `hooksctl admin after-failover`: raises the event numbers of all sources
//! (docs/design/storage.md#restores).

use crate::args::Global;
use crate::database::{self, restore};
use crate::output::{done, line};
use anyhow::Result;
use hooks_postgres::ConnectionOptions;
use serde_json::json;

pub(crate) async fn run(global: &Global) -> Result<()> {
    let connection =
        database::connect_checked(ConnectionOptions::service("hooksctl admin")).await?;
    restore::raise_numbers(&connection).await?;

    if global.json {
        return line(&json!({"done": "raised"}).to_string());
    }
    done(restore::RAISED);
    Ok(())
}

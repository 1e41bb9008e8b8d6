//! `hooksctl admin init`: creates the first administrator's invite in the database, because nobody
//! can sign in yet.

use crate::args::{Global, lifetime};
use crate::database::{self, store};
use crate::error::CommandError;
use crate::output::fields::json_line;
use crate::output::{hooksctl, line, note, rfc3339};
use anyhow::Result;
use hooks_core::ExposeSecret as _;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::{Role, invite};
use hooks_inspector_domain::store::audit::{self, Actor, AuditEntry};
use hooks_postgres::{ConnectionOptions, query, transaction};
use serde::Serialize;
use serde_json::json;
use std::time::Duration;
use time::OffsetDateTime;
use uuid::Uuid;

/// Print a link that creates the first administrator's account
///
/// The link leads to the inspector (HOOKS_INSPECTOR or --inspector) and is shown only once. Later,
/// administrators invite others with `hooksctl users invites add`.
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Lifetime
    #[arg(
        long,
        value_parser = lifetime::parse_for_invite,
        default_value = "24h",
        value_name = "DURATION"
    )]
    expires_in: Duration,
    /// Ignore that there are accounts already
    ///
    /// For the case that no administrator can sign in.
    #[arg(long)]
    force: bool,
}

/// The invite for `--json`.
#[derive(Serialize)]
struct InviteJson<'a> {
    id: Uuid,
    code: &'a str,
    url: &'a str,
    role: Role,
    expires_at: &'a str,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    let inspector = global.inspector()?;
    let connection =
        database::connect_checked(ConnectionOptions::service("hooksctl admin")).await?;

    let id = Uuid::new_v4();
    let code = invite::mint();
    let hash = invite::hash(code.expose_secret());
    let seconds = args.expires_in.as_secs_f64();

    let create = async {
        let row = connection
            .row(query!(store::CREATE_ADMIN_INVITE {
                id,
                code_hash: hash,
                lifetime_seconds: seconds,
                force: args.force
            }))
            .await?;
        if row.is_some() {
            let entry = AuditEntry::new(AuditAction::InviteCreate, format!("invite:{id}"))
                .details(json!({"role": Role::Admin}));
            audit::record(&connection, &Actor::named("hooksctl admin init"), entry).await?;
        }
        Ok(row)
    };

    let row = transaction(&connection, create)
        .await
        .map_err(database::statement_error)?
        .ok_or_else(accounts_exist)?;

    let expires_at = rfc3339(row.get::<_, OffsetDateTime>("expires_at"));
    let mut link = inspector.for_browser().url(&["signup"]);
    link.query_pairs_mut()
        .append_pair("code", code.expose_secret());

    if global.json {
        return json_line(&InviteJson {
            id,
            code: code.expose_secret(),
            url: link.as_str(),
            role: Role::Admin,
            expires_at: &expires_at,
        });
    }

    note(&format!(
        "Open this link to create the first account. It is shown only once and valid until \
         {expires_at}:"
    ));
    line(link.as_str())
}

fn accounts_exist() -> CommandError {
    let invite = hooksctl!("users invites add --role admin");
    CommandError::rejected(format!(
        "there are accounts already: an administrator can invite others with `{invite}`; if \
         nobody can sign in, add --force"
    ))
}

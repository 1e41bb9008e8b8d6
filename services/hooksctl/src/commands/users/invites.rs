//! `hooksctl users invites`: invites for new users, through the inspector's API.

use crate::args::{Global, lifetime};
use crate::error::CommandError;
use crate::output::fields::{
    List, facts, json_line, names, time, warn_of_credential_in_body, warn_of_unknown_sources,
};
use crate::output::{Column, hooksctl, line, note, printable, rfc3339};
use anyhow::Result;
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{Invite, InviteQuery, NewInvite};
use std::time::Duration;
use uuid::Uuid;

/// Invite users to create an account
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    Add(AddArgs),
    List(ListArgs),
    /// Show an invite, without its code
    ///
    /// Talks to the inspector.
    Show {
        /// Id of the invite (see `users invites list`)
        id: Uuid,
    },
    Revoke(RevokeArgs),
}

/// Invite a user and print the link, which is shown only once
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// admin, operator or member
    #[arg(long, value_name = "ROLE", default_value_t = Role::Member)]
    role: Role,
    /// Sources that a member or operator may see
    ///
    /// Repeat the option or separate names by commas.
    #[arg(
        long = "scope",
        short = 's',
        value_delimiter = ',',
        value_name = "SOURCE"
    )]
    scopes: Vec<String>,
    /// Lifetime
    ///
    /// At most 90d.
    #[arg(
        long,
        value_parser = lifetime::parse_for_invite,
        default_value = "7d",
        value_name = "DURATION"
    )]
    expires_in: Duration,
}

/// List invites, without their codes
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Include used invites
    #[arg(long)]
    all: bool,
}

/// Revoke an unused invite
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct RevokeArgs {
    /// Id of the invite (see `users invites list`), or its code
    invite: String,
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    match command {
        Command::Add(args) => add(global, args).await,
        Command::List(args) => list(global, args).await,
        Command::Show { id } => show(global, id).await,
        Command::Revoke(args) => revoke(global, &args.invite).await,
    }
}

async fn add(global: &Global, args: AddArgs) -> Result<()> {
    let ttl_seconds = Some(args.expires_in.as_secs().try_into()?);
    let request = NewInvite {
        role: args.role,
        sources: Some(args.scopes),
        ttl_seconds,
    };

    let invite = global.inspector()?.create_invite(&request).await?;
    warn_of_credential_in_body(&invite.credential_in_body);
    if global.json {
        return json_line(&invite);
    }

    let until = rfc3339(invite.expires_at.0);
    note(&format!(
        "Invite {} ({}), valid until {until}. The link is shown only once:",
        invite.id, invite.role
    ));
    warn_of_unknown_sources(&invite.unknown_sources);
    if invite.role != Role::Admin && invite.sources.is_empty() {
        note("note: this user will see no events, because you gave no source with --scope");
    }
    line(&printable(&invite.url))
}

async fn list(global: &Global, args: ListArgs) -> Result<()> {
    let query = InviteQuery {
        consumed: if args.all { None } else { Some(false) },
        ..InviteQuery::default()
    };
    let invites = global.inspector()?.invites(&query)?.all().await?;

    if invites.is_empty() && !global.json {
        note(&format!(
            "No invites. Create one with `{}`.",
            hooksctl!("users invites add")
        ));
    }
    List::new(global.json, &COLUMNS).print(&invites, cells)
}

const COLUMNS: [Column; 5] = [
    Column::left("Id").at_least(36),
    Column::left("Role"),
    Column::left("Expires"),
    Column::left("Used"),
    Column::left("Sources"),
];

fn cells(invite: &Invite) -> Vec<String> {
    vec![
        invite.id.to_string(),
        invite.role.to_string(),
        time(invite.expires_at),
        invite.consumed_at.map(time).unwrap_or_default(),
        names(&invite.sources),
    ]
}

async fn show(global: &Global, id: Uuid) -> Result<()> {
    let invite = global
        .inspector()?
        .invites(&InviteQuery::default())?
        .find(|invite| invite.id == id)
        .await?;
    let invite = invite.ok_or_else(|| {
        CommandError::not_found(format!(
            "there is no invite {id}; see `{}`",
            hooksctl!("users invites list --all")
        ))
    })?;

    if global.json {
        return json_line(&invite);
    }
    facts(&[
        ("Id", invite.id.to_string()),
        ("Role", invite.role.to_string()),
        ("Sources", names(&invite.sources)),
        ("Created", time(invite.created_at)),
        ("Expires", time(invite.expires_at)),
        ("Used", invite.consumed_at.map(time).unwrap_or_default()),
    ])
}

async fn revoke(global: &Global, invite: &str) -> Result<()> {
    global.inspector()?.revoke_invite(invite).await?;
    note("The invite is revoked.");
    Ok(())
}

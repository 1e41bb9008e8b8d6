//! `hooksctl users`: users, through the inspector's API.

mod invites;

use crate::args::Global;
use crate::client::Inspector;
use crate::error::CommandError;
use crate::output::confirm::confirm;
use crate::output::fields::{List, facts, json_line, names, time, warn_of_credential_in_body};
use crate::output::wording::visible_sources;
use crate::output::{Colour, Column, Paint, done, hooksctl, line, note, printable};
use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hooks_core::ExposeSecret as _;
use hooks_input::secret_file;
use hooks_inspector_api::Role;
use hooks_inspector_api::accounts::{Token, UpdateUserRequest, User, UserQuery};
use serde_json::json;
use std::path::PathBuf;

/// The number of random bytes in a generated password, which makes 24 characters in base64.
const PASSWORD_BYTES: usize = 18;

/// Invite, list and change users
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    List(ListArgs),
    Show(NamedArgs),
    Update(UpdateArgs),
    Deactivate(DeactivateArgs),
    /// Reactivate an account
    ///
    /// Talks to the inspector.
    Reactivate(NamedArgs),
    ResetPassword(ResetArgs),
    /// Print a link that connects an account to single sign-on
    ///
    /// Whoever signs in with the link gets the account. It works once, within 24 hours.
    ///
    /// Talks to the inspector.
    Connect(NamedArgs),
    #[command(subcommand)]
    Invites(invites::Command),
}

/// List users
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct ListArgs {
    /// Only users with this role: admin, operator or member
    #[arg(long)]
    role: Option<Role>,
}

/// Show a user
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct NamedArgs {
    /// Email address or id
    user: String,
}

/// Change the name, role or sources of a user
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct UpdateArgs {
    /// Email address or id
    user: String,
    /// New name
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// New role: admin, operator or member
    #[arg(long)]
    role: Option<Role>,
    /// Sources that a member or operator may see
    ///
    /// They replace the current ones. Repeat the option or separate names by commas.
    #[arg(
        long = "scope",
        short = 's',
        value_delimiter = ',',
        value_name = "SOURCE"
    )]
    scopes: Vec<String>,
    /// Remove all sources
    #[arg(long, conflicts_with = "scopes")]
    no_scopes: bool,
}

/// Deactivate an account, its sessions and its tokens
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct DeactivateArgs {
    /// Email address or id
    user: String,
    /// Do not ask for confirmation
    #[arg(long, short = 'y')]
    yes: bool,
}

/// Set a new password and end the sessions of a user
///
/// Without a file, generates a password and prints it; it is shown only once. Disconnects the user
/// from single sign-on.
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct ResetArgs {
    /// Email address or id
    user: String,
    /// File with the new password
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

pub(crate) async fn run(global: &Global, command: Command) -> Result<()> {
    let inspector = global.inspector()?;

    match command {
        Command::List(args) => list(global, &inspector, args).await,
        Command::Show(args) => print(global, &inspector.find_user(&args.user).await?),
        Command::Update(args) => update(global, &inspector, args).await,
        Command::Deactivate(args) => deactivate(global, &inspector, args).await,
        Command::Reactivate(args) => {
            let user = inspector.find_user(&args.user).await?;
            inspector.reactivate_user(&user).await?;
            done(&format!("{} can sign in again", printable(&user.email)));
            Ok(())
        }
        Command::Invites(command) => invites::run(global, command).await,
        Command::Connect(args) => connect(global, &inspector, args).await,
        Command::ResetPassword(args) => reset_password(global, &inspector, args).await,
    }
}

async fn list(global: &Global, inspector: &Inspector, args: ListArgs) -> Result<()> {
    let query = UserQuery {
        role: args.role,
        ..UserQuery::default()
    };
    let users = inspector.users(&query)?.all().await?;

    if users.is_empty() && !global.json {
        note(&format!(
            "No users. Create the first one with `{}`.",
            hooksctl!("admin init")
        ));
    }
    List::new(global.json, &COLUMNS).print(&users, cells)
}

const COLUMNS: [Column; 5] = [
    Column::left("Email"),
    Column::left("Name"),
    Column::left("Role"),
    Column::left("Sources"),
    Column::left("Deactivated"),
];

fn cells(user: &User) -> Vec<String> {
    vec![
        Paint::stdout().paint(Colour::Strong, &printable(&user.email)),
        printable(&user.name),
        user.role.to_string(),
        visible_sources(user.role, &user.sources),
        user.deactivated_at.map(time).unwrap_or_default(),
    ]
}

fn print(global: &Global, user: &User) -> Result<()> {
    if global.json {
        return json_line(user);
    }

    facts(&[
        ("Name", printable(&user.name)),
        ("Email", printable(&user.email)),
        ("Role", user.role.to_string()),
        ("Sources", visible_sources(user.role, &user.sources)),
        ("Created", time(user.created_at)),
        (
            "Deactivated",
            user.deactivated_at.map(time).unwrap_or_default(),
        ),
        ("Id", user.id.to_string()),
    ])
}

async fn update(global: &Global, inspector: &Inspector, args: UpdateArgs) -> Result<()> {
    let changes_sources = args.no_scopes || !args.scopes.is_empty();
    if args.name.is_none() && args.role.is_none() && !changes_sources {
        return Err(CommandError::usage(
            "nothing to change: give --name, --role, --scope or --no-scopes",
        )
        .into());
    }

    let user = inspector.find_user(&args.user).await?;
    let request = UpdateUserRequest {
        name: args.name,
        role: args.role,
        sources: changes_sources.then_some(args.scopes),
    };
    let result = inspector.update_user(&user, &request).await?;

    if global.json {
        json_line(&result)?
    } else {
        print(global, &result.user)?
    }
    warn_of_credential_in_body(&result.credential_in_body);
    warn_of_unowned_tokens(&result.unowned_tokens);
    Ok(())
}

async fn deactivate(global: &Global, inspector: &Inspector, args: DeactivateArgs) -> Result<()> {
    let user = inspector.find_user(&args.user).await?;
    let email = printable(&user.email);
    confirm(args.yes, &format!("Deactivate {email}?"))?;

    let result = inspector.deactivate_user(&user).await?;
    if global.json {
        return json_line(&result);
    }

    let tokens = result.tokens_revoked;
    let sessions = result.sessions_ended;
    done(&format!(
        "{email} is deactivated; {sessions} sessions and {tokens} tokens have ended"
    ));
    warn_of_unowned_tokens(&result.unowned_tokens);
    Ok(())
}

/// Lists the ownerless tokens that a demoted or deactivated user created, because they stay valid.
fn warn_of_unowned_tokens(tokens: &[Token]) {
    if !tokens.is_empty() {
        note(
            "They created these tokens, which have no owner and keep their rights. Revoke those \
             that they may still know:",
        );
    }

    for token in tokens {
        let revoke = hooksctl!("tokens revoke {}", token.id);
        note(&format!(
            "  {revoke}    # {}: {}",
            printable(&token.name),
            names(&token.scopes)
        ));
    }
}

async fn connect(global: &Global, inspector: &Inspector, args: NamedArgs) -> Result<()> {
    let user = inspector.find_user(&args.user).await?;
    let link = inspector.connect_link(&user).await?;
    if global.json {
        return json_line(&link);
    }

    note(&format!(
        "Send this link only to {}. It works once, until {}:",
        printable(&user.email),
        time(link.expires_at)
    ));
    line(&printable(&link.url))
}

async fn reset_password(global: &Global, inspector: &Inspector, args: ResetArgs) -> Result<()> {
    let password = match &args.password_file {
        None => URL_SAFE_NO_PAD.encode(rand::random::<[u8; PASSWORD_BYTES]>()),
        Some(path) => {
            let text = secret_file::read_setting(path).context("--password-file")?;
            text.expose_secret().to_owned()
        }
    };

    let user = inspector.find_user(&args.user).await?;
    inspector.reset_password(&user, &password).await?;

    let email = printable(&user.email);
    if args.password_file.is_some() {
        done(&format!("{email} has the new password"));
        return Ok(());
    }
    if global.json {
        return line(&json!({"email": user.email, "password": password}).to_string());
    }

    note(&format!("New password of {email} (shown only once):"));
    line(&password)
}

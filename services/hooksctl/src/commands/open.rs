//! `hooksctl open`: signs in to the inspector of `hooksctl dev`, or of Compose in development.

use crate::args::Global;
use crate::client::{ServiceKind, not_running};
use crate::discovery::DevFolder;
use crate::error::CommandError;
use crate::interrupt::Interrupts;
use crate::output::{Hint, hooksctl, line, note, printable, with_commands};
use crate::platform::HAS_DEV;
use anyhow::{Context as _, Result};
use hooks_core::ExposeSecret as _;
use hooks_core::config::dev::in_compose;
use hooks_inspector_api::dev::DevSettings;
use serde_json::json;

/// Print a link that signs you in to the relay's console
///
/// For the relay that `hooksctl dev` or `docker compose up` runs in this folder. The link works
/// once, within ten minutes, in a browser on this machine. For a saved profile, prints the address
/// of its console.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Print the first steps and keep running; for `docker compose up`
    #[arg(long, hide = true)]
    welcome: bool,
}

pub(crate) async fn run(global: &Global, args: Args) -> Result<()> {
    if args.welcome {
        return welcome(global).await;
    }

    if let Some(profile) = &global.saved_profile
        && !in_compose()
        && DevFolder::find().is_none()
    {
        let url = &profile.inspector;
        if global.json {
            return line(&json!({ "url": url }).to_string());
        }
        return line(&printable(url));
    }

    let link = if in_compose() {
        compose_link(global)?
    } else {
        dev_link()?
    };
    if global.json {
        return line(&json!({ "url": link }).to_string());
    }
    note("This link signs you in once, within ten minutes:");
    line(&link)
}

fn dev_link() -> Result<String> {
    if !HAS_DEV {
        let commands = [
            ("sign in", &Hint::login("https://…")),
            (
                "for Docker Compose",
                &Hint::verbatim("docker compose run --rm hooksctl open"),
            ),
        ];
        return Err(CommandError::rejected(with_commands("no relay is saved", &commands)).into());
    }

    let folder = DevFolder::find().ok_or_else(|| {
        let commands = [
            ("start one", &Hint::start_relay()),
            ("on a server", &hooksctl!("admin init")),
        ];
        CommandError::rejected(with_commands(
            "no relay of `hooksctl dev` belongs to this folder",
            &commands,
        ))
    })?;

    let inspector = folder
        .url(ServiceKind::Inspector.name())
        .ok_or_else(|| not_running(ServiceKind::Inspector))?;

    let Some(link) = folder.sign_in_link(&inspector)? else {
        let message = "sign-in links are disabled, because HOOKS_ENVIRONMENT is `production`";
        return Err(CommandError::rejected(message).into());
    };
    Ok(link)
}

fn dev_from_env() -> Option<DevSettings> {
    DevSettings::from_env(&|name| std::env::var(name).ok())
}

fn compose_link(global: &Global) -> Result<String> {
    let dev = dev_from_env().ok_or_else(|| {
        let why =
            "there are no sign-in links in production, or if HOOKS_BIND is not a loopback address";
        CommandError::rejected(with_commands(
            why,
            &[("create an account", &hooksctl!("admin init"))],
        ))
    })?;

    let code = dev
        .links
        .create()
        .context("a sign-in link cannot be created")?;
    let page = global.inspector()?.for_browser().url(&["enter"]);
    Ok(format!("{page}?code={}", code.expose_secret()))
}

/// Prints the first steps and keeps running, because `docker compose up --wait` fails if a
/// container ends.
async fn welcome(global: &Global) -> Result<()> {
    let mut interrupts = Interrupts::watch()?;

    line("Ready. Ctrl-C stops everything; your data stays in Docker's volumes.\n")?;
    match compose_link(global) {
        Ok(link) => line(&format!(
            "  Open  {link}\n        signs you in (works once, within ten minutes)\n"
        ))?,
        Err(why) => note(&format!("{why:#}")),
    }

    if dev_from_env().is_some() {
        let forward = hooksctl!("forward demo --to :3000/webhooks");
        let send = hooksctl!("send demo");
        line("Try it with your app on port 3000, and a terminal for each command:")?;
        line(&format!("  {forward}\n  {send}"))?;
    }

    interrupts.next().await;
    Ok(())
}

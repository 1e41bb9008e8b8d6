//! `hooksctl login`, `logout` and `whoami`.

use crate::args::Global;
use crate::client::profiles::{DEV, Profile, Profiles};
use crate::client::{Endpoint, Inspector, ServiceKind};
use crate::compose::is_project_service;
use crate::discovery::DevFolder;
use crate::error::{CommandError, Exit, ExitExt as _};
use crate::interrupt::unless_interrupted;
use crate::output::confirm::confirm;
use crate::output::fields::{facts, json_line, time};
use crate::output::wording::visible_sources;
use crate::output::{Colour, Hint, Paint, Screen, note, printable, with_commands};
use anyhow::Result;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::accounts::{PairingCodes, StartPairingRequest};
use hooks_net::remote::is_loopback;
use hooks_net::untrusted_url;
use std::time::Duration;
use url::Url;

/// The longest wait between two polls, whatever interval the relay asks for.
const MAX_POLL_SECONDS: u64 = 60;

/// Sign in to a relay
///
/// Shows a code that you confirm in a browser. hooksctl then gets a token that can read all your
/// sources. It saves the token with the relay's addresses as the current profile, and sends it to
/// no other address. `--profile NAME` names the profile, and --server and --ingest replace the
/// addresses that the relay offers.
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct LoginArgs {
    /// Address of the relay's console [default: that of the profile]
    url: Option<String>,
    /// Save addresses on other hosts without asking
    #[arg(long, short = 'y')]
    yes: bool,
    /// Request the permissions of an administrator
    #[arg(long)]
    admin: bool,
}

/// Sign out and revoke the saved token
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct LogoutArgs {}

/// Show the account that hooksctl uses
///
/// Talks to the inspector.
#[derive(Debug, clap::Args)]
pub struct WhoamiArgs {}

pub(crate) async fn login(global: &Global, args: LoginArgs) -> Result<()> {
    let inspector = choose_inspector(global, args.url.as_deref())?;
    let name = profile_name(global, &inspector.base)?;
    let request = StartPairingRequest {
        scopes: Some(vec!["account".to_owned()]),
        admin: args.admin,
    };
    let pairing = inspector.start_pairing(&request).await?;

    note(&format!("inspector  {}", inspector.base));
    let subscribe = choose_address(
        global,
        &inspector.base,
        ServiceKind::Subscribe,
        pairing.subscribe_url.as_deref(),
    )?;
    let ingest = choose_address(
        global,
        &inspector.base,
        ServiceKind::Ingest,
        pairing.ingest_url.as_deref(),
    )?;
    if !is_hosted_with_inspector(&inspector.base, ServiceKind::Subscribe, &subscribe)
        || !is_hosted_with_inspector(&inspector.base, ServiceKind::Ingest, &ingest)
    {
        note(
            "These addresses include another host. It will get your token or the events that you \
             send.",
        );
        confirm(args.yes, "Save them?")?;
    }

    print_code(&pairing);
    let token = unless_interrupted(wait_for_token(&inspector, &pairing)).await?;

    save_as_current(Profile {
        name,
        inspector: inspector.base.to_string(),
        subscribe: subscribe.into(),
        ingest: ingest.into(),
        token: Some(token.expose_secret().to_owned()),
    })?;

    show_me(global, &inspector.with_token(token)).await
}

fn print_code(pairing: &PairingCodes) {
    let paint = Paint::stderr();
    let link = paint.paint(Colour::Name, &printable(&pairing.verification_uri_complete));
    let code = paint.paint(Colour::Strong, &printable(&pairing.user_code));

    note(&format!("Open {link}"));
    note(&format!("and confirm the code {code}"));
}

fn save_as_current(profile: Profile) -> Result<()> {
    let name = profile.name.clone();
    let mut profiles = Profiles::read()?;
    profiles.current = Some(name.clone());
    profiles.put(profile);
    let path = profiles.save()?;

    note(&format!(
        "Signed in. The current profile is {name}, saved in {}.",
        path.display()
    ));
    if DevFolder::find().is_some() {
        note(&format!(
            "In this folder, commands use `dev` unless you add --profile {name}."
        ));
    }

    Ok(())
}

/// Returns the inspector at which to sign in.
fn choose_inspector(global: &Global, url: Option<&str>) -> Result<Inspector> {
    if let Some(url) = url {
        let advice = "expected the relay's address without a password or query, such as \
                      https://hooks.example.com";
        let base = plain_url(url).ok_or_else(|| CommandError::usage(advice))?;
        return Ok(Endpoint::without_token(ServiceKind::Inspector, base)?.into());
    }

    let mut global = Global {
        server: None,
        ingest: None,
        ..global.clone()
    };
    if global.given_url(ServiceKind::Inspector)?.is_none() {
        global.select_profile()?;
    }

    let inspector = global.inspector()?;
    inspector.expect_explicit_address()?;
    Ok(inspector)
}

/// Chooses the profile's name. In order of preference, it is the value of `--profile`, the name
/// under which this relay is already saved, or the relay's host.
fn profile_name(global: &Global, inspector: &Url) -> Result<String> {
    let profiles = Profiles::read()?;
    let saved_name = profiles
        .at(ServiceKind::Inspector, inspector)
        .map(|profile| profile.name.as_str());
    let host = format!(
        "{}{}",
        inspector.authority(),
        inspector.path().trim_end_matches('/')
    );

    let name = global.profile_name().or(saved_name).unwrap_or(&host);
    if name == DEV {
        return Err(CommandError::usage(
            "`dev` is the relay on this machine: choose another --profile",
        )
        .into());
    }
    Ok(name.to_owned())
}

/// Parses an HTTP or HTTPS URL that has no credentials, query or fragment.
fn plain_url(text: &str) -> Option<Url> {
    untrusted_url::parse(text).ok().filter(|url| {
        matches!(url.scheme(), "http" | "https") && !url.as_str().contains(['@', '?', '#'])
    })
}

/// Chooses and prints the address of a service. `offer` is the address that the inspector suggests,
/// which is validated because it is untrusted input.
fn choose_address(
    global: &Global,
    inspector: &Url,
    service: ServiceKind,
    offer: Option<&str>,
) -> Result<Url> {
    let name = service.name();
    let url = if let Some(url) = global.given_url(service)? {
        url
    } else if let Some(offer) = offer {
        plain_url(offer)
            .ok_or_else(|| unusable_address(service, "is not a plain http or https URL"))?
    } else {
        usual_address(inspector, service)
    };

    note(&format!("{name:<9}  {url}"));
    if inspector.scheme() == "https" && url.scheme() != "https" {
        return Err(unusable_address(service, "uses HTTP, but you sign in over HTTPS").into());
    }
    Ok(url)
}

fn unusable_address(service: ServiceKind, why: &str) -> CommandError {
    let name = service.name();
    let flag = service.flag();
    CommandError::rejected(format!(
        "the address of {name} {why}: name another with {flag}"
    ))
}

/// Guesses the address of a service from the inspector's address.
///
/// If the inspector uses its default port, the other services probably use theirs. Otherwise a
/// proxy probably serves them all at the same address.
fn usual_address(inspector: &Url, service: ServiceKind) -> Url {
    let port = |service: ServiceKind| Url::parse(service.default_url()).ok()?.port();
    let mut url = inspector.clone();
    if url.port() == port(ServiceKind::Inspector) {
        // Fails only for URLs without a host.
        let _ = url.set_port(port(service));
    }
    url
}

/// Whether a service is on the inspector's host, or in its Compose project.
fn is_hosted_with_inspector(inspector: &Url, service: ServiceKind, url: &Url) -> bool {
    let is_same_host = url.host() == inspector.host();
    let is_same_machine = is_loopback(url) && is_loopback(inspector);
    if is_same_host || is_same_machine {
        return true;
    }

    is_project_service(service.name(), url)
        && is_project_service(ServiceKind::Inspector.name(), inspector)
}

/// Polls until the code is confirmed, rejected or expired.
async fn wait_for_token(inspector: &Inspector, pairing: &PairingCodes) -> Result<Secret> {
    let screen = Screen::with_status(false);
    screen.status("Waiting for the browser".to_owned());

    let pause = Duration::from_secs(u64::from(pairing.interval).clamp(1, MAX_POLL_SECONDS));
    loop {
        match inspector.poll_pairing(&pairing.device_code).await? {
            Some(token) => return Ok(token),
            None => tokio::time::sleep(pause).await,
        }
    }
}

pub(crate) async fn logout(global: &Global, _: LogoutArgs) -> Result<()> {
    let mut global = Global {
        token: None,
        ..global.clone()
    };
    global.select_profile()?;

    let inspector = global.inspector()?;
    inspector.expect_explicit_address()?;
    let base = &inspector.base;
    let profile = global.saved_profile.as_ref();
    let token = profile.and_then(|profile| profile.token_for(inspector.service, base));
    let (Some(profile), Some(token)) = (profile, token) else {
        note(&format!("Not signed in at {base}"));
        return Ok(());
    };

    match inspector.with_token(token).revoke_own_token().await {
        // The token has already expired or been revoked.
        Err(error) if error.is_exit(Exit::Rejected) => note(&format!("{error:#}")),
        result => result?,
    }

    let mut profiles = Profiles::read()?;
    profiles.put(Profile {
        token: None,
        ..profile.clone()
    });
    profiles.save()?;

    note(&format!("Signed out at {base}"));
    Ok(())
}

pub(crate) async fn whoami(global: &Global, _: WhoamiArgs) -> Result<()> {
    show_me(global, &global.inspector()?).await
}

/// The message for a token that belongs to no user. It suggests signing in, unless `dev` runs this
/// relay from the current folder, because commands would then keep using the tokens in `.hooks`.
fn explain_missing_user(inspector: &Inspector) -> String {
    let base = inspector.base.as_str();
    let dev_url = DevFolder::find().and_then(|folder| folder.url("inspector"));
    if dev_url.as_deref() == Some(base.trim_end_matches('/')) {
        return "this token belongs to no user. In the folder of `dev`, commands use its tokens, \
                so you don't have to sign in"
            .to_owned();
    }

    let login = Hint::login(base);
    with_commands("this token belongs to no user", &[("sign in", &login)])
}

async fn show_me(global: &Global, inspector: &Inspector) -> Result<()> {
    let Some(me) = inspector.me().await? else {
        return Err(CommandError::rejected(explain_missing_user(inspector)).into());
    };

    if global.json {
        return json_line(&me);
    }
    facts(&[
        ("Name", printable(&me.name)),
        ("Email", printable(&me.email)),
        ("Role", me.role.to_string()),
        ("Sources", visible_sources(me.role, &me.sources)),
        ("Created", time(me.created_at)),
        ("Inspector", printable(inspector.base.as_str())),
    ])
}

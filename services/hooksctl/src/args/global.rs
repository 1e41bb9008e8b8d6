//! The global options, and how a command chooses each service's address and token.
//!
//! An address comes from the first of these that has one: an option or its environment variable,
//! the `.hooks` folder of `hooksctl dev`, a *profile* (the addresses and token that `login` has
//! saved), or the default on localhost.

use crate::client::profiles::{DEV, Profile, Profiles};
use crate::client::{Endpoint, Inspector, ServiceKind, not_running};
use crate::discovery::DevFolder;
use crate::error::CommandError;
use crate::output::{self, note};
use anyhow::Result;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_net::remote::is_loopback;
use url::Url;

/// Global options. Each has a variable, so that scripts and shells set it once.
/// `hooksctl help options` explains them, so that they do not fill the help of every command.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Global {
    #[arg(
        long,
        global = true,
        env = "HOOKS_PROFILE",
        value_name = "NAME",
        hide = true
    )]
    pub profile: Option<String>,
    /// The saved profile that the command uses. Set by [`Self::select_profile`].
    #[arg(skip)]
    pub saved_profile: Option<Profile>,
    /// The first service for which the user has given an address other than the local relay's, if
    /// any. Set by [`Self::select_profile`].
    #[arg(skip)]
    pub other_relay_service: Option<ServiceKind>,
    #[arg(
        long,
        global = true,
        env = "HOOKS_SERVER",
        value_name = "URL",
        hide = true
    )]
    pub server: Option<String>,
    #[arg(
        long,
        global = true,
        env = "HOOKS_INSPECTOR",
        value_name = "URL",
        hide = true
    )]
    pub inspector: Option<String>,
    #[arg(
        long,
        global = true,
        env = "HOOKS_INGEST",
        value_name = "URL",
        hide = true
    )]
    pub ingest: Option<String>,
    #[arg(
        long,
        global = true,
        env = "HOOKS_TOKEN",
        value_name = "TOKEN",
        hide = true,
        hide_env_values = true
    )]
    pub token: Option<Secret>,
    /// Print one JSON object per line
    #[arg(long, global = true, display_order = 900)]
    pub json: bool,
}

impl Global {
    /// Whether the subscribe service and the inspector may belong to different relays, because the
    /// user gave `--server` but not `--inspector`.
    pub fn may_mix_relays(&self) -> bool {
        self.server.is_some() && self.inspector.is_none()
    }

    /// Returns a client of the subscribe service, with a token for it.
    pub fn subscribe(&self) -> Result<Endpoint> {
        self.endpoint(ServiceKind::Subscribe)
    }

    /// Returns a client of the inspector, with an administrator's token.
    pub fn inspector(&self) -> Result<Inspector> {
        self.endpoint(ServiceKind::Inspector).map(Inspector::from)
    }

    /// Returns a client of ingest, with a token for publishing.
    pub fn ingest(&self) -> Result<Endpoint> {
        self.endpoint(ServiceKind::Ingest)
    }

    /// Returns the profile name from `--profile` or `HOOKS_PROFILE`.
    pub fn profile_name(&self) -> Option<&str> {
        self.profile.as_deref().filter(|name| !name.is_empty())
    }

    /// Returns the address of a service, if an option or a variable gives one.
    pub fn given_url(&self, service: ServiceKind) -> Result<Option<Url>> {
        let option = match service {
            ServiceKind::Subscribe => &self.server,
            ServiceKind::Inspector => &self.inspector,
            ServiceKind::Ingest => &self.ingest,
        };

        match option.as_deref() {
            None | Some("") => Ok(None),
            Some(text) => base_url(service, text).map(Some),
        }
    }

    fn given_token(&self) -> Option<Secret> {
        self.token
            .clone()
            .filter(|token| !token.expose_secret().is_empty())
    }

    /// Decides which saved profile the command uses, if any.
    ///
    /// This runs once, so that `profiles use` does not move a running command to another relay.
    pub fn select_profile(&mut self) -> Result<()> {
        self.saved_profile = match self.profile_name() {
            None => self.implied_profile(),
            Some(name) => self.named_profile(name)?,
        };

        self.other_relay_service = ServiceKind::ALL
            .into_iter()
            .find(|service| self.points_to_other_relay(*service));
        if self.other_relay_service.is_some() && DevFolder::find().is_some() {
            crate::discovery::ignore_folder();
            if let Some(saved_profile) = &self.saved_profile {
                output::profile::keep_in_hints(&saved_profile.name);
            }
        }

        Ok(())
    }

    /// Whether the user gave an address for this service that is not the local relay's. The local
    /// address is the one that `dev` uses in this folder, or else the default.
    fn points_to_other_relay(&self, service: ServiceKind) -> bool {
        let Ok(Some(given)) = self.given_url(service) else {
            return false;
        };

        let in_folder = DevFolder::find().and_then(|folder| folder.url(service.name()));
        let local = Url::parse(in_folder.as_deref().unwrap_or(service.default_url()));
        !local.is_ok_and(|local| is_loopback(&given) && local.port() == given.port())
    }

    /// Loads the profile with this name. Returns `None` for `dev`, which is not saved.
    ///
    /// Fails if an option or a variable could lead the command to another relay.
    fn named_profile(&self, name: &str) -> Result<Option<Profile>> {
        let profile = if name == DEV {
            None
        } else {
            Some(Profiles::read()?.named(name)?.clone())
        };

        for service in ServiceKind::ALL {
            let Some(base) = self.given_url(service)? else {
                continue;
            };
            let belongs_to_profile = match &profile {
                Some(profile) => profile.has(service, &base),
                None => is_loopback(&base),
            };
            if !belongs_to_profile {
                let option = format!("{} ({})", service.flag(), service.variable());
                return Err(profile_conflict(&option, name).into());
            }
        }

        if profile.is_some() {
            crate::discovery::ignore_folder();
            if crate::database::url().is_some() {
                return Err(profile_conflict("HOOKS_DATABASE_URL", name).into());
            }
        }

        output::profile::keep_in_hints(name);
        Ok(profile)
    }

    /// Chooses the profile when the user has not named one.
    ///
    /// If an address is given, this is the profile with that address. Otherwise it is the current
    /// profile, unless `dev` has run in this folder, in which case no profile is used.
    fn implied_profile(&self) -> Option<Profile> {
        for service in ServiceKind::ALL {
            let Some(base) = self.given_url(service).transpose() else {
                continue;
            };
            // A given token is meant for the given address, not for a profile's other addresses.
            if self.given_token().is_some() {
                return None;
            }
            return read_profiles_or_warn()?.at(service, &base.ok()?).cloned();
        }

        if DevFolder::find().is_some() {
            return None;
        }

        let profiles = read_profiles_or_warn()?;
        let current = profiles.current.as_ref()?;
        profiles.named(current).ok().cloned()
    }

    /// Chooses the address and the token for a service.
    fn endpoint(&self, service: ServiceKind) -> Result<Endpoint> {
        let given_token = self.given_token();
        let folder = DevFolder::find();
        let profile = self.saved_profile.as_ref();

        let base = if let Some(base) = self.given_url(service)? {
            base
        } else if let Some(folder) = &folder {
            return folder_endpoint(service, folder, given_token.as_ref());
        } else if let Some(profile) = profile {
            base_url(service, profile.address(service))?
        } else if self.other_relay_service.is_some() {
            return self.endpoint_without_address(service);
        } else {
            base_url(service, service.default_url())?
        };

        if let Some(profile) = profile
            && profile.has(service, &base)
        {
            output::profile::remember(&profile.name, &profile.inspector);
            // The user may have meant this token for another relay.
            if given_token.is_some() {
                output::profile::announce();
            }
        }

        // A token that the user gives overrides the stored ones. Each stored token is sent only to
        // the server that it is for.
        let token = given_token
            .or_else(|| profile?.token_for(service, &base))
            .or_else(|| folder_token(service, folder.as_ref()?, &base))
            .or_else(|| compose_token(service, &base));
        Endpoint::new(service, base, token)
    }

    /// Returns the endpoint for a service whose address is missing, although the user has pointed
    /// another service at a different relay. It has the default address and no token, because that
    /// address doesn't belong to the relay that the user means.
    fn endpoint_without_address(&self, service: ServiceKind) -> Result<Endpoint> {
        let base = base_url(service, service.default_url())?;
        let mut endpoint = Endpoint::without_token(service, base)?;
        endpoint.named_instead = self.other_relay_service;
        Ok(endpoint)
    }
}

fn profile_conflict(option: &str, profile: &str) -> CommandError {
    CommandError::usage(format!(
        "{option} does not belong to the profile `{profile}`: remove one of them"
    ))
}

fn read_profiles_or_warn() -> Option<Profiles> {
    Profiles::read()
        .inspect_err(|error| note(&format!("warning: {error:#}")))
        .ok()
}

/// Returns the token in a `.hooks` folder, if `base` is the address of that folder's service.
fn folder_token(service: ServiceKind, folder: &DevFolder, base: &Url) -> Option<Secret> {
    if !is_loopback(base) {
        return None;
    }

    let folder_url = Url::parse(&folder.url(service.name())?).ok()?;
    let token = folder.token(service.token_name())?;
    if folder_url.port() != base.port() {
        return None;
    }
    Some(token)
}

/// Returns the administrator's token under Docker Compose in development. Ingest doesn't get it,
/// because that token can't publish.
fn compose_token(service: ServiceKind, base: &Url) -> Option<Secret> {
    if service == ServiceKind::Ingest {
        return None;
    }
    crate::compose::token(service.name(), base)
}

/// Returns the endpoint of the service that a `.hooks` folder names.
///
/// Whoever wrote the folder chose the address, so a token that the user has given is never sent
/// there. In that case the folder's token isn't sent either, because it may allow more than the
/// user's token does.
fn folder_endpoint(
    service: ServiceKind,
    folder: &DevFolder,
    given_token: Option<&Secret>,
) -> Result<Endpoint> {
    let address = folder
        .url(service.name())
        .ok_or_else(|| not_running(service))?;
    let base = base_url(service, &address)?;
    let token = if given_token.is_some() {
        None
    } else {
        folder.token(service.token_name())
    };

    let mut endpoint = Endpoint::new(service, base, token)?;
    endpoint.is_from_folder = true;
    Ok(endpoint)
}

/// Parses the address of a service. Errors name its option and its variable.
fn base_url(service: ServiceKind, text: &str) -> Result<Url> {
    let option = format!("{} ({})", service.flag(), service.variable());
    let advice = format!("write one such as {}", service.default_url());
    let invalid = |why: &str| CommandError::usage(format!("{option} is `{text}`, {why}; {advice}"));

    let url = Url::parse(text).map_err(|_| invalid("which is not a URL"))?;
    if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none() {
        return Err(invalid("which is not an http or https URL").into());
    }
    if !url.username().is_empty() || url.password().is_some() {
        let message =
            format!("{option} must not hold a user or password; the token goes into HOOKS_TOKEN");
        return Err(CommandError::usage(message).into());
    }

    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_for_a_bad_url_names_option_and_variable() {
        for text in [
            "localhost:8081",
            "ftp://x",
            "nonsense",
            "http://u:hunter2@x",
        ] {
            let error = base_url(ServiceKind::Subscribe, text)
                .expect_err(text)
                .to_string();

            assert!(
                error.contains("--server") && error.contains("HOOKS_SERVER"),
                "{error}"
            );
        }

        let error = base_url(ServiceKind::Ingest, "http://u:hunter2@x")
            .expect_err("a password")
            .to_string();
        assert!(!error.contains("hunter2"), "{error}");
    }
}

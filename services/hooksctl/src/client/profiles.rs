//! The relays that `hooksctl login` has saved, in `profiles.json` in [`folders::config`]. Only the
//! current user can read the file.

use super::ServiceKind;
use crate::durable::{self, Access};
use crate::error::CommandError;
use crate::output::{hooksctl, printable, with_commands};
use crate::platform::{files, folders};
use anyhow::{Context, Result};
use hooks_core::Secret;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use url::Url;

pub use crate::output::profile::DEV;

/// The addresses of one relay, and the token for them.
#[derive(Clone, Serialize, Deserialize, derive_more::Debug)]
pub struct Profile {
    pub name: String,
    pub inspector: String,
    pub subscribe: String,
    pub ingest: String,
    /// The token that `login` has saved, or `None` after `logout`.
    #[debug(skip)]
    pub token: Option<String>,
}

impl Profile {
    pub fn address(&self, service: ServiceKind) -> &str {
        match service {
            ServiceKind::Inspector => &self.inspector,
            ServiceKind::Subscribe => &self.subscribe,
            ServiceKind::Ingest => &self.ingest,
        }
    }

    /// Whether `base` is this profile's address for a service: in scheme, host, port and path.
    pub fn has(&self, service: ServiceKind, base: &Url) -> bool {
        self.address(service).trim_end_matches('/') == base.as_str().trim_end_matches('/')
    }

    /// Returns the token only if `base` is the address that was saved with it. Never returns it for
    /// ingest, which accepts no personal tokens.
    pub fn token_for(&self, service: ServiceKind, base: &Url) -> Option<Secret> {
        if service == ServiceKind::Ingest || !self.has(service, base) {
            return None;
        }
        self.token.as_deref().map(Secret::from)
    }
}

/// The content of the file.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Profiles {
    /// The name of the profile that applies without `--profile`.
    pub current: Option<String>,
    pub profiles: Vec<Profile>,
}

impl Profiles {
    /// Reads the saved profiles. Fails if others could have read or written the file.
    pub fn read() -> Result<Self> {
        let Some(path) = path().ok().filter(|path| path.exists()) else {
            return Ok(Self::default());
        };
        Self::read_file(&path).with_context(|| format!("{} is not used", path.display()))
    }

    fn read_file(path: &Path) -> Result<Self> {
        files::ensure_private(path)?;

        // The parser's message is dropped, because it could quote a token.
        serde_json::from_slice(&std::fs::read(path)?)
            .ok()
            .context("it is damaged; delete it and sign in again")
    }

    /// Writes the file, and returns its path.
    pub fn save(&self) -> Result<PathBuf> {
        let path = path()?;
        durable::write(&path, &serde_json::to_string_pretty(self)?, Access::Private)
            .with_context(|| format!("{} cannot be written", path.display()))?;
        Ok(path)
    }

    pub fn named(&self, name: &str) -> Result<&Profile, CommandError> {
        if let Some(profile) = self.profiles.iter().find(|profile| profile.name == name) {
            return Ok(profile);
        }

        let text = format!("there is no saved profile `{}`", printable(name));
        let message = with_commands(&text, &[("list them", &hooksctl!("profiles list"))]);
        Err(CommandError::not_found(message))
    }

    pub fn is_current(&self, profile: &Profile) -> bool {
        self.current.as_ref() == Some(&profile.name)
    }

    /// A profile with this address, preferably the current one.
    pub fn at(&self, service: ServiceKind, base: &Url) -> Option<&Profile> {
        self.profiles
            .iter()
            .filter(|profile| profile.has(service, base))
            .max_by_key(|profile| self.is_current(profile))
    }

    /// Adds a profile, replacing any profile with the same name.
    pub fn put(&mut self, profile: Profile) {
        self.profiles.retain(|other| other.name != profile.name);
        self.profiles.push(profile);
    }
}

fn path() -> Result<PathBuf> {
    Ok(folders::config()?.join("profiles.json"))
}

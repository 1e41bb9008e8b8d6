//! The secrets of a development installation. They are created once and stored in `.hooks`.

use super::folder::Folder;
use crate::database::roles::ROLES;
use crate::discovery::{SECRET_KEYS, TOKENS, lookup};
use anyhow::{Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::secrets::token;
use hooks_core::{ExposeSecret as _, Secret};
use rand::random;
use std::collections::BTreeMap;

/// The superuser's name in the password file.
pub const SUPERUSER: &str = "postgres";
/// The file with the demo source's secret.
pub const DEMO_SECRET: &str = "demo_secret";

/// The passwords of the database's roles.
#[derive(Debug, Clone)]
pub struct Passwords(BTreeMap<String, Secret>);

impl Passwords {
    pub fn load_or_create(folder: &Folder) -> Result<Self> {
        // Nothing here connects as `reports`.
        let mut names = vec![SUPERUSER];
        names.extend(ROLES.iter().copied().filter(|role| *role != "reports"));
        let text = folder.read_or_create("passwords", || {
            names
                .iter()
                .map(|name| format!("{name} {}\n", hex::encode(random::<[u8; 24]>())))
                .collect()
        })?;

        let pairs = text.lines().filter_map(|line| line.split_once(' '));
        let passwords: BTreeMap<_, _> = pairs
            .map(|(name, password)| (name.to_owned(), Secret::from(password.trim())))
            .collect();

        for name in names {
            if !passwords.contains_key(name) {
                bail!(
                    "{} has no password for {name}; remove {} to start afresh (this deletes the \
                     development data)",
                    folder.path().join("passwords").display(),
                    folder.path().display()
                );
            }
        }
        Ok(Self(passwords))
    }

    pub fn get(&self, role: &str) -> Option<&Secret> {
        self.0.get(role)
    }
}

/// The tokens that other commands use when they run in the folder of `dev`.
#[derive(Debug, Clone)]
pub struct Tokens {
    pub listener: Secret,
    pub admin: Secret,
    pub publish: Secret,
}

impl Tokens {
    /// Reads the tokens, and creates those that are missing.
    pub fn load_or_create(folder: &Folder) -> Result<Self> {
        let stored = folder.read(TOKENS)?.unwrap_or_default();
        let token = |name: &str| lookup(&stored, name).map_or_else(token::mint, Secret::from);
        let tokens = Self {
            listener: token("listener"),
            admin: token("admin"),
            publish: token("publish"),
        };

        let text = format!(
            "# Tokens of `hooksctl dev`. On this machine hooksctl uses them where HOOKS_TOKEN is \
             not set.\n\
             listener {}\nadmin {}\npublish {}\n",
            tokens.listener.expose_secret(),
            tokens.admin.expose_secret(),
            tokens.publish.expose_secret()
        );
        folder.write(TOKENS, &text)?;
        Ok(tokens)
    }
}

/// Returns `HOOKS_SECRET_KEYS` for the services. Creates a key on first use.
pub fn secret_keys(folder: &Folder) -> Result<Secret> {
    let text = folder.read_or_create(SECRET_KEYS, || {
        format!("{}\n", Keyring::mint("dev").expose_secret())
    })?;
    Ok(Secret::from(text.trim()))
}

/// Creates the secret of the source `demo`, if it is missing.
pub fn ensure_demo_secret(folder: &Folder) -> Result<()> {
    folder.read_or_create(DEMO_SECRET, || {
        format!("whsec_{}\n", STANDARD.encode(random::<[u8; 24]>()))
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_created_once() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");

        let created = Tokens::load_or_create(&folder).expect("made");
        let loaded = Tokens::load_or_create(&folder).expect("kept");
        assert_eq!(
            created.listener.expose_secret(),
            loaded.listener.expose_secret()
        );
        assert_ne!(
            created.listener.expose_secret(),
            created.admin.expose_secret()
        );

        let passwords = Passwords::load_or_create(&folder).expect("made");
        assert!(
            passwords
                .get("push_worker")
                .is_some_and(|password| password.expose_secret().len() == 48)
        );

        let keys = secret_keys(&folder).expect("made");
        assert_eq!(
            keys.expose_secret(),
            secret_keys(&folder).expect("kept").expose_secret()
        );
        assert!(keys.expose_secret().starts_with("dev:"));
    }

    #[test]
    fn missing_token_is_added_and_the_others_stay() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = Folder::open(parent.path()).expect("open");
        folder.write(TOKENS, "admin hk_stored\n").expect("write");

        let tokens = Tokens::load_or_create(&folder).expect("tokens");

        assert_eq!(tokens.admin.expose_secret(), "hk_stored");
        let file = folder.read(TOKENS).expect("read").expect("a file");
        assert_eq!(
            lookup(&file, "publish").as_deref(),
            Some(tokens.publish.expose_secret())
        );
    }
}

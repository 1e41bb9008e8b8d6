//! The user's folders for hooksctl. By default, both are `%LOCALAPPDATA%\hooks`.
//!
//! `%APPDATA%` is not used, because Windows would copy the tokens and cursors in it to other
//! machines of a domain. `HOME` is ignored, because only some shells set it, and every shell must
//! find the same cursor.

use crate::platform::path_variable;
use anyhow::{Context as _, Result};
use known_folders::{KnownFolder, get_known_folder_path};
use std::path::PathBuf;

pub fn config() -> Result<PathBuf> {
    folder("XDG_CONFIG_HOME")
}

pub fn state() -> Result<PathBuf> {
    folder("XDG_STATE_HOME")
}

fn folder(variable: &str) -> Result<PathBuf> {
    let parent = path_variable(variable)
        .or_else(|| get_known_folder_path(KnownFolder::LocalAppData))
        .with_context(|| format!("this user has no folder for application data; set {variable}"))?;
    Ok(parent.join("hooks"))
}

//! The user's folders for hooksctl. They may not exist yet.

use crate::platform::path_variable;
use anyhow::{Context as _, Result};
use std::path::PathBuf;

/// The folder for profiles: `${XDG_CONFIG_HOME:-~/.config}/hooks`.
pub fn config() -> Result<PathBuf> {
    if let Some(config) = path_variable("XDG_CONFIG_HOME") {
        return Ok(config.join("hooks"));
    }

    let home = path_variable("HOME")
        .context("neither XDG_CONFIG_HOME nor HOME is set: there is no place for profiles")?;
    Ok(home.join(".config/hooks"))
}

/// The folder for the cursors that `forward` saves: `${XDG_STATE_HOME:-~/.local/state}/hooks`.
pub fn state() -> Result<PathBuf> {
    if let Some(state) = path_variable("XDG_STATE_HOME") {
        return Ok(state.join("hooks"));
    }

    let home = path_variable("HOME")
        .context("neither XDG_STATE_HOME nor HOME is set: there is no place for the cursor")?;
    Ok(home.join(".local/state/hooks"))
}

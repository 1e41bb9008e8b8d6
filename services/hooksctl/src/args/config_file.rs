//! The option that names hooks.yaml.

use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub struct ConfigFile {
    /// Configuration file
    #[arg(
        id = "config",
        long = "config",
        env = "HOOKS_CONFIG",
        default_value = "hooks.yaml",
        value_name = "FILE",
        hide_env = true
    )]
    pub path: PathBuf,
}

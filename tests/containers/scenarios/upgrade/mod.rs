//! Upgrades from the previous release to this build.

mod backlog;
mod configurations;
mod existing;
mod releases;
mod removed;
mod renamed;

pub use backlog::upgrade_delivers_the_backlog_of_the_previous_release;
pub use configurations::upgrade_needs_no_change_of_configuration;
pub use removed::upgrade_keeps_the_data_of_removed_features;
pub use renamed::upgrade_converts_renamed_settings_and_keeps_secrets;

//! Upgrades to this build: a rolling one from the previous release, and conversions from 1.2.0.

mod archive;
mod backlog;
mod configurations;
mod existing;
mod releases;
mod removed;
mod renamed;
mod rolling;
mod traffic;

pub use backlog::upgrade_from_1_2_delivers_the_backlog;
pub use configurations::upgrade_from_1_2_needs_only_new_key_names;
pub use removed::upgrade_from_1_2_keeps_the_data_of_removed_features;
pub use renamed::upgrade_from_1_2_converts_settings_and_keeps_secrets;
pub use rolling::upgrade_and_rollback_under_load_lose_nothing;

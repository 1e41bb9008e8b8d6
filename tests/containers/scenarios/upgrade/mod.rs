//! Upgrades from the previous release to this build, and the way back.

mod configurations;
mod existing;
mod old_hooksctl;
mod order;
mod releases;
mod traffic;

pub use configurations::upgrade_needs_no_change_of_configuration;
pub use order::upgrade_keeps_the_order_of_keys_and_replays;
pub use traffic::upgrade_and_rollback_under_load_lose_nothing;

//! A rolling upgrade from the previous release to this build.

mod archive;
mod existing;
mod releases;
mod rolling;
mod traffic;

pub use rolling::upgrade_and_rollback_under_load_lose_nothing;

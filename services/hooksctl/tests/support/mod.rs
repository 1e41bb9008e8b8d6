//! What the quick and the slow tests share.

pub mod accounts;
pub mod captured_secrets;
pub mod destinations;
pub mod dev;
pub mod doctor;
pub mod export;
pub mod first_subscription;
pub mod foreign_folder;
pub mod forward;
pub mod forward_reports;
pub mod managed_sources;
pub mod mcp;
pub mod migrate;
pub mod personal_data;
pub mod relay;
pub mod renewal;
pub mod replay;
pub mod screen;
pub mod send;
pub mod summaries;
pub mod tail;
pub mod where_option;
pub mod without_relay;

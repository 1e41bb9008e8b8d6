//! Options and argument types that several commands share.

mod config_file;
mod data;
pub mod event_name;
mod filter;
mod global;
pub mod help;
pub mod lifetime;
pub mod list_options;
mod new_secret;
pub mod period;
pub mod search;
mod sending;
mod sign_with;
pub mod state;
#[cfg(test)]
mod tests;
pub mod value;

pub use config_file::ConfigFile;
pub use data::{BODY_LIMIT, read_data};
pub use filter::Where;
pub use global::Global;
pub use new_secret::NewSecret;
pub use sending::SendOptions;

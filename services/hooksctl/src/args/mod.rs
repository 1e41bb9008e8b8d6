//! Options and argument types that several commands share.

mod data;
pub mod event_name;
mod filter;
mod global;
pub mod help;
pub mod lifetime;
mod new_secret;
pub mod search;
mod sending;
mod sign_with;
pub mod state;
#[cfg(test)]
mod tests;
pub mod value;
pub mod when;
pub mod window;

pub use data::read_data;
pub use filter::Where;
pub use global::Global;
pub use new_secret::NewSecret;
pub use sending::SendOptions;

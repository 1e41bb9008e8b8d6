//! The development relay: `hooksctl dev` runs it, and the other commands find it through
//! [`crate::discovery`].

mod config;
mod console;
mod database;
mod feed;
mod folder;
mod lines;
mod logs;
mod orphans;
mod ports;
pub mod postgres;
mod program;
mod rejections;
mod run;
mod secrets;
mod services;
mod supervisor;
mod welcome;

pub use console::Console;
pub(crate) use database::{publish_token, update_publish_token};
pub use ports::DEFAULT_BASE_PORT;
pub use run::Dev;

//! Linux and macOS.

pub mod files;
pub mod folders;
pub mod process;
pub mod shell;
pub mod terminal;
pub mod tls;

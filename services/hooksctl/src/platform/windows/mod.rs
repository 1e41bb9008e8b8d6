//! Windows. The module of the same name in `unix` says what each item is for.

mod acl;
pub mod files;
pub mod folders;
pub mod process;
pub mod shell;
pub mod terminal;
pub mod tls;

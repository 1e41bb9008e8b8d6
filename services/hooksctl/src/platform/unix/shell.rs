//! Spells suggested commands for bash, zsh and fish.

pub use hooks_inspector_api::shell::quoted;

/// The program that shows long output page by page.
pub const PAGER: &str = "less";

/// The command that sets a variable for later commands. The value `…` is a placeholder.
pub fn set_variable(name: &str, value: &str) -> String {
    if value == "…" {
        return format!("export {name}=…");
    }
    format!("export {name}={}", quoted(value))
}

/// The line that runs `second` only if `first` succeeds.
pub fn and_then(first: &str, second: &str) -> String {
    format!("{first} && {second}")
}

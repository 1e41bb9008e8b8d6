//! The rules for code, documents and migrations that neither the compiler nor Clippy knows.

mod dependencies;
pub mod descriptions;
mod features;
mod imports;
mod line_endings;
mod links;
pub mod migrations;
mod quotes;

use crate::Findings;

/// Checks the rules that need no database.
pub fn check() -> Findings {
    let findings = [
        dependencies::check(),
        features::check(),
        imports::check(),
        line_endings::check(),
        links::check(),
        migrations::check(),
        quotes::check(),
    ];
    findings.concat()
}

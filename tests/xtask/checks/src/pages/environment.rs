//! Generates `environment.md` from [`GROUPS`], and compares that list with the variables that the
//! sources name.

use super::variables::{GROUPS, Variable};
use crate::Findings;
use crate::repository::{product_crates, sources};
use hooks_testkit::generated::{check_section, table};
use std::collections::BTreeSet;

/// The file that has [`GROUPS`].
const LIST: &str = "tests/xtask/checks/src/pages/variables.rs";
/// Only cargo and the tests use these.
const OF_THE_BUILD: [&str; 2] = ["CARGO_MANIFEST_DIR", "HOOKS_GENERATE"];
/// Dependencies read these, so our sources need not name them.
const OF_LIBRARIES: [&str; 7] = [
    "OTEL_",
    "SSL_CERT_",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "ALL_PROXY",
    "NO_PROXY",
    "TMPDIR",
];

fn variables() -> impl Iterator<Item = &'static Variable> {
    GROUPS.iter().flat_map(|(_, variables)| *variables)
}

/// The code of all programs and shared crates.
fn code() -> String {
    product_crates()
        .iter()
        .map(|folder| sources(&folder.join("src")))
        .collect()
}

/// Whether `text` is spelled like the name of a variable, or like a pattern for one.
fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_uppercase())
        && text
            .chars()
            .all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || "_{}".contains(c))
}

/// The string literals that name a variable, by their prefix or by the call around them. `{}`
/// stands for any text.
fn names_in(code: &str) -> BTreeSet<&str> {
    let pieces: Vec<&str> = code.split('"').collect();
    let variables = pieces.windows(2).filter(|pair| {
        let before = pair[0];
        let text = pair[1];
        let has_prefix = ["HOOKS_", "OTEL_", "XDG_"]
            .iter()
            .any(|prefix| text.starts_with(prefix));
        let is_read = ["var(", "var_os(", "env(", "set(", "env = "]
            .iter()
            .any(|call| before.ends_with(call));
        is_name(text) && (has_prefix || is_read) && !before.ends_with("env!(")
    });

    variables
        .map(|pair| pair[1])
        .filter(|name| !OF_THE_BUILD.contains(name))
        // Unit tests read these, and tests/README.md lists them.
        .filter(|name| !name.starts_with("HOOKS_TEST_"))
        .collect()
}

fn is_match(pattern: &str, name: &str) -> bool {
    match pattern.split_once("{}") {
        Some((start, end)) => name.starts_with(start) && name.ends_with(end),
        None => pattern == name,
    }
}

/// Whether our code or a library reads the variable. `patterns` are the [`names_in`] the code.
fn is_read(name: &str, code: &str, patterns: &BTreeSet<&str>) -> bool {
    code.contains(&format!("\"{name}\""))
        || patterns.iter().any(|pattern| is_match(pattern, name))
        || OF_LIBRARIES.iter().any(|prefix| name.starts_with(prefix))
}

fn undocumented_variables(code: &str) -> Findings {
    let documented: Vec<String> = variables().flat_map(Variable::all_names).collect();

    names_in(code)
        .into_iter()
        .filter(|pattern| !documented.iter().any(|name| is_match(pattern, name)))
        .map(|pattern| format!("{LIST}: add {pattern}, then run `cargo generate`"))
        .collect()
}

fn unread_variables(code: &str) -> Findings {
    let patterns = names_in(code);

    variables()
        .flat_map(|variable| variable.names)
        .filter(|name| !is_read(name, code, &patterns))
        .map(|name| format!("{LIST}: no program reads {name}"))
        .collect()
}

fn row(variable: &Variable) -> [String; 4] {
    let names = format!("`{}`", variable.all_names().join("`, `"));
    [
        names,
        variable.read_by.to_owned(),
        variable.default.to_owned(),
        variable.meaning.to_owned(),
    ]
}

fn section(title: &str, variables: &[Variable]) -> String {
    let rows = table(
        ["variable", "read by", "default", "meaning"],
        variables.iter().map(row),
    );
    format!("## {title}\n\n{rows}\n")
}

pub fn check() -> Findings {
    let code = code();
    let mut findings = undocumented_variables(&code);
    findings.extend(unread_variables(&code));

    let sections: String = GROUPS
        .iter()
        .map(|(title, variables)| section(title, variables))
        .collect();
    findings.extend(check_section("environment.md", "variables", &sections).err());
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_by_prefix_and_by_call() {
        let code = concat!(
            r#"const A: &str = "HOOKS_A"; var_os("EDITOR"); "#,
            r#"format!("HOOKS_{}_B"); env!("HOOKS_C"); f("POST")"#
        );

        assert_eq!(
            names_in(code),
            BTreeSet::from(["EDITOR", "HOOKS_A", "HOOKS_{}_B"])
        );
    }
}

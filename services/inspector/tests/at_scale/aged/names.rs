//! Names the statements in `pg_stat_statements`. It reads the source code, because a test cannot
//! import other programs.

use hooks_postgres::number_parameters;
use regex::Regex;
use std::fs::{read_dir, read_to_string};
use std::path::Path;
use std::sync::LazyLock;

/// `NAME = "…"` or `NAME = include_str!("…")` in `statements!`, or a `DaySql`.
static DEFINITION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(concat!(
        r"([A-Z][A-Z_0-9]+)(?: =|: DaySql =[^;]*?text:)\s+",
        r#"(include_str!\()?"((?s:[^"\\]|\\.)*)""#,
    ))
});
/// `NAME = concat!(…)`, or another macro that takes strings.
static ASSEMBLED: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"([A-Z][A-Z_0-9]+) =\s+(?:concat|read|take_pieces|piece_bytes)!\("));
/// Comments, white space and Rust's escapes.
static LAYOUT: LazyLock<Regex> = LazyLock::new(|| pattern(r"--.*|/\*.*?\*/|[\s\\;]+"));
/// PostgreSQL replaces constants with parameters, and a `DaySql` names a partition.
static VARIABLE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"\$[0-9]+|(hooks_relay\.)?events_[0-9]{8}"));

pub fn pattern(text: &str) -> Regex {
    Regex::new(text).expect(text)
}

/// A statement in the source code.
pub struct Statement {
    /// Such as `push-worker/store::LOCK`.
    pub name: String,
    text: String,
}

/// The statements of all programs.
pub fn statements() -> Vec<Statement> {
    let services = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut all = Vec::new();
    collect("core", &services.join("../shared/core/src"), &mut all);

    for program in [
        "hooksctl",
        "ingest",
        "inspector",
        "push-worker",
        "subscribe",
    ] {
        for part in ["src", "api/src", "domain/src"] {
            let folder = services.join(program).join(part);
            if folder.exists() {
                collect(program, &folder, &mut all);
            }
        }
    }

    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

/// Adds the statements that are defined in a folder or below it.
fn collect(package: &str, folder: &Path, all: &mut Vec<Statement>) {
    for path in read_dir(folder)
        .expect("a folder")
        .map(|entry| entry.expect("an entry").path())
    {
        if path.is_dir() {
            collect(package, &path, all);
        }
        if path.extension().is_none_or(|extension| extension != "rs") {
            continue;
        }

        let code = read_to_string(&path).expect("source code");
        if !code.contains("::statements! {") && !code.contains(": DaySql =") {
            continue;
        }

        let module = if path.ends_with("mod.rs") {
            folder
        } else {
            &path
        };
        let module = module.file_stem().expect("a name").to_string_lossy();

        for definition in ASSEMBLED.captures_iter(&code) {
            all.push(Statement {
                name: format!("{package}/{module}::{}", &definition[1]),
                text: String::new(),
            });
        }
        for definition in DEFINITION.captures_iter(&code) {
            let text = match definition.get(2) {
                Some(_) => read_to_string(folder.join(&definition[3])).expect("an included file"),
                None => definition[3].to_owned(),
            };
            // The names of parameters must neither match a part of a query, nor count as length.
            let text = number_parameters(&text);
            let name = format!("{package}/{module}::{}", &definition[1]);
            all.push(Statement {
                name,
                text: LAYOUT.replace_all(&text, "").into(),
            });
        }
    }
}

/// Whether a text consists of these parts in order, with anything between them.
fn fits(text: &str, parts: &[&str]) -> bool {
    if !text.starts_with(parts[0]) || !text.ends_with(parts[parts.len() - 1]) {
        return false;
    }

    let mut rest = text;
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else {
            return false;
        };
        rest = after;
    }
    true
}

/// The name of the shortest statement that fits `query`. If none does, the beginning of the query.
pub fn name(statements: &[Statement], query: &str) -> String {
    let query = VARIABLE.replace_all(query, "\0");
    let compact = LAYOUT.replace_all(&query, "");
    let parts: Vec<_> = compact.split('\0').collect();

    let shortest = statements
        .iter()
        .filter(|known| fits(&known.text, &parts))
        .min_by_key(|known| known.text.len());
    let name = shortest.map(|known| known.name.clone());
    name.or_else(|| name_in_comment(statements, &query))
        .unwrap_or_else(|| {
            let query = query.replace('\0', "?");
            Vec::from_iter(query.split_whitespace().take(8)).join(" ")
        })
}

/// The name of a statement that a macro has assembled. Its leading comment has its module and name.
fn name_in_comment(statements: &[Statement], query: &str) -> Option<String> {
    let (name, _) = query.strip_prefix("/* ")?.split_once(" */")?;
    let is_defined = |known: &&Statement| known.name.ends_with(&format!("/{name}"));
    Some(statements.iter().find(is_defined)?.name.clone())
}

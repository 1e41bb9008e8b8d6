//! Checks the direction of imports between the folders of `src`.

use std::fs;
use std::path::{Path, PathBuf};

/// A folder may import only from the folders before it.
const LAYERS: [&str; 10] =
    ["http", "ui", "event_log", "audit", "sources", "accounts", "push", "events", "erasure", "overview"];

/// Imports against that order, as file and imported folder. Every request has a caller, which `accounts` identifies,
/// and errors of pages are rendered as pages.
const EXCEPTIONS: [(&str, &str); 4] = [
    ("http/caller.rs", "accounts"),
    ("http/openapi.rs", "accounts"),
    ("http/serve.rs", "accounts"),
    ("http/serve.rs", "ui"),
];

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            files.extend(rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

/// The first segments of all paths that begin with `crate::`, including those in `crate::{a, b::C}`.
fn imported_modules(source: &str) -> Vec<&str> {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let paths =
        code.flat_map(|line| line.split("crate::").skip(1)).flat_map(|path| match path.strip_prefix('{') {
            Some(group) => group.split(',').map(str::trim).collect(),
            None => vec![path],
        });
    paths.filter_map(|path| path.split(|c: char| !c.is_alphanumeric() && c != '_').next()).collect()
}

#[test]
fn folders_import_only_from_lower_layers() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut violations = Vec::new();
    for path in rust_files(&root) {
        let file = path.strip_prefix(&root).expect("below src").to_str().expect("UTF-8");
        // Files such as `routes.rs` and `state.rs` connect the features.
        let Some((folder, _)) = file.split_once('/') else { continue };
        let layer = LAYERS.iter().position(|name| *name == folder);
        let above = &LAYERS[layer.unwrap_or_else(|| panic!("add {folder} to LAYERS")) + 1..];
        let source = fs::read_to_string(&path).expect("a source file");
        for module in imported_modules(&source) {
            if above.contains(&module) && !EXCEPTIONS.contains(&(file, module)) {
                violations.push(format!("{file} imports {module}"));
            }
        }
    }
    assert!(violations.is_empty(), "{violations:#?}");
}

#[test]
fn grouped_and_inline_imports_are_found() {
    let source = "use crate::{push, ui::layout};\n// crate::audit\nlet rows = crate::events::list();";
    assert_eq!(imported_modules(source), ["push", "ui", "events"]);
}

//! Reads the repository's crates and their code.

pub mod migrations;

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

/// The top folder of the repository, in which xtask starts this program. The path is canonical.
pub fn root() -> PathBuf {
    let root = std::env::current_dir().expect("the current folder");
    root.canonicalize().expect("the repository")
}

/// The path of a file or folder in the repository, such as `shared/core`.
pub fn relative(path: &Path) -> String {
    let path = path.canonicalize().expect("a file or folder");
    let inside = path.strip_prefix(root()).unwrap_or(&path);
    inside.display().to_string()
}

/// The text of the file with this path in the repository.
pub fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).expect(path)
}

/// The folders of the workspace's crates in and below `folder`.
pub fn crates_in(folder: &Path) -> Vec<PathBuf> {
    let folder = folder.canonicalize().expect("a folder");
    let metadata = metadata();
    let packages = metadata["packages"].as_array().expect("packages");

    packages
        .iter()
        .filter_map(|package| Path::new(package["manifest_path"].as_str()?).parent())
        .map(|crate_folder| crate_folder.canonicalize().expect("a crate"))
        .filter(|crate_folder| crate_folder.starts_with(&folder))
        .collect()
}

/// The folders of the programs and of the crates that they link.
pub fn product_crates() -> Vec<PathBuf> {
    ["services", "shared"]
        .map(|name| crates_in(&root().join(name)))
        .concat()
}

/// The output of `cargo metadata`, without other people's packages.
pub fn metadata() -> Value {
    let arguments = ["metadata", "--format-version=1", "--no-deps", "--offline"];
    serde_json::from_str(&cargo(&root(), &arguments)).expect("cargo metadata prints JSON")
}

/// The output of `cargo tree` in `folder`, as a plain list.
pub fn cargo_tree(folder: &Path, options: &[&str]) -> String {
    let arguments = [&["tree", "--prefix=none", "--color=never"], options].concat();
    cargo(folder, &arguments)
}

fn cargo(folder: &Path, arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .args(arguments)
        .current_dir(folder)
        .output()
        .expect("run cargo");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );

    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The contents of all Rust files below `folder`, without their tests.
pub fn sources(folder: &Path) -> String {
    let mut text = String::new();
    for entry in
        std::fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
    {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            text += &sources(&path);
        } else if path.extension().is_some_and(|kind| kind == "rs") && !path.ends_with("tests.rs") {
            let file = std::fs::read_to_string(&path).expect("a source file");
            text += file
                .split("#[cfg(test)]\nmod tests {")
                .next()
                .unwrap_or_default();
        }
    }
    text
}

/// The anchor that GitHub and GitLab derive from a heading.
pub fn anchor(heading: &str) -> String {
    let mut name = heading.to_lowercase().replace(' ', "-");
    name.retain(|c| c.is_alphanumeric() || matches!(c, '-' | '_'));
    name
}

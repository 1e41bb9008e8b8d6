//! Embeds the migrations and the version.

use std::path::Path;
use std::process::Command;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    set_version();
    let list = Path::new(&std::env::var("OUT_DIR")?).join("migrations.rs");
    Ok(std::fs::write(list, migrations()?)?)
}

/// The name and the text of each migration, in order, as a Rust expression.
fn migrations() -> std::io::Result<String> {
    let folder = "../../migrations";
    println!("cargo:rerun-if-changed={folder}");
    let mut all = Vec::new();
    for file in std::fs::read_dir(folder)? {
        let file = file?;
        if let Some(name) = file.file_name().to_string_lossy().strip_suffix(".sql")
            && name.starts_with(|c: char| c.is_ascii_digit())
        {
            all.push((name.to_owned(), std::fs::read_to_string(file.path())?));
        }
    }
    all.sort();
    Ok(format!("&{all:?}"))
}

/// Adds the commit to `hooksctl --version`: `HOOKS_COMMIT`, or the commit of the checkout. A source archive has neither.
fn set_version() {
    println!("cargo:rerun-if-env-changed=HOOKS_COMMIT");
    let version = std::env::var("CARGO_PKG_VERSION").unwrap_or_default();
    let given = std::env::var("HOOKS_COMMIT")
        .ok()
        .filter(|commit| !commit.is_empty());
    match given.or_else(checked_out) {
        Some(commit) => println!("cargo:rustc-env=HOOKS_VERSION={version} ({commit})"),
        None => println!("cargo:rustc-env=HOOKS_VERSION={version}"),
    }
}

fn checked_out() -> Option<String> {
    // Git adds a line to this file with every commit and checkout.
    println!(
        "cargo:rerun-if-changed={}",
        git(&["rev-parse", "--git-path", "logs/HEAD"])?
    );
    git(&["rev-parse", "--short=10", "HEAD"])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .args(args)
        .output()
        .ok()
        .filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}

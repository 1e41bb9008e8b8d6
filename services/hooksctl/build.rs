//! Embeds the migrations and the version.

use std::path::Path;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    set_version();

    let list = Path::new(&std::env::var("OUT_DIR")?).join("migrations.rs");
    Ok(std::fs::write(list, migrations()?)?)
}

/// Returns the name and the text of each migration, in order, as a Rust expression.
fn migrations() -> std::io::Result<String> {
    let folder = "../../migrations";
    println!("cargo:rerun-if-changed={folder}");

    let mut migrations = Vec::new();
    for file in std::fs::read_dir(folder)? {
        let file = file?;
        if let Some(name) = file.file_name().to_string_lossy().strip_suffix(".sql")
            && name.starts_with(|c: char| c.is_ascii_digit())
        {
            migrations.push((name.to_owned(), std::fs::read_to_string(file.path())?));
        }
    }

    migrations.sort();
    reject_crlf(&migrations);
    Ok(format!("&{migrations:?}"))
}

/// Fails the build if a migration has CRLF. Its checksum would differ from that in every other
/// build, which would then reject the database.
fn reject_crlf(migrations: &[(String, String)]) {
    let Some((name, _)) = migrations.iter().find(|(_, text)| text.contains("\r\n")) else {
        return;
    };

    println!(
        "cargo::error=migrations/{name}.sql has Windows line endings (CRLF), but needs LF. \
         Commit your changes, or you will lose them. Then check out all files again, in the \
         repository's root: `git rm -r --cached --quiet .; git reset --hard`"
    );
}

/// Adds `HOOKS_COMMIT` to `hooksctl --version`. Only releases set it, so that a commit rebuilds
/// nothing.
fn set_version() {
    println!("cargo:rerun-if-env-changed=HOOKS_COMMIT");

    let version = std::env::var("CARGO_PKG_VERSION").unwrap_or_default();
    let commit = std::env::var("HOOKS_COMMIT").unwrap_or_default();
    if commit.is_empty() {
        println!("cargo:rustc-env=HOOKS_VERSION={version}");
    } else {
        println!("cargo:rustc-env=HOOKS_VERSION={version} ({commit})");
    }
}

//! Lists the documents and images in `docs` for `src/console/help/document.rs`, which embeds them.

use std::error::Error;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

/// The folders for users. The design pages are for maintainers, who have the repository.
const FOLDERS: [&str; 6] = [
    "concepts",
    "diagrams",
    "guides",
    "operate",
    "reference",
    "screenshots",
];
const EXTENSIONS: [&str; 3] = [".md", ".png", ".svg"];

fn main() -> Result<(), Box<dyn Error>> {
    let docs = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("../../docs");

    let mut names = vec!["README.md".to_owned()];
    for folder in FOLDERS {
        println!("cargo::rerun-if-changed=../../docs/{folder}");
        for entry in fs::read_dir(docs.join(folder))? {
            let file = entry?.file_name().to_string_lossy().into_owned();
            if EXTENSIONS.iter().any(|extension| file.ends_with(extension)) {
                names.push(format!("{folder}/{file}"));
            }
        }
    }
    names.sort();

    let mut list = String::new();
    for name in names {
        let path = format!("/../../docs/{name}");
        writeln!(
            list,
            "({name:?}, include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),"
        )?;
    }

    let output = PathBuf::from(env::var("OUT_DIR")?).join("documents.rs");
    fs::write(output, format!("&[\n{list}]\n"))?;
    Ok(())
}

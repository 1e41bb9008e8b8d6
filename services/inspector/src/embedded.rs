//! Embeds the manual. This module belongs to the program and not to the library, so that editing a
//! guide doesn't recompile the library.
//!
//! Cargo notices a new file only when an embedded one changes, such as the page that links to it.

use hooks_inspector::manual::{Files, Manual};
use include_dir::{Dir, include_dir};
use std::sync::LazyLock;

/// The folders for users. The design pages are for maintainers, who have the repository.
#[rustfmt::skip]
static FOLDERS: [(&str, Dir<'_>); 6] = [
    ("concepts", include_dir!("$CARGO_MANIFEST_DIR/../../docs/concepts")),
    ("diagrams", include_dir!("$CARGO_MANIFEST_DIR/../../docs/diagrams")),
    ("guides", include_dir!("$CARGO_MANIFEST_DIR/../../docs/guides")),
    ("operate", include_dir!("$CARGO_MANIFEST_DIR/../../docs/operate")),
    ("reference", include_dir!("$CARGO_MANIFEST_DIR/../../docs/reference")),
    ("screenshots", include_dir!("$CARGO_MANIFEST_DIR/../../docs/screenshots")),
];
const INDEX: &[u8] = include_bytes!("../../../docs/README.md");
const EXTENSIONS: [&str; 3] = [".md", ".png", ".svg"];

/// The manual of this version, parsed on first use.
pub static MANUAL: LazyLock<Manual> = LazyLock::new(|| {
    let mut files = Files::from([("README.md".to_owned(), INDEX)]);
    for (folder, contents) in &FOLDERS {
        for file in contents.files() {
            let name = format!("{folder}/{}", file.path().display());
            if EXTENSIONS.iter().any(|extension| name.ends_with(extension)) {
                files.insert(name, file.contents());
            }
        }
    }
    Manual::parse(files)
});

//! Reads the files of `migrations/`.

use sha2::{Digest as _, Sha256};

use super::root;

/// A file of `migrations/`: a numbered migration, or a repeatable file.
pub struct SqlFile {
    /// Such as `0102_create_log.sql` or `repeatable/log.sql`.
    pub path: String,
    pub sql: String,
}

impl SqlFile {
    pub fn version(&self) -> Option<i32> {
        version_of(&self.path)
    }

    /// Its line in `released.txt`, without the release.
    pub fn fingerprint(&self) -> String {
        format!("{} {}", hex::encode(Sha256::digest(&self.sql)), self.path)
    }

    pub fn oldest_build(&self) -> Option<i32> {
        let row = format!(
            "hooks_relay.schema_versions (version, oldest_build) values ({}, ",
            self.version()?
        );
        self.sql.split_once(&row)?.1.split_once(')')?.0.parse().ok()
    }

    /// The kind and the name of everything that it creates, such as
    /// `("view", "hooks_relay.token_rights")`. A trigger's name includes its table.
    pub fn objects(&self) -> Vec<(&str, String)> {
        let code = self
            .sql
            .lines()
            .filter(|line| !line.trim_start().starts_with("--"));
        let words = code.flat_map(|line| line.split([' ', '(', '\'', ';']));
        let fillers = ["", "or", "replace", "unique", "if", "not", "exists"];
        let words: Vec<&str> = words.filter(|word| !fillers.contains(word)).collect();

        let objects = words
            .split(|word| *word == "create")
            .skip(1)
            .filter_map(|statement| match statement {
                ["trigger", name, rest @ ..] => Some((
                    "trigger",
                    format!("{name} on {}", rest.iter().find(|word| word.contains('.'))?),
                )),
                // It holds data, so it is created only once, like a table.
                ["materialized", "view", name, ..] => Some(("table", (*name).to_owned())),
                [kind, name, ..] if !name.contains('%') => Some((*kind, (*name).to_owned())),
                _ => None,
            });
        objects.collect()
    }
}

/// The number of a migration, or `None` for a repeatable file.
pub fn version_of(path: &str) -> Option<i32> {
    path.split_once('_')?.0.parse().ok()
}

/// All files: the migrations, oldest first, and then the repeatable ones.
pub fn all() -> Vec<SqlFile> {
    let mut files = Vec::new();
    for folder in ["", "repeatable/"] {
        for entry in std::fs::read_dir(root().join("migrations").join(folder))
            .expect("the folder")
            .flatten()
        {
            let path = format!("{folder}{}", entry.file_name().display());
            if path.ends_with(".sql") {
                files.push(SqlFile {
                    path,
                    sql: std::fs::read_to_string(entry.path()).expect("a file"),
                });
            }
        }
    }

    files.sort_by(|a, b| a.path.cmp(&b.path));
    files
}

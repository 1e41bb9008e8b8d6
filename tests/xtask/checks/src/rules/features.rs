//! Checks that each crate has the same features in every program and in the tests, so that
//! `cargo install` and `cargo test` compile it only once.

use std::collections::BTreeSet;

use crate::Findings;
use crate::repository::{cargo_tree, root};

/// The packages that users install.
const PROGRAMS: [&str; 5] = [
    "hooksctl",
    "hooks-ingest",
    "hooks-subscribe",
    "hooks-push-worker",
    "hooks-inspector",
];

pub fn check() -> Findings {
    let in_workspace = crates_with_features(&["--workspace", "--edges=normal,build,dev"]);

    let mut findings = Findings::new();
    for program in PROGRAMS {
        let in_program = crates_with_features(&["--package", program, "--edges=normal,build"]);
        for with_fewer_features in in_program.difference(&in_workspace) {
            findings.push(format!(
                "{program} gets only {with_fewer_features}: add the features that the rest of the \
                 workspace selects to shared/libs/features/Cargo.toml"
            ));
        }
    }
    findings
}

/// Each crate that Cargo compiles for the selected packages, as in `hex v0.4.3 [alloc,std]`.
fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let options = [selection, &["--format={p} [{f}]"]].concat();
    cargo_tree(&root(), &options)
        .lines()
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

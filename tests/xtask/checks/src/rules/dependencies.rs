//! Checks the dependencies between packages. Services share only the schema and `shared/`
//! (docs/design/codebase.md#shared-crates).

use std::collections::BTreeSet;
use std::path::Path;

use crate::Findings;
use crate::repository::{cargo_tree, crates_in, metadata, relative, root, sources};

/// The folders of the three services that share only the schema and `shared/`.
const SERVICES: [&str; 3] = ["ingest", "subscribe", "push-worker"];
/// The modules of the core that fewer than two of them use. docs/design/codebase.md#shared-crates
/// has the reasons.
const CORE_EXCEPTIONS: [&str; 8] = [
    "api::page",
    "event::search",
    "db::duplicates",
    "db::event_days",
    "db::reschedule",
    "db::revision",
    "db::standby",
    "sources::applied_retention",
];

pub fn check() -> Findings {
    [
        forbidden_dependencies(),
        heavy_api_crates(),
        misplaced_core_modules(),
    ]
    .concat()
}

/// Whether the package in the folder `from` may depend on the one in `to`.
fn is_allowed(from: &str, to: &str, is_for_tests: bool) -> bool {
    let from: Vec<&str> = from.split('/').collect();
    let to: Vec<&str> = to.split('/').collect();

    match (from.as_slice(), to.as_slice()) {
        // The kit signs and parses with its own code, so that a bug cannot hide in both.
        (["tests", "kit"], _) => false,
        // Nothing links a program.
        (_, ["services", _]) => false,
        (["tests", ..], _) => true,
        (_, ["tests", "kit"]) => is_for_tests,

        // A library depends only on other libraries, even in its tests.
        (["shared" | "services", ..], ["shared", "libs", _]) => true,
        (["services", ..], ["shared", "core"]) => true,

        (["services", "inspector" | "hooksctl", ..], ["services", ..]) => true,
        (["services", user, ..], ["services", owner, ..]) => user == owner || is_for_tests,
        _ => false,
    }
}

fn forbidden_dependencies() -> Findings {
    let mut findings = Findings::new();
    let mut checked = 0;
    for package in metadata()["packages"].as_array().expect("packages") {
        let manifest = Path::new(package["manifest_path"].as_str().expect("a manifest"));
        let from = relative(manifest.parent().expect("a folder"));

        for dependency in package["dependencies"].as_array().expect("dependencies") {
            let Some(path) = dependency["path"].as_str() else {
                continue;
            };
            let to = relative(Path::new(path));
            if !is_allowed(&from, &to, dependency["kind"] == "dev") {
                findings.push(format!("{from} must not depend on {to}"));
            }
            checked += 1;
        }
    }

    assert!(checked > SERVICES.len(), "cargo metadata lists no paths");
    findings
}

/// The `api` crates are plain types, so they have no SQL, no database driver and no web server.
fn heavy_api_crates() -> Findings {
    let mut crates = crates_in(&root().join("services"));
    crates.retain(|folder| folder.ends_with("api"));
    assert!(!crates.is_empty(), "there are no api crates");

    let mut findings = Findings::new();
    for folder in crates {
        let name = relative(&folder);
        for dependency in linked_packages(&folder) {
            if is_driver_or_server(&dependency) {
                findings.push(format!(
                    "{name} must not depend on {dependency}, even indirectly"
                ));
            }
        }
        if has_sql_file(&folder) || sources(&folder.join("src")).contains("statements! {") {
            findings.push(format!("{name} must not contain SQL"));
        }
    }
    findings
}

/// Whether a package is part of a database driver or a web server. `postgres-types` is not, because
/// it only converts values.
fn is_driver_or_server(package: &str) -> bool {
    ["actix", "bb8", "tokio-postgres"]
        .iter()
        .any(|prefix| package.starts_with(prefix))
}

/// The packages that the crate in `folder` links when it is built alone. `cargo metadata` can't
/// tell, because it merges the features that all members of the workspace select.
fn linked_packages(folder: &Path) -> BTreeSet<String> {
    cargo_tree(folder, &["--edges", "normal"])
        .lines()
        .filter_map(|line| Some(line.split_once(' ')?.0.to_owned()))
        .collect()
}

fn has_sql_file(folder: &Path) -> bool {
    std::fs::read_dir(folder).expect("a folder").any(|entry| {
        let path = entry.expect("an entry").path();
        path.extension().is_some_and(|kind| kind == "sql") || path.is_dir() && has_sql_file(&path)
    })
}

fn leading_identifier(text: &str) -> String {
    text.chars()
        .take_while(|c| c.is_alphanumeric() || *c == '_')
        .collect()
}

/// The names that directly follow `from::`, including those in `from::{a, b::c}`.
fn names_after(from: &str, text: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for rest in text.split(&format!("{from}::")).skip(1) {
        match rest.strip_prefix('{').and_then(|rest| rest.split_once(';')) {
            Some((group, _)) => names.extend(
                group
                    .split([',', '{', '}'])
                    .map(|part| leading_identifier(part.trim())),
            ),
            None => {
                names.insert(leading_identifier(rest));
            }
        }
    }
    names
}

/// The modules that a file declares.
fn declared_modules(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| {
        line.trim_start_matches("pub ")
            .strip_prefix("mod ")?
            .strip_suffix(';')
    })
}

/// Whether `code` imports one of these names from one of the parents.
fn imports_any(code: &str, parents: &[&str], names: &BTreeSet<String>) -> bool {
    parents
        .iter()
        .any(|parent| !names_after(parent, code).is_disjoint(names))
}

/// The code of all crates in a service's folder.
fn service_code(service: &str) -> String {
    let crates = crates_in(&root().join("services").join(service));
    crates
        .iter()
        .map(|folder| sources(&folder.join("src")))
        .collect()
}

/// A module that only one service uses belongs in that service. Modules that the core itself uses
/// may stay.
fn misplaced_core_modules() -> Findings {
    let src = root().join("shared/core/src");
    let library = std::fs::read_to_string(src.join("lib.rs")).expect("lib.rs");
    let core = sources(&src);
    let services = SERVICES.map(service_code);

    let mut misplaced = Vec::new();
    for folder in declared_modules(&library).filter(|module| src.join(module).is_dir()) {
        let parent = std::fs::read_to_string(src.join(folder).join("mod.rs")).expect(folder);
        let siblings = sources(&src.join(folder));
        let without_exports: String = parent
            .split_inclusive(';')
            .filter(|item| !item.contains("pub use "))
            .collect();

        for module in declared_modules(&parent).filter(|module| *module != "tests") {
            // After `pub use pool::Pool`, a use of `Pool` is a use of the module `pool`.
            let mut names = names_after(module, &parent);
            if names.is_empty() && !parent.contains(&format!("pub mod {module};")) {
                // Only the core can import from it.
                continue;
            }
            names.insert(module.to_owned());
            names.remove("");

            let is_used_by_core = imports_any(&core, &[folder], &names)
                || imports_any(&siblings, &["super"], &names)
                || without_exports.contains(&format!("{module}::"));
            let users = services
                .iter()
                .filter(|code| imports_any(code, &[folder], &names));
            if !is_used_by_core && users.count() < 2 {
                misplaced.push(format!("{folder}::{module}"));
            }
        }
    }

    if misplaced == CORE_EXCEPTIONS {
        return Findings::new();
    }
    vec![format!(
        "fewer than two services use the modules {misplaced:?} of shared/core, but \
         CORE_EXCEPTIONS lists {CORE_EXCEPTIONS:?}"
    )]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidden_dependencies_are_found() {
        let never = [
            ("shared/core", "services/ingest/api"),
            ("shared/libs/verify", "shared/core"),
            ("shared/libs/postgres", "shared/core"),
            ("shared/libs/http1", "services/push-worker/api"),
            ("services/ingest", "shared/another"),
            ("services/hooksctl", "services/subscribe"),
            ("services/push-worker", "services/inspector"),
            ("tests/kit", "shared/core"),
        ];
        for (from, to) in never {
            assert!(!is_allowed(from, to, true), "{from} -> {to}");
        }

        let only_for_tests = [
            ("services/ingest", "tests/kit"),
            ("shared/libs/http1", "tests/kit"),
            ("services/subscribe/api", "services/push-worker/api"),
            ("services/push-worker", "services/inspector/domain"),
        ];
        for (from, to) in only_for_tests {
            assert!(!is_allowed(from, to, false), "{from} -> {to}");
            assert!(is_allowed(from, to, true), "{from} -> {to}");
        }
    }

    #[test]
    fn all_product_code_may_use_a_library() {
        for from in ["shared/libs/server", "shared/core", "services/ingest/api"] {
            assert!(is_allowed(from, "shared/libs/net", false), "{from}");
        }
    }

    #[test]
    fn drivers_and_servers_are_recognised() {
        for package in ["actix-http", "bb8-postgres", "tokio-postgres"] {
            assert!(is_driver_or_server(package), "{package}");
        }
        for package in ["postgres-types", "tokio"] {
            assert!(!is_driver_or_server(package), "{package}");
        }
    }
}

//! Checks the dependencies between packages. Services share only the schema and the shared crates.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

const CORE: &str = "hooks-core";
const API: &str = "hooks-api";
/// They know no table, no service and no other crate of the workspace.
const LIBRARIES: [&str; 3] = ["hooks-filter", "hooks-http1", "hooks-verify"];
/// A library that imports the other three.
const OUTGOING: &str = "hooks-outgoing";
/// The programs that run scripts. No other program may link the JavaScript engine.
const RUN_SCRIPTS: [&str; 3] = ["hooks-push-worker", "hooks-inspector", "hooksctl"];
/// A part of the inspector.
const ACTIONS: &str = "hooks-actions";
const KIT: &str = "hooks-testkit";
/// Packages that contain only tests.
const TESTS: [&str; 4] = [
    "hooks-suite",
    "hooks-bench",
    "hooks-fuzz",
    "hooks-containers",
];
const SERVICES: [&str; 5] = [
    "ingest",
    "subscribe",
    "push-worker",
    "inspector",
    "hooksctl",
];

/// The forbidden dependencies between packages of the workspace, as `from -> to (kind)`.
fn forbidden(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"].as_array().expect("packages");
    let ours: Vec<&str> = packages
        .iter()
        .filter_map(|package| package["name"].as_str())
        .collect();
    let mut found = Vec::new();
    for package in packages {
        let from = package["name"].as_str().expect("a name");
        for dependency in package["dependencies"].as_array().expect("dependencies") {
            let to = dependency["name"].as_str().expect("a name");
            let kind = dependency["kind"].as_str().unwrap_or("normal");
            let is_test = kind == "dev" || TESTS.contains(&from);
            let allowed = match to {
                // The kit uses its own code for signing and parsing, so that a bug in the product cannot hide in both.
                _ if from == KIT => !ours.contains(&to),
                KIT => is_test,
                // The layers are libraries, api, core and services. Each may import those before it.
                _ if LIBRARIES.contains(&from) => !ours.contains(&to),
                _ if from == OUTGOING => LIBRARIES.contains(&to) || !ours.contains(&to),
                OUTGOING => RUN_SCRIPTS.contains(&from) || from == ACTIONS || TESTS.contains(&from),
                // The client opens connections, and `api` does no I/O.
                "hooks-http1" => from != API,
                _ if LIBRARIES.contains(&to) => true,
                API => true,
                CORE => from != API,
                // The worker's tests also run the operators' actions, which affect the same deliveries.
                ACTIONS => {
                    from == "hooks-inspector" || (from == "hooks-push-worker" && kind == "dev")
                }
                _ => !ours.contains(&to),
            };
            if !allowed {
                found.push(format!("{from} -> {to} ({kind})"));
            }
        }
    }
    found
}

pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The folders of the workspace's crates in and below `folder`.
fn crates_in(folder: &Path) -> Vec<PathBuf> {
    let folder = folder.canonicalize().expect("a folder");
    let metadata = metadata();
    let packages = metadata["packages"].as_array().expect("packages");

    packages
        .iter()
        .filter_map(|package| Path::new(package["manifest_path"].as_str()?).parent())
        .map(|found| found.canonicalize().expect("a crate"))
        .filter(|found| found.starts_with(&folder))
        .collect()
}

/// The folders of the programs and of the crates that they link.
pub fn product_crates() -> Vec<PathBuf> {
    ["services", "shared"]
        .map(|name| crates_in(&root().join(name)))
        .concat()
}

fn metadata() -> Value {
    let output = Command::new(env!("CARGO"))
        .args([
            "metadata",
            "--format-version",
            "1",
            "--no-deps",
            "--offline",
            "--manifest-path",
        ])
        .arg(root().join("Cargo.toml"))
        .output()
        .expect("run cargo metadata");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).expect("cargo metadata prints JSON")
}

#[test]
fn packages_have_no_forbidden_dependencies() {
    let metadata = metadata();
    assert!(
        metadata["packages"]
            .as_array()
            .is_some_and(|packages| packages.len() >= 7)
    );
    assert_eq!(forbidden(&metadata), Vec::<String>::new());
}

/// Applies the check to a workspace that breaks every rule.
#[test]
fn forbidden_dependencies_are_found() {
    let package = |name: &str, dependencies: &[(&str, Option<&str>)]| {
        let dependencies: Vec<_> = dependencies
            .iter()
            .map(|(name, kind)| json!({"name": name, "kind": kind}))
            .collect();
        json!({"name": name, "dependencies": dependencies})
    };
    let broken = json!({"packages": [
        package(CORE, &[("tokio", None), ("hooks-verify", None), (API, None), ("hooks-ingest", None)]),
        package(OUTGOING, &[("hooks-filter", None), ("hooks-http1", None), ("hooks-verify", None), (API, None)]),
        package("hooks-verify", &[(CORE, None), (KIT, Some("dev"))]),
        package("hooks-http1", &[(API, None)]),
        package("hooks-filter", &[(CORE, None), ("hooks-verify", None)]),
        package(API, &[(CORE, None), ("hooks-filter", None), ("hooks-http1", None)]),
        package("hooks-ingest", &[(CORE, None), (KIT, None), (OUTGOING, None)]),
        package("hooks-subscribe", &[(CORE, None), (KIT, Some("dev")), ("hooks-ingest", Some("dev"))]),
        package("hooks-inspector", &[("hooks-verify", None), (OUTGOING, None)]),
        package("hooks-push-worker", &[("hooks-inspector", Some("dev")), (ACTIONS, Some("dev")), (ACTIONS, None)]),
        package("hooksctl", &[("hooks-subscribe", Some("build"))]),
        package("hooks-suite", &[(KIT, None), (CORE, Some("dev"))]),
        package(KIT, &[("hooksctl", None), (CORE, None)]),
    ]});
    assert_eq!(
        forbidden(&broken),
        [
            "hooks-core -> hooks-ingest (normal)",
            "hooks-outgoing -> hooks-api (normal)",
            "hooks-verify -> hooks-core (normal)",
            "hooks-http1 -> hooks-api (normal)",
            "hooks-filter -> hooks-core (normal)",
            "hooks-filter -> hooks-verify (normal)",
            "hooks-api -> hooks-core (normal)",
            "hooks-api -> hooks-http1 (normal)",
            "hooks-ingest -> hooks-testkit (normal)",
            "hooks-ingest -> hooks-outgoing (normal)",
            "hooks-subscribe -> hooks-ingest (dev)",
            "hooks-push-worker -> hooks-inspector (dev)",
            "hooks-push-worker -> hooks-actions (normal)",
            "hooksctl -> hooks-subscribe (build)",
            "hooks-testkit -> hooksctl (normal)",
            "hooks-testkit -> hooks-core (normal)",
        ]
    );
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

/// The names that directly follow `from::`, including those in `from::{a, b::c}`.
fn names_after(from: &str, text: &str) -> BTreeSet<String> {
    let word = |text: &str| {
        text.chars()
            .take_while(|c| c.is_alphanumeric() || *c == '_')
            .collect::<String>()
    };
    let mut names = BTreeSet::new();
    for rest in text.split(&format!("{from}::")).skip(1) {
        match rest.strip_prefix('{').and_then(|rest| rest.split_once(';')) {
            Some((group, _)) => {
                names.extend(group.split([',', '{', '}']).map(|part| word(part.trim())))
            }
            None => drop(names.insert(word(rest))),
        }
    }
    names
}

/// A module that only one service uses belongs in that service. Modules that the core itself uses may stay.
#[test]
fn every_core_module_is_used_by_two_services_or_the_core() {
    let core = sources(&root().join("shared/core/src"));
    let library = std::fs::read_to_string(root().join("shared/core/src/lib.rs")).expect("lib.rs");
    let modules = library
        .lines()
        .filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'));
    let within = names_after("crate", &core);
    let used: Vec<BTreeSet<String>> = SERVICES
        .iter()
        .map(|service| {
            let folder = root().join("services").join(service);
            let code: String = crates_in(&folder)
                .iter()
                .map(|found| sources(&found.join("src")))
                .collect();
            names_after("hooks_core", &code)
        })
        .collect();
    let misplaced: Vec<&str> = modules
        .filter(|module| {
            // After `pub use clock::Clock`, a use of `Clock` is a use of the module `clock`.
            let exported = names_after(module, &library);
            let needs =
                |names: &BTreeSet<String>| names.contains(*module) || !names.is_disjoint(&exported);
            let users = used.iter().filter(|names| needs(names)).count();
            users < 2 && !needs(&within)
        })
        .collect();
    assert_eq!(misplaced, Vec::<&str>::new());
}

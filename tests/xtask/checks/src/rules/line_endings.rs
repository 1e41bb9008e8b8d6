//! A clone made on Windows, where Git converts line endings to CRLF by default.
//!
//! The checks commit the working files to a repository of their own. So they include uncommitted
//! changes, and work in a copy without `.git`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::{TempDir, tempdir};

use crate::Findings;
use crate::repository::root;

const ATTRIBUTES: &str = ".gitattributes";
const BUILD_SCRIPT: &str = "services/hooksctl/build.rs";

pub fn check() -> Findings {
    [files_that_a_clone_changes(), check_advice_of_the_build()].concat()
}

/// Runs a shell command in `folder`, without the machine's settings for Git. Returns its output.
fn shell(folder: &Path, script: &str, variables: &[(&str, &Path)]) -> String {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(folder)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").expect("a PATH"))
        .env("GIT_CONFIG_NOSYSTEM", "1")
        .envs(variables.iter().copied())
        .output()
        .expect("run sh");

    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).expect("text")
}

/// The files that Git tracks. In a copy without `.git`, all files that it would not ignore.
fn project_files() -> Vec<String> {
    // With GIT_DIR, Git also reads a repository that belongs to another user.
    let repository = root().join(".git");
    let list = if repository.exists() {
        shell(&root(), "git ls-files -z", &[("GIT_DIR", &repository)])
    } else {
        let empty = Origin::new();
        let command = "git ls-files -z --others --exclude-standard";
        shell(&root(), command, &[("GIT_DIR", &empty.path(".git"))])
    };

    list.split('\0')
        .filter(|name| root().join(name).is_file())
        .map(str::to_owned)
        .collect()
}

/// A repository to clone from.
struct Origin(TempDir);

impl Origin {
    fn new() -> Self {
        let folder = tempdir().expect("a folder");
        // Otherwise Git may start to pack the files in the background.
        let script = "git init && git config gc.auto 0 && git config maintenance.auto false";
        shell(folder.path(), script, &[]);
        Self(folder)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, bytes: &[u8]) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect(name);
        fs::write(path, bytes).expect(name);
    }

    fn copy_from_project(&self, name: &str) {
        self.write(name, &fs::read(root().join(name)).expect(name));
    }

    fn commit(&self) {
        let script = "git -c core.compression=0 add --all --force
            git -c user.name=Test -c user.email=test@example.com commit --quiet --message Test";
        shell(self.0.path(), script, &[]);
    }

    fn clone_as_on_windows(&self) -> TempDir {
        let clone = tempdir().expect("a folder");
        let script = "git clone --shared --config core.autocrlf=true \"$ORIGIN\" .";
        shell(clone.path(), script, &[("ORIGIN", self.0.path())]);
        clone
    }
}

/// A clone must have every file byte for byte.
fn files_that_a_clone_changes() -> Findings {
    let origin = Origin::new();
    let mut files = project_files();
    assert!(files.iter().any(|name| name == "Cargo.toml"), "{files:?}");
    for name in &files {
        origin.copy_from_project(name);
    }

    let fixture = "tests/vectors/mixed-line-endings.txt";
    origin.write(fixture, b"one\r\ntwo\n");
    files.push(fixture.to_owned());
    origin.commit();

    let clone = origin.clone_as_on_windows();

    let read = |path: PathBuf| fs::read(path).expect("a file");
    files.retain(|name| read(clone.path().join(name)) != read(origin.path(name)));

    let advice = format!("save it with LF, or mark it `-text` in {ATTRIBUTES}");
    files
        .iter()
        .map(|name| format!("Git changes {name} in a clone on Windows: {advice}"))
        .collect()
}

/// Compiles hooksctl's build script into `folder`, and returns its path.
fn compile_build_script(folder: &Path) -> PathBuf {
    let program = folder.join("build-script");
    let status = Command::new(Path::new(env!("CARGO")).with_file_name("rustc"))
        .args(["--edition", "2024", "-o"])
        .arg(&program)
        .arg(root().join(BUILD_SCRIPT))
        .status();

    assert!(status.expect("run rustc").success());
    program
}

/// Git does not convert the files of an existing clone when it gets the attributes. So the build
/// must reject a clone with CRLF, and the command that it suggests must repair that clone.
fn check_advice_of_the_build() -> Findings {
    let migration = "migrations/0102_create_log.sql";
    let origin = Origin::new();
    origin.copy_from_project(migration);
    origin.copy_from_project("services/hooksctl/Cargo.toml");
    origin.commit();
    let clone = origin.clone_as_on_windows();

    origin.copy_from_project(ATTRIBUTES);
    origin.commit();
    shell(clone.path(), "git pull --ff-only", &[]);

    let out = tempdir().expect("a folder");
    let program = compile_build_script(out.path());
    let build = || {
        let variables = [("PROGRAM", program.as_path()), ("OUT_DIR", out.path())];
        shell(
            clone.path(),
            "cd services/hooksctl; \"$PROGRAM\"",
            &variables,
        )
    };

    let output = build();
    let error = output.split_once("cargo::error=");
    let Some(advice) = error.and_then(|(_, error)| error.split('`').nth(1)) else {
        return vec![format!(
            "{BUILD_SCRIPT} suggests no command for a clone with CRLF"
        )];
    };
    shell(clone.path(), advice, &[]);

    let repaired = fs::read(clone.path().join(migration)).expect(migration);
    let original = fs::read(root().join(migration)).expect(migration);
    if repaired != original || build().contains("cargo::error=") {
        return vec![format!(
            "{BUILD_SCRIPT} suggests `{advice}`, which does not repair a clone"
        )];
    }
    Findings::new()
}

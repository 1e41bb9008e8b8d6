//! The aliases of `.cargo/config.toml` that need more than one Cargo command.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// A failed task ends with this code. Its command has already printed the reason.
type Outcome = Result<(), ExitCode>;

fn main() -> ExitCode {
    let mut arguments = std::env::args_os().skip(1);
    let task = arguments.next().unwrap_or_default();
    let options: Vec<OsString> = arguments.collect();

    let outcome = match task.to_str() {
        Some("dev") => dev(&options),
        Some("test-all") => test_all(&options),
        Some("lint") if options.is_empty() => lint(),
        Some("generate") if options.is_empty() => generate(),
        _ => {
            eprintln!(
                "usage: cargo dev [OPTIONS OF HOOKSCTL DEV]
       cargo test-all [NAME] [OPTIONS OF CARGO TEST, except those that select targets]
       cargo lint
       cargo generate"
            );
            Err(ExitCode::FAILURE)
        }
    };
    outcome.err().unwrap_or(ExitCode::SUCCESS)
}

/// Compiles all five programs in one build, which keeps every core busy, and starts the relay.
fn dev(options: &[OsString]) -> Outcome {
    // The services don't compile for Windows, where `hooksctl dev` explains what to use instead.
    let mut build = cargo("build");
    if !cfg!(unix) {
        build.args(["--bin", "hooksctl"]);
    }
    run(&mut build)?;

    let mut hooksctl = cargo("run");
    hooksctl.args(["--quiet", "--bin", "hooksctl", "--", "dev", "--from-cargo"]);
    replace_this_process(hooksctl.args(options))
}

/// Runs the quick tests, and then the slow ones. Both runs get the options, such as a test's name.
fn test_all(options: &[OsString]) -> Outcome {
    let quick = run(cargo("test").arg("--workspace").args(options));
    if quick.is_err() && !options.contains(&"--no-fail-fast".into()) {
        return quick;
    }

    let slow_targets = ["--workspace", "--test", "*-slow"];
    let slow = run(cargo("test").args(slow_targets).args(options));
    quick.and(slow)
}

/// Runs Clippy, and then checks the rules of the repository and its generated pages.
fn lint() -> Outcome {
    // The alias ends with options for Clippy, which `--manifest-path` must not follow.
    run(plain_cargo().arg("clippy-all").current_dir(root()))?;

    run(&mut build_checks()?)
}

/// Updates the generated files.
fn generate() -> Outcome {
    run(build_checks()?.env("HOOKS_GENERATE", "1"))?;

    // A file that needs a program's private code is written by a test of that program.
    let mut tests = cargo("test");
    tests.args(["--workspace", "--tests", "is_current"]);
    run(tests.env("HOOKS_GENERATE", "1"))
}

/// Compiles `checks` and the programs that it starts, and returns the command that runs it.
fn build_checks() -> Result<Command, ExitCode> {
    // `cargo run -p` would select other features, and compile many dependencies a second time.
    run(cargo("build").args(["--workspace", "--bins"]))?;

    let xtask = std::env::current_exe().expect("the path of this program");
    let mut checks = Command::new(xtask.with_file_name("checks"));
    checks.current_dir(root());
    Ok(checks)
}

/// The top folder of the repository.
fn root() -> PathBuf {
    // Read at run time, because a clone may have moved since this program was compiled.
    let package = std::env::var_os("CARGO_MANIFEST_DIR").expect("xtask runs through `cargo run`");
    PathBuf::from(package).join("../..")
}

/// A Cargo command for the whole workspace, whatever the current folder is.
fn cargo(subcommand: &str) -> Command {
    let manifest = root().join("Cargo.toml");
    let mut cargo = plain_cargo();
    cargo.arg(subcommand).arg("--manifest-path").arg(manifest);
    cargo
}

/// Cargo without arguments.
fn plain_cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));

    // Build scripts watch the variables that `cargo run` has set for us, and would run again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(name);
        }
    }
    cargo
}

fn run(command: &mut Command) -> Outcome {
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(_) => Err(ExitCode::FAILURE),
        Err(error) => cannot_start(command, &error),
    }
}

/// Like [`run`], but signals reach the command directly, and its exit code becomes ours.
#[cfg(unix)]
fn replace_this_process(command: &mut Command) -> Outcome {
    let error = std::os::unix::process::CommandExt::exec(command);
    cannot_start(command, &error)
}

#[cfg(not(unix))]
fn replace_this_process(command: &mut Command) -> Outcome {
    run(command)
}

fn cannot_start(command: &Command, error: &std::io::Error) -> Outcome {
    eprintln!("cannot start {}: {error}", command.get_program().display());
    Err(ExitCode::FAILURE)
}
